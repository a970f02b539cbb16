//! The driver's list of vertices. Their numbers ascend with their long ids, so the smallest number is the smallest id.

use crate::{Ids, Index, Keys, MISSING};
use std::sync::Arc;

pub struct Vertices {
    pub index: Arc<Index>,
    /// What GraphFrames calls a vertex in components and labels.
    pub long_ids: Vec<i64>,
    /// For ids that are no integers: each vertex's row among those that were collected.
    pub rows: Vec<u32>,
}

impl Vertices {
    /// An id that repeats is one vertex.
    pub fn of_integers(mut ids: Vec<i64>) -> Self {
        ids.sort_unstable();
        ids.dedup();
        Self { index: Arc::new(Index::of_integers(&ids)), long_ids: ids, rows: Vec::new() }
    }

    /// The long id is GraphFrames': `monotonically_increasing_id()` over these hash partitions, each sorted by key. Ties between
    /// labels are broken by it.
    pub fn of_keys(keys: Keys<'_>, partitions: &[i32]) -> Self {
        let place = |row: &u32| (partitions[*row as usize], keys.get(*row as usize));
        let mut rows: Vec<u32> = (0..keys.len() as u32).collect();
        rows.sort_unstable_by_key(place);
        rows.dedup_by_key(|row| place(row));
        let mut last = -1;
        let mut long_id = |row: &u32| {
            last = (last + 1).max(i64::from(place(row).0) << 33);
            last
        };
        let long_ids = rows.iter().map(&mut long_id).collect();
        Self { index: Arc::new(Index::of_keys(keys, &rows)), long_ids, rows }
    }

    pub fn count(&self) -> u32 {
        self.long_ids.len() as u32
    }

    pub fn long_ids_of(&self, numbers: &[u32]) -> Vec<i64> {
        numbers.iter().map(|number| self.long_ids[*number as usize]).collect()
    }

    /// Each vertex's place in the order of `ids`, which are those that were collected.
    pub fn ranks(&self, ids: Ids<'_>) -> Vec<u32> {
        let mut ranks: Vec<u32> = (0..self.count()).collect();
        if let Ids::Keys(keys) = ids {
            let mut sorted = ranks.clone();
            sorted.sort_unstable_by_key(|vertex| keys.get(self.rows[*vertex as usize] as usize));
            (0..).zip(sorted).for_each(|(rank, vertex)| ranks[vertex as usize] = rank);
        }
        ranks
    }

    /// For each vertex, the row of the smallest key in its component.
    pub fn smallest_rows(&self, keys: Keys<'_>, components: &[u32]) -> Vec<u32> {
        let mut smallest = vec![MISSING; components.len()];
        for (row, component) in self.rows.iter().zip(components) {
            let known = &mut smallest[*component as usize];
            if *known == MISSING || keys.get(*row as usize) < keys.get(*known as usize) {
                *known = *row;
            }
        }
        components.iter().map(|component| smallest[*component as usize]).collect()
    }
}
