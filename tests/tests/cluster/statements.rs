//! Every statement and save mode gives Spark's recorded answer on every format: `tests/pyspark/statements`.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::pyspark::{submit, with_workers};
use firesteel_tests::{Share, pytest};

fn assert_sparks_answers(format: &str) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };

    let mut command = submit(&cluster, &["--master", "local"], &pytest::runner());
    command.env("STATEMENT_FORMAT", format);
    pytest::assert_passes(&mut command, "statements/test_statements.py", Share::ALL);
}

#[test]
fn parquet_gives_sparks_answers() {
    assert_sparks_answers("parquet");
}

#[test]
fn delta_gives_sparks_answers() {
    assert_sparks_answers("delta");
}

#[test]
fn iceberg_gives_sparks_answers() {
    assert_sparks_answers("iceberg");
}

#[test]
fn paimon_gives_sparks_answers() {
    assert_sparks_answers("paimon");
}

#[test]
fn jdbc_gives_sparks_answers() {
    assert_sparks_answers("jdbc");
}

#[test]
fn csv_gives_sparks_answers() {
    assert_sparks_answers("csv");
}

#[test]
fn json_gives_sparks_answers() {
    assert_sparks_answers("json");
}

#[test]
fn orc_gives_sparks_answers() {
    assert_sparks_answers("orc");
}
