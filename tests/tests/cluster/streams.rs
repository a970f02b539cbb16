//! Structured Streaming, by scripts that check themselves. Spark's answers, batch by batch, are in `answers.rs`.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::pyspark::{file, printed, submit, with_workers};
use firesteel_tests::{Share, pytest, rounds};
use std::path::Path;

#[test]
fn sources_sinks_and_checkpoints() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    pytest::assert_passes(&mut submit(&cluster, &[], &pytest::runner()), "streams/test_edges.py", Share::ALL);
}

#[test]
fn sources_sinks_and_checkpoints_in_several_tasks() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut command = submit(&cluster, &["--conf", "spark.sql.files.openCostInBytes=0"], &pytest::runner());
    pytest::assert_passes(&mut command, "streams/test_edges.py", Share::ALL);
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
fn the_example_prints_batches() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/examples/sensor-windows.py");
    let shown = printed(&mut submit(&cluster, &[], &example));
    assert!(shown.contains("Batch: 0\n") && shown.contains("sensor|readings|celsius|"), "{shown}");
}
