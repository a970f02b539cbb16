//! Clouds as teams have them, against the strict mocks of `tests/pyspark/clouds`, in a network without a way out.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::netns::Lab;
use firesteel_tests::pyspark::{environment, file, submit, with_workers};
use firesteel_tests::{Share, is_long, missing_tool, pytest, tools};
use std::process::Command;

fn assert_passes(test_file: &str, share: Share, prepare: impl FnOnce(&mut Command) + Send) {
    let lab = match Lab::new(0) {
        Ok(lab) => lab,
        Err(why) => return missing_tool(&format!("a network namespace: {why}")),
    };
    lab.inside_hub(|| {
        let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
        let mut command = submit(&cluster, &["--master", "local[2]"], &pytest::runner());
        command.env("PYTHONPATH", file("hadoop"));
        command.envs(is_long().then_some(("FIRESTEEL_TEST_LONG", "1")));
        prepare(&mut command);
        pytest::assert_passes(&mut command, test_file, share);
    });
}

#[test]
fn tables_of_crawlers_and_of_athena() {
    assert_passes("clouds/test_tables.py", Share::of(0, 3), |_| {});
}

#[test]
fn a_spoilt_request_leaves_the_old_table_or_the_new_one() {
    assert_passes("clouds/test_faults.py", Share::of(0, 3), |_| {});
}

#[test]
fn a_statement_costs_what_it_touches() {
    assert_passes("clouds/test_costs.py", Share::of(0, 3), |_| {});
}

#[test]
fn the_same_logins_work_in_every_mode() {
    assert_passes("clouds/test_logins.py", Share::of(0, 10), |_| {});
}

/// The long form begins with real Spark, which shows that the mock and the cases are fair.
#[test]
fn buckets_with_narrow_rights_and_odd_keys() {
    if is_long() {
        let target = environment().with_file_name("");
        let Some(jars) = tools::find("hadoop", target.join("hadoop/spark")) else { return };
        let pyspark = jars.join("../..").canonicalize().unwrap();
        assert_passes("clouds/test_beside_spark.py", Share::ALL, |command| {
            command.env("FULL_PYSPARK", pyspark).env("CARGO_TARGET_DIR", target);
        });
    }
    assert_passes("clouds/test_buckets.py", Share::of(0, 4), |_| {});
}
