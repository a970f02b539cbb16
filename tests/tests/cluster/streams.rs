//! Structured Streaming, by scripts that check themselves. Spark's answers, batch by batch, are in `answers.rs`.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::minio::{BUCKET, Minio};
use firesteel_tests::procs::{self, wait_for};
use firesteel_tests::pyspark::{file, printed, submit, with_workers};
use firesteel_tests::{Share, pytest, rounds};
use rustix::process::Signal;
use std::path::Path;
use std::time::Duration;

/// No batch is small enough for one task.
const DISTRIBUTED: [&str; 2] = ["--conf", "spark.sql.files.openCostInBytes=0"];

fn assert_streams_pass(flags: &[&str], share: Share) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    pytest::assert_passes(&mut submit(&cluster, flags, &pytest::runner()), "streams", share);
}

/// For the core: a stateful operator on executors.
#[test]
fn rows_keep_their_order_through_state_in_several_tasks() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let case = "streams/test_edges.py::test_rows_keep_their_order_through_deduplication[20000]";
    pytest::assert_passes(&mut submit(&cluster, &DISTRIBUTED, &pytest::runner()), case, Share::ALL);
}

#[test]
fn sources_sinks_and_checkpoints_part_1() {
    assert_streams_pass(&[], Share::half().split(0, 2));
}

#[test]
fn sources_sinks_and_checkpoints_part_2() {
    assert_streams_pass(&[], Share::half().split(1, 2));
}

#[test]
fn sources_sinks_and_checkpoints_in_several_tasks_part_1() {
    assert_streams_pass(&DISTRIBUTED, Share::of(0, 3).split(0, 3));
}

#[test]
fn sources_sinks_and_checkpoints_in_several_tasks_part_2() {
    assert_streams_pass(&DISTRIBUTED, Share::of(0, 3).split(1, 3));
}

#[test]
fn sources_sinks_and_checkpoints_in_several_tasks_part_3() {
    assert_streams_pass(&DISTRIBUTED, Share::of(0, 3).split(2, 3));
}

#[test]
fn random_batches_end_as_one_query_over_all_rows() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut script = submit(&cluster, &["--deploy-mode", "cluster"], &file("streams/random_batches.py"));
    assert_eq!(
        printed(script.arg(cluster.dir().join("random")).args(rounds(["1", "4"], ["10", "7"]))),
        "all alike\n"
    );
}

#[test]
fn tables_have_each_row_once_although_the_driver_is_killed() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let script = || {
        let mut script = submit(&cluster, &["--master", "local"], &file("streams/killed.py"));
        script.arg(cluster.dir().join("killed"));
        script
    };
    for seed in 0..rounds(3, 40) {
        let output = script().arg(seed.to_string()).output().unwrap();
        assert_eq!(output.stdout, b"killing\n", "{}", String::from_utf8_lossy(&output.stderr));
    }
    assert_eq!(printed(&mut script()), "each row once\n");
}

#[test]
fn rows_that_a_query_leaves_out_are_reported() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut script = submit(&cluster, &["--master", "local"], &file("streams/notices.py"));
    let run = Started::of(script.arg(cluster.dir().join("notices"))).finish();

    assert_eq!(run.code, 0, "{}", run.stderr);
    assert_eq!(run.stderr.matches("startingVersion is").count(), 1, "{}", run.stderr);
    assert!(run.stderr.contains("is at version 1: the query skips all commits before 9"), "{}", run.stderr);
    assert!(run.stderr.contains("has no record of this query's batches 0 to 0"), "{}", run.stderr);
}

/// With these, a few thousand keys are a large state, and only a batch of a few rows is a small one.
const SMALL_TASKS: [&str; 4] =
    ["--conf", "spark.sql.files.openCostInBytes=4k", "--conf", "spark.sql.files.maxPartitionBytes=64k"];

#[test]
fn random_batches_end_alike_on_executors() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };
    let flags = [["--num-executors", "2"], DISTRIBUTED].concat();
    let mut script = submit(&cluster, &flags, &file("streams/random_batches.py"));

    assert_eq!(
        printed(script.arg(cluster.dir().join("random")).args(rounds(["1", "4"], ["5", "12"]))),
        "all alike\n"
    );
}

#[test]
fn large_state_ends_as_the_batch_query_whoever_is_killed() {
    let Some(mut cluster) = with_workers(Cluster::start(0, 1), 2) else { return };
    let Some(minio) = Minio::start() else { return };
    let start = |cluster: &Cluster| {
        let executors = ["--num-executors", "3", "--executor-memory", "512m"];
        let store = minio.flags();
        let mut flags = [&executors[..], rounds(&SMALL_TASKS[..], &[])].concat();
        flags.extend(store.iter().map(String::as_str));
        let mut script = submit(cluster, &flags, &file("streams/large_state.py"));
        script.arg(cluster.dir().join("large")).arg(format!("s3://{BUCKET}")).arg(rounds("4000", "20000000"));
        Started::of(&mut script)
    };
    // Tasks of that batch are at work, or have just been.
    let wait_for_files = |script: &mut Started, query: &str, batch: u32| {
        wait_for("a batch's state", Duration::from_secs(rounds(180, 7200)), || {
            assert_eq!(script.ended(), None);
            let files = minio.bucket_directory().join(query).join("state/firesteel-2/0").read_dir();
            let mut names = files.into_iter().flatten().flatten().map(|file| file.file_name());
            names
                .find(|name| name.to_string_lossy().starts_with(&format!("{batch}-")))
                .ok_or(query.to_owned())
        })
    };

    let mut script = start(&cluster);
    for query in ["first", "counts", "pairs"] {
        wait_for_files(&mut script, query, 1);
        procs::kill(cluster.engines("executor")[0].pid, Signal::KILL);
        if query == "counts" {
            cluster.add_worker();
        }

        wait_for_files(&mut script, query, 3);
        procs::children(script.pid()).into_iter().for_each(|driver| procs::kill(driver, Signal::KILL));
        assert_ne!(script.finish().code, 0);
        script = start(&cluster);
    }

    let run = script.finish();
    assert_eq!(run.stdout, "all alike\n", "{}", run.stderr);
}

#[test]
fn the_example_prints_batches() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/examples/sensor-windows.py");
    let shown = printed(&mut submit(&cluster, &[], &example));
    assert!(shown.contains("Batch: 0\n") && shown.contains("sensor|readings|celsius|"), "{shown}");
}
