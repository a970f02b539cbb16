//! Random inputs of readers give what they have given on Spark (`tests/pyspark/readers/README.md`).

use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::SPREAD;
use firesteel_tests::programs::binary;
use firesteel_tests::pyspark::{self, file, installed, printed};
use firesteel_tests::{Share, pytest};
use std::process::Command;

fn assert_no_silent_difference(seeds: &str) {
    let Some(python) = installed("bin/python") else { return };

    let mut command = Command::new(python);
    command.args(["-B", "-m", "readers", seeds]);
    command.arg("--answers").arg(file("readers/recorded.jsonl")).arg("--submit").arg(binary("submit"));
    let summary = printed(command.current_dir(file("")));
    assert!(summary.contains("300 inputs") && summary.contains(": 0 silent"), "{summary}");
}

#[test]
fn the_first_inputs_have_sparks_answers() {
    assert_no_silent_difference("0-299");
}

#[test]
fn further_inputs_have_sparks_answers() {
    assert_no_silent_difference("300-599");
}

#[test]
fn silent_differences_are_told_from_loud_ones() {
    let Some(python) = installed("bin/python") else { return };
    pytest::assert_passes(Command::new(python).arg(pytest::runner()), "readers/test_compare.py", Share::ALL);
}

#[test]
fn what_would_be_lost_is_refused() {
    let Some(cluster) = pyspark::with_workers(Cluster::start(0, 1), 2) else { return };
    let mut command = pyspark::submit(&cluster, &SPREAD, &pytest::runner());
    pytest::assert_passes(&mut command, "readers/test_refusals.py", Share::ALL);
}
