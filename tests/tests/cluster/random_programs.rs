//! Random DataFrame programs print what they have printed on Spark (`tests/pyspark/programs/README.md`).

use firesteel_tests::cluster::Cluster;
use firesteel_tests::programs::binary;
use firesteel_tests::pyspark::{environment, file, installed, printed, with_workers};
use firesteel_tests::{Share, pytest};
use std::process::Command;

fn assert_sparks_answers(mode: &str, share: Share) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };
    let recorded = std::fs::read_to_string(file("programs/recorded/seeds.txt")).unwrap();
    let python = environment().join("bin/python");
    let seeds = share.take(recorded.split_whitespace());
    if seeds.is_empty() {
        return;
    }

    let mut command = Command::new(&python);
    command.args(["-B", "-m", "programs", &seeds.join(","), "--mode", mode, "--rounds", "0"]);
    command.arg("--answers").arg(file("programs/recorded/answers.jsonl"));
    command.arg("--submit").arg(binary("submit")).arg("--dir").arg(cluster.dir().join(mode));
    command.env("FIRESTEEL_MASTER", &cluster.url).env("PYSPARK_DRIVER_PYTHON", &python);
    let summary = printed(cluster.equip(&mut command, "admin").current_dir(file("")));
    assert!(summary.contains(&format!("{} programs", seeds.len())), "{summary}");
}

#[test]
fn small_programs_have_sparks_answers() {
    assert_sparks_answers("small", Share::of(0, 4));
}

#[test]
fn pipelined_programs_have_sparks_answers() {
    assert_sparks_answers("pipelined", Share::of(1, 4));
}

#[test]
fn staged_programs_have_sparks_answers() {
    assert_sparks_answers("staged", Share::of(2, 4));
}

#[test]
fn known_differences_excuse_nothing_else() {
    let Some(python) = installed("bin/python") else { return };
    pytest::assert_passes(Command::new(python).arg(pytest::runner()), "programs/test_known.py", Share::ALL);
}

#[test]
fn programs_that_spill_have_sparks_answers() {
    assert_sparks_answers("spilling", Share::of(3, 4));
}
