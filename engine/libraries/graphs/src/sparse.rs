//! Results with several lanes for each vertex, as lists of the lanes that have a value.

use crate::MISSING;

pub struct Sparse<T> {
    /// Where each vertex's list begins, and where the last ends.
    pub offsets: Vec<i32>,
    pub lanes: Vec<i32>,
    pub values: Vec<T>,
}

fn sparse<T: Copy>(dense: &[T], vertices: u32, has_value: impl Fn(T) -> bool) -> Sparse<T> {
    let width = dense.len().checked_div(vertices as usize).unwrap_or(0);
    let mut sparse = Sparse { offsets: vec![0], lanes: Vec::new(), values: Vec::new() };
    for vertex in 0..vertices as usize {
        for (lane, value) in
            (0..).zip(&dense[vertex * width..][..width]).filter(|(_, value)| has_value(**value))
        {
            sparse.lanes.push(lane);
            sparse.values.push(*value);
        }
        sparse.offsets.push(sparse.values.len() as i32);
    }
    sparse
}

impl Sparse<f64> {
    pub fn of_ranks(ranks: &[f64], vertices: u32) -> Self {
        sparse(ranks, vertices, |rank| rank != 0.0)
    }
}

impl Sparse<u32> {
    pub fn of_distances(distances: &[u32], vertices: u32) -> Self {
        sparse(distances, vertices, |hops| hops != MISSING)
    }

    /// Whether each vertex has one of the largest values.
    pub fn has_largest(&self) -> Vec<bool> {
        let Some(largest) = self.values.iter().max() else { return vec![false; self.offsets.len() - 1] };
        self.offsets
            .windows(2)
            .map(|ends| self.values[ends[0] as usize..ends[1] as usize].contains(largest))
            .collect()
    }
}
