//! Whole clusters under faults, another one for each seed. A failure prints how to replay it.

use firesteel_master_simulator::{notices_forgetful_disks, run, run_many};

fn clusters() -> u64 {
    if std::env::var_os("FIRESTEEL_TEST_LONG").is_some_and(|value| !value.is_empty()) { 5000 } else { 600 }
}

// The halves are two tests so that two cores share them.
#[test]
fn the_first_half_of_the_clusters_survives() {
    half_survives(0);
}

#[test]
fn the_second_half_of_the_clusters_survives() {
    half_survives(clusters() / 2);
}

fn half_survives(first_seed: u64) {
    let sum = run_many(first_seed, clusters() / 2).unwrap_or_else(|failure| panic!("{failure}"));
    for (what, count) in sum.counts() {
        assert!(count > 0, "no {what} in any of them: {sum}");
    }
}

#[test]
fn a_seed_repeats_exactly() {
    for seed in [1, 77] {
        assert_eq!(run(seed).unwrap(), run(seed).unwrap());
    }
}

#[test]
fn a_disk_that_forgets_what_it_synced_is_noticed() {
    assert!((0..20).any(notices_forgetful_disks));
}
