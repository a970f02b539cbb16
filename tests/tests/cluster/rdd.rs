//! `SparkContext` and RDDs: Spark's answers (`tests/pyspark/README.md`), and what holds when memory is short or executors die.

use firesteel_tests::Share;
use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::pyspark::{file, printed, scripts_in, submit, with_workers};
use firesteel_tests::s3::{self, S3};
use rustix::process::Signal;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
const CLUSTER_MODE: [&str; 2] = ["--deploy-mode", "cluster"];

/// Two cores, as Spark had.
fn cluster() -> Option<Cluster> {
    with_workers(Cluster::start(0, 1), 2)
}

fn script(name: &str) -> PathBuf {
    file(&format!("rdd/{name}.py"))
}

/// The script's first argument is a new directory.
fn command(cluster: &Cluster, flags: &[&str], name: &str) -> Command {
    let mut command = submit(cluster, flags, &script(name));
    command.arg(tempfile::tempdir_in(cluster.dir()).unwrap().keep());
    command
}

/// All scripts share the application of `together.py`, which saves a start for each.
fn assert_print_what_spark_prints(together: &mut Command, scripts: &[PathBuf]) {
    let found = printed(together.args(scripts));
    let found: Vec<&str> = found.split("== ").skip(1).collect();
    assert_eq!(found.len(), scripts.len(), "{found:?}");
    for (found, script) in found.into_iter().zip(scripts) {
        let answers = std::fs::read_to_string(script.with_extension("txt")).unwrap();
        assert_eq!(found, format!("{}\n{answers}", script.file_name().unwrap().display()));
    }
}

fn people_s_scripts(flags: &[&str], share: Share) {
    let Some(cluster) = cluster() else { return };
    assert_eq!(printed(&mut submit(&cluster, flags, &script("squares"))), "[1, 4, 9, 16, 25]\n");

    let scripts: Vec<PathBuf> = share.take(scripts_in("rdd")).iter().map(|name| script(name)).collect();
    assert_print_what_spark_prints(&mut command(&cluster, flags, "checks/together"), &scripts);
    cluster.assert_clean();
}

#[test]
fn scripts_print_what_spark_prints_in_client_mode() {
    people_s_scripts(&[], Share::of(0, 8));
}

#[test]
fn scripts_print_what_spark_prints_in_cluster_mode() {
    people_s_scripts(&CLUSTER_MODE, Share::of(2, 4));
}

fn assert_says(name: &str, expected: &str) {
    let Some(cluster) = cluster() else { return };
    assert_eq!(printed(&mut command(&cluster, &[], name)).trim_end(), expected);
}

#[test]
fn lines_pieces_and_spills_lose_nothing() {
    assert_says("checks/parts", "all parts work");
}

#[test]
fn the_manual_s_promises_are_kept() {
    assert_says("checks/promises", "all promises kept");
}

#[test]
fn shuffles_stay_within_their_budget() {
    assert_says("checks/little_memory", "within the budget");
}

#[test]
fn an_import_gives_a_notebook_rdds() {
    assert_says("checks/notebook", "[Row(_1='a', _2=1), Row(_1='b', _2=1)]");
}

#[test]
fn text_goes_to_an_object_store_and_comes_back() {
    let (Some(cluster), Some(store)) = (cluster(), S3::start()) else { return };
    store.make_bucket("lines");
    let mut submit = submit(&cluster, &[], &script("checks/in_store"));
    let found = printed(s3::reach(&mut submit, &store.endpoint()));
    assert_eq!(found, "190\n['0', '1', '2', '3', '4', '5', '6', '7', '8', '9']\n");
}

fn kill_executors_at(cluster: &Cluster, signal: &Path) {
    wait_for("a task that stands still", LIMIT, || {
        signal.exists().then_some(()).ok_or_else(|| cluster.logs())
    });
    let executors = cluster.engines("executor");
    assert!(!executors.is_empty());
    executors.iter().for_each(|executor| procs::kill(executor.pid, Signal::KILL));
}

#[test]
fn accumulators_count_once_when_executors_are_killed() {
    let Some(cluster) = cluster() else { return };
    let signals = tempfile::tempdir_in(cluster.dir()).unwrap();
    let started = Started::of(submit(&cluster, &[], &script("checks/killed")).arg(signals.path()));
    for step in ["map", "reduce", "cached"] {
        kill_executors_at(&cluster, &signals.path().join(step));
    }
    let run = started.finish();
    let sums: Vec<u32> = (0..10).map(|key| (0..10_000).filter(|n| n % 10 == key).sum()).collect();
    assert_eq!(run.stdout, format!("{sums:?} 49995000 10\n49995000 49995000 10\n"), "{}", run.stderr);
    cluster.assert_clean();
}
