//! What the driver makes of the vertices' values.

use firesteel_graphs::{MISSING, Sparse, cluster_bounds};
use proptest::collection::vec;
use proptest::prelude::*;

proptest! {
    #[test]
    fn distant_groups_on_a_line_become_the_clusters(groups in vec(vec(0.0..1.0f64, 1..8), 1..6)) {
        let mut points = Vec::new();
        let mut expected = Vec::new();
        for (index, group) in groups.iter().enumerate() {
            expected.extend(points.iter().copied().reduce(f64::max));
            points.extend(group.iter().map(|offset| 100.0 * index as f64 + offset));
        }

        points.reverse();
        assert_eq!(cluster_bounds(points, groups.len()), expected);
    }
}

#[test]
fn there_are_no_more_clusters_than_values() {
    assert!(cluster_bounds(Vec::new(), 3).is_empty());
    assert!(cluster_bounds(vec![0.5; 4], 3).is_empty());
    assert_eq!(cluster_bounds(vec![1.0, 1.0f64.next_up(), 1.0], 3), [1.0]);
}

#[test]
fn sparse_results_list_the_lanes_that_have_a_value() {
    let distances = Sparse::of_distances(&[0, 2, MISSING, MISSING, MISSING, 1], 3);
    assert_eq!(distances.offsets, [0, 2, 2, 3]);
    assert_eq!(distances.lanes, [0, 1, 1]);
    assert_eq!(distances.values, [0, 2, 1]);
    assert_eq!(distances.has_largest(), [true, false, false]);

    assert_eq!(Sparse::of_distances(&[], 2).has_largest(), [false, false]);
    assert_eq!(Sparse::of_ranks(&[0.0, 0.5, 1.0, 0.0], 2).lanes, [1, 0]);
    assert_eq!(Sparse::of_ranks(&[], 0).offsets, [0]);
}
