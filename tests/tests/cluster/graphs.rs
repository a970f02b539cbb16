//! GraphFrames: its recorded answers, random graphs, faults (`tests/pyspark/graphs`).

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::matrix::SPREAD;
use firesteel_tests::pyspark::{environment, file, installed, library, printed, submit, with_workers};
use firesteel_tests::{Share, is_long, pytest, rounds};
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Command, Stdio};

/// No input is small enough for one task.
const DISTRIBUTED: [&str; 2] = ["--conf", "spark.sql.files.openCostInBytes=0"];
const STAGED: [&str; 2] = ["--conf", "firesteel.execution.mode=staged"];

fn cluster() -> Option<Cluster> {
    installed("graphframes")?;
    with_workers(Cluster::start(0, 1), 2)
}

fn with_package(mut command: Command) -> Command {
    let path = std::env::join_paths([library("graphframes"), file("checks")]).unwrap();
    command.env("PYTHONPATH", path).env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

fn on_many_tasks(cluster: &Cluster, flags: &[&str], script: &Path) -> Command {
    with_package(submit(cluster, &[&SPREAD[..], &DISTRIBUTED, flags].concat(), script))
}

fn assert_answers(mut runner: Command, share: Share) {
    pytest::assert_passes(runner.arg("--answers=graphs/answers"), "checks/test_answers.py", share);
}

#[test]
fn one_task_gives_the_answers_of_graphframes() {
    let Some(cluster) = cluster() else { return };
    let runner = with_package(submit(&cluster, &[], &pytest::runner()));
    // This part has the algorithms. The next test has the other answers.
    assert_answers(runner, rounds(Share::part(3, 5), Share::ALL));
}

#[test]
fn many_tasks_give_the_answers_of_graphframes() {
    let Some(cluster) = cluster() else { return };
    let runner = on_many_tasks(&cluster, &[], &pytest::runner());
    // This part has messages and motifs. Random graphs try the algorithms on many tasks.
    assert_answers(runner, rounds(Share::part(4, 5), Share::ALL));
}

#[test]
fn random_graphs_agree_with_plain_python() {
    let Some(cluster) = cluster() else { return };
    // Odd seeds have text for ids.
    for (first, flags) in [(1, &[][..]), (4, &STAGED)] {
        let seeds = (0..rounds(1, 8)).map(|round| (first + 5 * round).to_string());
        let mut script = on_many_tasks(&cluster, flags, &file("graphs/random_graphs.py"));
        assert_eq!(printed(script.arg(rounds("400", "2000")).args(seeds)), "all alike\n");
    }
    cluster.assert_clean();
}

#[test]
fn loops_survive_the_death_of_an_executor() {
    let Some(cluster) = cluster() else { return };
    let names: &[&str] = if is_long() { &[] } else { &["pageRank", "strong", "pregel"] };
    let mut script = on_many_tasks(&cluster, &[], &file("graphs/killed.py"));
    assert_eq!(printed(script.args(names)), "all alike\n");
}

#[test]
fn results_are_made_again_when_their_workers_are_lost() {
    let Some(mut cluster) = cluster() else { return };
    let flags = ["--conf", "firesteel.cache.memoryFraction=0"];
    let mut script =
        Started::of(on_many_tasks(&cluster, &flags, &file("graphs/lost.py")).stdin(Stdio::piped()));
    let mut lines = BufReader::new(script.stdout()).lines().map(Result::unwrap);
    assert_eq!(lines.next().as_deref(), Some("computed"));
    for lost in 0..2 {
        cluster.add_worker();
        cluster.workers[lost].kill();
        // All workers of this test are on one machine: the files would be read as they are.
        std::fs::remove_dir_all(cluster.worker_dir(lost).join("shuffle")).unwrap();
    }
    writeln!(script.stdin()).unwrap();
    assert_eq!(lines.collect::<Vec<_>>(), ["all alike"]);
}

#[test]
fn a_call_is_lazy_runs_once_and_can_be_cancelled() {
    let Some(cluster) = cluster() else { return };
    let mut submitted = with_package(submit(&cluster, &[], &pytest::runner()));
    pytest::assert_passes(&mut submitted, "graphs/test_edges.py", Share::ALL);

    let mut plain = with_package(Command::new(environment().join("bin/python")));
    plain.arg(pytest::runner()).arg("--deselect=graphs/test_edges.py::test_long_pregel_loop");
    plain.env("PLAIN_CLIENT_OF", cluster.masters[0].ready_text("connect"));
    pytest::assert_passes(&mut plain, "graphs/test_edges.py", Share::ALL);
}

#[test]
fn the_example_finds_both_rings() {
    let Some(cluster) = cluster() else { return };
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/examples/fraud-rings.py");
    let shown = printed(&mut with_package(submit(&cluster, &["--master", "local"], &example)));
    let rings: Vec<_> = shown.lines().filter(|line| line.starts_with("|[")).collect();
    assert_eq!(rings, ["|[58, 3002, 5121, 9409]|35700|", "|[101, 2417, 7733]     |26850|"], "{shown}");
}
