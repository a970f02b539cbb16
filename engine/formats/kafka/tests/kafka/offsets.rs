//! Ranges of offsets against lists of single offsets.

use firesteel_kafka::offsets::{OffsetRange, Offsets, TopicPartition, split};
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;

fn partition(partition: i32) -> TopicPartition {
    TopicPartition { topic: "orders".to_owned(), partition }
}

/// Of the partitions of `orders`, from 0.
pub fn offsets(values: &[i64]) -> Offsets {
    Offsets((0..).map(partition).zip(values.iter().copied()).collect())
}

pub fn range(index: i32, from: i64, until: i64) -> OffsetRange {
    OffsetRange { partition: partition(index), from, until }
}

fn each_offset(ranges: &[OffsetRange]) -> Vec<(i32, i64)> {
    ranges
        .iter()
        .flat_map(|own| (own.from..own.until).map(|offset| (own.partition.partition, offset)))
        .collect()
}

fn some_offsets() -> impl Strategy<Value = Offsets> {
    btree_map((0..3).prop_map(partition), 0..12i64, 0..4).prop_map(Offsets)
}

proptest! {
    #[test]
    fn offsets_round_trip_as_json(entries in vec(("[aB.-]{1,2}", 0..=i32::MAX, any::<i64>()), 0..8)) {
        let entry = |(topic, partition, offset)| (TopicPartition { topic, partition }, offset);
        let offsets = Offsets(entries.into_iter().map(entry).collect());
        let text = offsets.to_json().to_string();

        assert_eq!(Offsets::from_json(&serde_json::from_str(&text).unwrap()), Some(offsets));
    }

    #[test]
    fn splits_have_no_gap_and_no_overlap(
        sizes in vec(1..60i64, 0..5),
        from in prop_oneof![0..100i64, Just(i64::MAX - 59)],
        splits_min in option::of(1..20u64),
        size_max in option::of(prop_oneof![1..30u64, Just(u64::MAX)]),
    ) {
        let ranges: Vec<_> = (0..).zip(sizes).map(|(index, size)| range(index, from, from + size)).collect();
        let expected = each_offset(&ranges);
        let splits = split(ranges, splits_min, size_max);

        assert_eq!(each_offset(&splits), expected);
        assert!(splits.iter().all(|split| (1..=size_max.unwrap_or(u64::MAX)).contains(&split.size())));
        // `minPartitions` is approximate, as in Spark.
        assert!(2 * splits.len() >= expected.len().min(splits_min.unwrap_or(0) as usize));
    }

    #[test]
    fn an_offset_is_read_or_reported_as_lost(
        start in some_offsets(),
        end in some_offsets(),
        earliest in some_offsets(),
    ) {
        let mut readable = Vec::new();
        let mut damaged = Vec::new();
        for own in (0..3).map(partition) {
            let [from, until, first] = [&start, &end, &earliest].map(|all| all.0.get(&own).copied());
            let wanted = from.unwrap_or(0)..until.unwrap_or(0);
            let exists = |offset: &i64| first.is_some_and(|first| first <= *offset);

            readable.extend(wanted.clone().filter(exists).map(|offset| (own.partition, offset)));
            if until < from || wanted.clone().any(|offset| !exists(&offset)) {
                damaged.push(own.to_string());
            }
        }

        let (ranges, mut lost) = start.ranges(&end, &earliest);
        lost.sort();
        assert_eq!(each_offset(&ranges), readable);
        assert_eq!(Vec::from_iter(lost.iter().map(|text| text.split(' ').next().unwrap())), damaged);
    }

    #[test]
    fn capped_batches_read_each_offset_once(sizes in vec(0..40i64, 1..5), limit in 1..50u64) {
        let earliest = offsets(&vec![0; sizes.len()]);
        let end = offsets(&sizes);
        let mut position = Offsets::default();
        let mut read = Vec::new();

        while position.distance(&end) > 0 {
            let next = position.capped(&end, limit);
            assert!(!position.is_beyond(&next) && next.is_beyond(&position));

            // Each partition with a backlog gets an offset, even beyond the limit.
            let ranges = position.ranges(&next, &earliest).0;
            assert_eq!(ranges.len(), position.ranges(&end, &earliest).0.len());
            assert!(each_offset(&ranges).len() < limit as usize + ranges.len());

            read.extend(each_offset(&ranges));
            position = next;
        }

        read.sort_unstable();
        let all: Vec<_> = (0..).zip(sizes).map(|(index, size)| range(index, 0, size)).collect();
        assert_eq!(read, each_offset(&all));
    }
}

#[test]
fn a_cap_is_shared_out_by_backlog() {
    let end = offsets(&[310, 100, 7]);

    assert_eq!(offsets(&[10, 0, 7]).capped(&end, 40), offsets(&[40, 10, 7]));
    assert_eq!(offsets(&[10, 0, 7]).capped(&end, u64::MAX), end);
    assert_eq!(end.capped(&end, 40), end);
}

#[test]
fn a_huge_range_does_not_become_a_huge_plan() {
    let splits = split(vec![range(0, 0, i64::MAX)], Some(u64::MAX), Some(1));

    assert!(splits.len() <= 200_000);
    assert_eq!(splits.iter().map(OffsetRange::size).sum::<u64>(), i64::MAX as u64);
}
