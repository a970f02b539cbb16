//! HDFS, Hive Metastore and Glue beside real Spark, and the logins that Hadoop's settings name.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::pyspark::{environment, installed, submit, with_workers};
use firesteel_tests::s3::{self, S3};
use firesteel_tests::{Share, is_long, pytest, tools};
use std::process::Command;

fn assert_passes(test_file: &str, prepare: impl FnOnce(&mut Command)) {
    let Some(moto) = S3::start() else { return };
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };

    let mut command = submit(&cluster, &["--master", "local[2]"], &pytest::runner());
    s3::reach(&mut command, &moto.endpoint());
    command.env("GLUE_ENDPOINT", moto.endpoint()).env("MOTO_PORT", moto.port().to_string());
    prepare(&mut command);
    pytest::assert_passes(&mut command, test_file, Share::ALL);
}

#[test]
fn spark_and_we_take_turns_on_a_metastore_over_hdfs() {
    let target = environment().with_file_name("");
    let Some(jars) = tools::find("hadoop", target.join("hadoop/spark")) else { return };
    let pyspark = jars.join("../..").canonicalize().unwrap();

    assert_passes("hadoop", |command| {
        command.env("FULL_PYSPARK", pyspark).env("CARGO_TARGET_DIR", target);
        command.envs(is_long().then_some(("FIRESTEEL_TEST_LONG", "1")));
    });
}

#[test]
fn roles_encryption_and_signed_catalogs() {
    assert_passes("lake/test_logins.py", |_| {});
}

#[test]
fn executors_get_and_renew_the_keys_that_catalogs_hand_out() {
    let Some((moto, pyiceberg)) = S3::start().zip(installed("iceberg")) else { return };
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };

    let mut command = submit(&cluster, &["--num-executors", "2"], &pytest::runner());
    command.env("MOTO_PORT", moto.port().to_string()).env("PYTHONPATH", pyiceberg);
    pytest::assert_passes(&mut command, "iceberg/checks/test_vended_keys.py", Share::ALL);
}
