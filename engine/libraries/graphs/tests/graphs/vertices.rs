//! From ids to numbers, against sorted lists.

use firesteel_graphs::{Ids, Keys, MISSING, Remarks, Vertices};
use proptest::collection::vec;
use proptest::prelude::*;
use std::collections::{BTreeSet, HashSet};

pub struct KeyColumn {
    offsets: Vec<i32>,
    bytes: Vec<u8>,
}

impl KeyColumn {
    pub fn new(keys: &[String]) -> Self {
        let offsets = (0..=keys.len()).map(|end| keys[..end].concat().len() as i32).collect();
        Self { offsets, bytes: keys.concat().into_bytes() }
    }

    pub fn keys(&self) -> Keys<'_> {
        Keys { offsets: &self.offsets, bytes: &self.bytes }
    }
}

/// With and without gaps, also at both ends of the type.
pub fn integers() -> BoxedStrategy<Vec<i64>> {
    let extreme = (-3..3i64).prop_map(|offset| i64::MIN.wrapping_add(offset));
    prop_oneof![vec(-3..3i64, 0..20), vec(-40..40i64, 0..60), vec(extreme, 0..5)].boxed()
}

/// Shorter and longer than the eight bytes that are hashed at once.
pub fn texts() -> BoxedStrategy<Vec<String>> {
    vec("(a long prefix)?[ab\0]{0,3}", 0..20).boxed()
}

fn number_in<T: PartialEq>(sorted: &[T], id: &T) -> u32 {
    sorted.iter().position(|own| own == id).map_or(MISSING, |index| index as u32)
}

proptest! {
    #[test]
    fn integers_are_numbered_in_ascending_order(ids in integers(), others in integers()) {
        let sorted = Vec::from_iter(BTreeSet::from_iter(ids.clone()));
        let wanted = [ids.clone(), others].concat();
        let expected: Vec<u32> = wanted.iter().map(|id| number_in(&sorted, id)).collect();

        let vertices = Vertices::of_integers(ids.clone());
        assert_eq!(vertices.long_ids, sorted);
        assert_eq!(vertices.index.numbers(Ids::Integers(&wanted)), expected);
        assert_eq!(vertices.long_ids_of(&expected[..ids.len()]), ids);
    }

    #[test]
    fn keys_are_numbered_by_partition_and_then_by_bytes(ids in texts(), others in texts()) {
        let partition = |key: &String| key.len() as i32 % 3 * 5;
        let alphabetical = Vec::from_iter(BTreeSet::from_iter(ids.clone()));
        let mut sorted = alphabetical.clone();
        sorted.sort_by_key(partition);

        let column = KeyColumn::new(&ids);
        let vertices = Vertices::of_keys(column.keys(), &Vec::from_iter(ids.iter().map(partition)));
        let ranks = vertices.ranks(Ids::Keys(column.keys()));
        let components: Vec<u32> = (0..vertices.count()).map(|vertex| vertex % 2).collect();
        let smallest = vertices.smallest_rows(column.keys(), &components);

        assert_eq!(vertices.count() as usize, sorted.len());
        for (vertex, key) in sorted.iter().enumerate() {
            // As `monotonically_increasing_id()`: the row's number in its partition has the low 33 bits.
            let earlier = sorted[..vertex].iter().filter(|other| partition(other) == partition(key)).count();
            assert_eq!(vertices.long_ids[vertex], (i64::from(partition(key)) << 33) + earlier as i64);
            assert_eq!(ids[vertices.rows[vertex] as usize], *key);
            assert_eq!(ranks[vertex], number_in(&alphabetical, key));
            assert_eq!(ids.get(smallest[vertex] as usize), sorted.iter().skip(vertex % 2).step_by(2).min());
        }

        let wanted = [ids, others].concat();
        let expected: Vec<u32> = wanted.iter().map(|id| number_in(&sorted, id)).collect();
        assert_eq!(vertices.index.numbers(Ids::Keys(KeyColumn::new(&wanted).keys())), expected);
    }
}

#[test]
fn edges_with_unknown_ends_are_left_out_and_reported() {
    let vertices = Vertices::of_integers(vec![30, 10, 20]);
    let ends = [Ids::Integers(&[10, 7, 20, 20]), Ids::Integers(&[30, 10, -8, 20])];
    let mut remarks = Remarks::default();

    assert_eq!(vertices.index.edges(ends, Some(&mut remarks)), [[0, 2], [1, 1]]);
    assert_eq!(remarks.unknown_ids, HashSet::from([7, -8]));
}
