//! How many tasks a stage gets once its input is known.

use firesteel_engine::driver::jobs::{Measured, Regrouping, Sizing, Writers};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

const MIB: u64 = 1 << 20;

fn sizing(how: Regrouping, planned_tasks: u32, slots: u64, by_producer: &[Vec<u64>]) -> Option<Sizing> {
    let partitions = 0..by_producer[0].len();
    let sums = Vec::from_iter(partitions.map(|partition| by_producer.iter().map(|own| own[partition]).sum()));
    let by_producer = Vec::from_iter(by_producer.iter().map(Vec::as_slice));
    let measured = Measured {
        planned_tasks,
        partition_bytes: &sums,
        by_producer: &by_producer,
        slots,
        task_bytes: 128 * MIB,
    };
    Sizing::regrouped(how, measured)
}

fn tasks(how: Regrouping, planned_tasks: u32, slots: u64, by_producer: &[Vec<u64>]) -> u32 {
    Sizing::task_count(sizing(how, planned_tasks, slots, by_producer).as_ref(), planned_tasks)
}

#[test]
fn a_stage_gets_as_many_tasks_as_its_input_is_worth() {
    let even = |bytes| [vec![bytes; 1024]];
    assert_eq!(tasks(Regrouping::Tasks, 256, 40, &even(0)), 1);
    assert_eq!(tasks(Regrouping::Tasks, 256, 40, &even(10)), 1);
    assert_eq!(tasks(Regrouping::Tasks, 256, 2, &even(10_000)), 2, "one for each slot");
    assert_eq!(tasks(Regrouping::Tasks, 256, 200, &even(10_000)), 256);
    assert_eq!(tasks(Regrouping::Tasks, 256, 2, &even(100_000)), 8, "several for each slot");
    assert_eq!(tasks(Regrouping::Tasks, 256, 2, &even(8 * MIB)), 256);

    let few_keys = [Vec::from_iter((0..1024).map(|partition| u64::from(partition % 100 == 0) * MIB))];
    assert_eq!(tasks(Regrouping::Tasks, 256, 40, &few_keys), 11);
}

#[test]
fn writers_are_as_many_as_their_bytes_are_worth() {
    let writers = |how, bytes| tasks(Regrouping::Writers(how), 40, 40, &[vec![bytes; 160]]);
    assert_eq!(writers(Writers::AfterGrouping, 0), 1);
    assert_eq!(writers(Writers::AfterGrouping, 10_000), 1);
    assert_eq!(writers(Writers::AfterGrouping, MIB), 5);
    assert_eq!(writers(Writers::AfterGrouping, 64 * MIB), 80);
    assert_eq!(writers(Writers::AfterJoin, MIB), 40, "a join may give far more than it reads");
}

#[test]
fn one_large_partition_of_a_table_has_many_writers() {
    let one_day = vec![vec![0, 0, 64 * MIB, 0]; 100];
    assert_eq!(tasks(Regrouping::Writers(Writers::OfShuffle), 1, 10, &one_day), 50);
    assert_eq!(tasks(Regrouping::Writers(Writers::AfterGrouping), 2, 10, &one_day), 1, "a group stays whole");
}

#[test]
fn every_block_is_read_once_and_only_writers_become_more() {
    let kinds = [Writers::OfShuffle, Writers::AfterGrouping, Writers::AfterJoin].map(Regrouping::Writers);
    for seed in 0..2000 {
        let mut random = StdRng::seed_from_u64(seed);
        let how = kinds.get(random.random_range(0..4)).copied().unwrap_or(Regrouping::Tasks);
        let planned = random.random_range(1..6);
        let partitions = planned * random.random_range(1..4);
        let producers = random.random_range(1..8);
        let mut bytes = || [0, 1, MIB, 300 * MIB][random.random_range(0..4)];
        let by_producer =
            Vec::from_iter((0..producers).map(|_| Vec::from_iter((0..partitions).map(|_| bytes()))));
        let Some(sizing) = sizing(how, planned, 1 + seed % 7, &by_producer) else { continue };

        let count = Sizing::task_count(Some(&sizing), planned);
        let mut blocks = Vec::new();
        for task in 0..count {
            let work = Sizing::assignment(Some(&sizing), task, planned).unwrap();
            assert!(work.planned < planned && (work.index, work.count) == (task, count), "seed {seed}");
            assert!(work.producers.is_none() || how == kinds[0], "seed {seed}");
            for partition in work.partitions.unwrap().0 {
                blocks.extend(
                    work.producers.clone().unwrap_or(0..producers).map(|producer| (partition, producer)),
                );
            }
        }
        blocks.sort_unstable();
        let all =
            (0..partitions).flat_map(|partition| (0..producers).map(move |producer| (partition, producer)));
        assert_eq!(blocks, Vec::from_iter(all), "seed {seed}");
        assert!(count <= planned || how != Regrouping::Tasks, "seed {seed}");
    }
}
