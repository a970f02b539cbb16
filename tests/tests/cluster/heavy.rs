//! The plans and the spills of large inputs, on few rows.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::programs::target_dir;
use firesteel_tests::status::{items, only_application, status};
use firesteel_tests::{Share, duckdb, pyspark, pytest};

fn assert_passes(file: &str, cores: u32, settings: &[&str], share: Share) -> Option<Cluster> {
    if !duckdb::is_there_for_tests() {
        return None;
    }
    let cluster = pyspark::with_workers(Cluster::start(0, cores), 2)?;
    let cores = cores.to_string();
    let mut flags = vec!["--executor-cores", &cores, "--executor-memory", "256m"];
    let spread = ["firesteel.scan.bytesPerPartition=32k", "firesteel.staged.maxTasks=2"];
    flags.extend(spread.iter().chain(settings).flat_map(|setting| ["--conf", setting]));

    let mut command = pyspark::submit(&cluster, &flags, &pytest::runner());
    pytest::assert_passes(command.env("PYTHONPATH", target_dir().join("duckdb")), file, share);
    Some(cluster)
}

#[test]
fn heavy_jobs_give_duckdbs_answers_with_a_tiny_pool() {
    let settings = ["firesteel.executor.memoryFraction=0.01", "datafusion.execution.batch_size=1024"];
    assert_passes("heavy/test_jobs.py", 1, &settings, Share::of(0, 3));
}

#[test]
fn plans_for_large_inputs_give_the_rows_of_those_for_small_ones() {
    assert_passes("heavy/test_large_plans.py", 1, &[], Share::of(0, 3));
}

#[test]
fn hot_keys_are_split_among_executors() {
    let settings =
        ["firesteel.skew.minSize=1k", "datafusion.optimizer.hash_join_single_partition_threshold=0"];
    let Some(cluster) = assert_passes("heavy/test_hot_keys.py", 3, &settings, Share::ALL) else { return };

    let status = status(&cluster, &only_application(&cluster));
    let split = items(&status, "jobs").filter(|job| job["stages"].to_string().contains("split hot keys"));
    // A job shows the stages of its last run, and the window below a sorted write is an earlier one.
    assert_eq!(split.count(), 13, "one for each query, and for each unsorted write of a table");
}

#[test]
fn long_lists_are_not_copied_for_each_element() {
    assert_passes("heavy/test_long_lists.py", 1, &[], Share::ALL);
}
