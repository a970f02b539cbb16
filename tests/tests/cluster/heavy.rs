//! The plans and the spills of large inputs, on few rows.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::programs::target_dir;
use firesteel_tests::{Share, duckdb, missing_tool, pyspark, pytest};

fn assert_passes(file: &str, settings: &[&str]) {
    if let Err(missing) = duckdb::installed() {
        return missing_tool(&missing.to_string());
    }
    let Some(cluster) = pyspark::with_workers(Cluster::start(0, 1), 2) else { return };
    let mut flags = vec!["--executor-memory", "256m"];
    let spread = ["firesteel.scan.bytesPerPartition=32k", "firesteel.staged.maxTasks=2"];
    flags.extend(spread.iter().chain(settings).flat_map(|setting| ["--conf", setting]));

    let mut command = pyspark::submit(&cluster, &flags, &pytest::runner());
    pytest::assert_passes(command.env("PYTHONPATH", target_dir().join("duckdb")), file, Share::ALL);
}

#[test]
fn heavy_jobs_give_duckdbs_answers_with_a_tiny_pool() {
    let settings = ["firesteel.executor.memoryFraction=0.01", "datafusion.execution.batch_size=1024"];
    assert_passes("heavy/test_jobs.py", &settings);
}

#[test]
fn plans_for_large_inputs_give_the_rows_of_those_for_small_ones() {
    assert_passes("heavy/test_large_plans.py", &[]);
}
