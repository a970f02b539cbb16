//! What travels between a driver and its tasks.

use crate::cluster::rows_of;
use crate::vertices::{KeyColumn, integers, texts};
use firesteel_graphs::{Ids, Index, Packets, Remarks, Rule, Sides, Step, Vertices};
use proptest::collection::{hash_set, vec};
use proptest::prelude::*;

fn all_steps(seed: u64, values: &[u32]) -> Vec<Step> {
    let number = seed as u32;
    let mut steps = vec![
        Step::Forest { vertices: number },
        Step::Count { vertices: number },
        Step::Intersect { buckets: number, ranks: values.to_vec() },
        Step::Orient { buckets: number, degrees: values.to_vec() },
        Step::Sum { width: number, values: values.iter().map(|value| -1.0 / f64::from(*value)).collect() },
        Step::Smallest { labels: values.to_vec() },
        Step::MostFrequent { labels: values.to_vec() },
    ];
    for sides in [Sides::Sources, Sides::Targets, Sides::Both, Sides::Simple] {
        steps.extend([Step::Scatter { vertices: number, sides }, Step::Build { vertices: number, sides }]);
    }
    for rule in [
        Rule::Distance { width: number },
        Rule::Core,
        Rule::Trim,
        Rule::Smallest,
        Rule::Reach,
        Rule::Independent { seed },
    ] {
        steps.push(Step::Relax { rule, values: values.to_vec() });
    }
    steps
}

/// A copy for each byte, in which that byte is changed.
fn damaged(bytes: &[u8], mask: u8) -> impl Iterator<Item = Vec<u8>> {
    (0..bytes.len()).map(move |index| [&bytes[..index], &[bytes[index] ^ mask], &bytes[index + 1..]].concat())
}

fn check_index(index: &Index, ids: Ids<'_>, mask: u8) {
    let expected = index.numbers(ids);
    let mut bytes = Vec::new();
    index.encode(&mut bytes);

    let mut rest = bytes.as_slice();
    assert_eq!(Index::decode(&mut rest).unwrap().numbers(ids), expected);
    assert!(rest.is_empty());

    assert!((0..bytes.len()).all(|end| Index::decode(&mut &bytes[..end]).is_none()));

    // There is no checksum, so it may decode to other ids. Looking one up still has to work.
    for index in damaged(&bytes, mask).filter_map(|bytes| Index::decode(&mut bytes.as_slice())) {
        assert_eq!(index.numbers(ids).len(), expected.len());
    }
}

proptest! {
    #[test]
    fn steps_round_trip_one_behind_the_other(seed in any::<u64>(), values in vec(any::<u32>(), 0..6)) {
        let steps = all_steps(seed, &values);
        let mut bytes = Vec::new();
        steps.iter().for_each(|step| step.encode(&mut bytes));

        let mut rest = bytes.as_slice();
        for step in steps {
            assert_eq!(format!("{:?}", Step::decode(&mut rest).unwrap()), format!("{step:?}"));
        }
        assert!(rest.is_empty());
    }

    #[test]
    fn a_cut_step_is_refused_and_a_damaged_one_stays_small(seed in any::<u64>(), mask in 1..=255u8) {
        for step in all_steps(seed, &[3, 0, 1]) {
            let mut bytes = Vec::new();
            step.encode(&mut bytes);

            assert!((0..bytes.len()).all(|end| Step::decode(&mut &bytes[..end]).is_none()));
            for bytes in damaged(&bytes, mask) {
                assert!(Step::decode(&mut bytes.as_slice()).is_none_or(|step| step.bytes() < bytes.len()));
            }
        }
    }

    #[test]
    fn an_index_of_integers_round_trips_and_damage_does_not_panic(ids in integers(), mask in 1..=255u8) {
        check_index(&Vertices::of_integers(ids.clone()).index, Ids::Integers(&ids), mask);
    }

    #[test]
    fn an_index_of_keys_round_trips_and_damage_does_not_panic(ids in texts(), mask in 1..=255u8) {
        let column = KeyColumn::new(&ids);
        let vertices = Vertices::of_keys(column.keys(), &vec![0; ids.len()]);

        check_index(&vertices.index, Ids::Keys(column.keys()), mask);
    }

    #[test]
    fn remarks_round_trip(unknown_ids in hash_set(any::<i64>(), 0..300), has_null_end in any::<bool>()) {
        let sent = Remarks { unknown_ids, has_null_end };
        let mut packets = Packets::default();
        sent.write(&mut packets);

        let mut received = Remarks::default();
        for row in rows_of(&packets) {
            assert!(Remarks::is_remark(row.to.bucket));
            received.read(row.to.bucket, &row.words);
        }
        assert_eq!(received.unknown_ids, sent.unknown_ids);
        assert_eq!(received.has_null_end, has_null_end);
    }
}
