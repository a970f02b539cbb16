//! The files of `tests/pyspark/answers`, and those of each lake format beside it, print what they have printed on classic Spark.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::SPREAD;
use firesteel_tests::pyspark::{library, submit, with_workers};
use firesteel_tests::{Share, is_long, pytest};

/// No input is small enough for one task.
const DISTRIBUTED: [&str; 2] = ["--conf", "spark.sql.files.openCostInBytes=0"];
const STAGED: [&str; 2] = ["--conf", "firesteel.execution.mode=staged"];

const PLAIN: &[&str] = &["answers"];
const LAKES: &[&str] = &["delta", "iceberg", "paimon"];

fn assert_sparks_answers(folders: &[&str], flags: &[&str], share: Share) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };

    let mut command = submit(&cluster, flags, &pytest::runner());
    if folders.contains(&"delta") {
        command.env("PYTHONPATH", library("delta"));
    }
    command.args(folders.iter().map(|folder| format!("--answers={folder}")));
    // On one task the SQL files run in the process, in `engine/tests/engine/spark_answers.rs`.
    command.args((flags.is_empty() && !is_long()).then_some("--without-sql"));
    pytest::assert_passes(&mut command, "checks/test_answers.py", share);
}

/// For the core: those scripts that take a second or two.
#[test]
fn short_scripts_give_sparks_answers() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    let names =
        ["as_of_joins", "late_null", "nested_fields", "nested_keys", "partition_types", "repeated_paths"];

    let mut command = submit(&cluster, &["--master", "local"], &pytest::runner());
    command.args(["--answers=answers", "--without-sql", "-k", &names.join(" or ")]);
    pytest::assert_passes(&mut command, "checks/test_answers.py", Share::ALL);
}

#[test]
fn plans_grow_evenly() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    let mut command = submit(&cluster, &["--master", "local[2]"], &pytest::runner());
    pytest::assert_passes(&mut command, "checks/test_growth.py", Share::half());
}

#[test]
fn one_task_gives_sparks_answers_part_1() {
    assert_sparks_answers(PLAIN, &[], Share::part(0, 4));
}

#[test]
fn one_task_gives_sparks_answers_part_2() {
    assert_sparks_answers(PLAIN, &[], Share::part(1, 4));
}

#[test]
fn one_task_gives_sparks_answers_part_3() {
    assert_sparks_answers(PLAIN, &[], Share::part(2, 4));
}

#[test]
fn one_task_gives_sparks_answers_part_4() {
    assert_sparks_answers(PLAIN, &[], Share::part(3, 4));
}

#[test]
fn one_task_gives_sparks_answers_on_delta() {
    assert_sparks_answers(&["delta"], &[], Share::ALL);
}

#[test]
fn one_task_gives_sparks_answers_on_iceberg_and_paimon() {
    assert_sparks_answers(&["iceberg", "paimon"], &[], Share::ALL);
}

#[test]
fn pipelined_tasks_give_sparks_answers() {
    assert_sparks_answers(PLAIN, &[&SPREAD[..], &DISTRIBUTED].concat(), Share::of(0, 8));
}

#[test]
fn pipelined_tasks_give_sparks_answers_on_lake_tables() {
    assert_sparks_answers(LAKES, &[&SPREAD[..], &DISTRIBUTED].concat(), Share::of(0, 4));
}

#[test]
fn staged_tasks_give_sparks_answers() {
    let flags = [&SPREAD[..], &DISTRIBUTED, &STAGED].concat();
    assert_sparks_answers(&[PLAIN, LAKES].concat(), &flags, Share::of(4, 12));
}
