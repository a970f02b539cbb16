//! Every statement and save mode gives Spark's recorded answer on every format: `tests/pyspark/statements`.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::pyspark::{environment, file, installed, printed, submit, with_workers};
use firesteel_tests::{Share, pytest};
use std::process::Command;

fn assert_sparks_answers(format: &str, share: Share) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };

    let mut command = submit(&cluster, &["--master", "local"], &pytest::runner());
    command.env("STATEMENT_FORMAT", format);
    pytest::assert_passes(&mut command, "statements/test_statements.py", share);
}

#[test]
fn parquet_gives_sparks_answers() {
    assert_sparks_answers("parquet", Share::ALL);
}

#[test]
fn delta_gives_sparks_answers() {
    assert_sparks_answers("delta", Share::ALL);
}

#[test]
fn iceberg_gives_sparks_answers() {
    assert_sparks_answers("iceberg", Share::of(0, 2));
}

#[test]
fn paimon_gives_sparks_answers() {
    assert_sparks_answers("paimon", Share::of(1, 2));
}

#[test]
fn jdbc_gives_sparks_answers() {
    assert_sparks_answers("jdbc", Share::ALL);
}

#[test]
fn csv_gives_sparks_answers() {
    assert_sparks_answers("csv", Share::ALL);
}

#[test]
fn json_gives_sparks_answers() {
    assert_sparks_answers("json", Share::ALL);
}

#[test]
fn orc_gives_sparks_answers() {
    assert_sparks_answers("orc", Share::ALL);
}

fn assert_programs_leave_sparks_rows(format: &str, server: Option<&Database>) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    let mut command = submit(&cluster, &["--master", "local"], &pytest::runner());
    command.env("STATEMENT_FORMAT", format).envs(server.into_iter().flat_map(Database::variables));
    command.envs(firesteel_tests::is_long().then_some(("FIRESTEEL_TEST_LONG", "1")));
    pytest::assert_passes(&mut command, "statements/test_programs.py", Share::half());
}

#[test]
fn write_programs_on_parquet() {
    assert_programs_leave_sparks_rows("parquet", None);
}

#[test]
fn write_programs_on_delta() {
    assert_programs_leave_sparks_rows("delta", None);
}

#[test]
fn write_programs_on_iceberg() {
    assert_programs_leave_sparks_rows("iceberg", None);
}

#[test]
fn write_programs_on_paimon() {
    assert_programs_leave_sparks_rows("paimon", None);
}

#[test]
fn write_programs_on_postgres() {
    let Some(server) = Database::start(Kind::Postgres) else { return };
    assert_programs_leave_sparks_rows("postgresql", Some(&server));
}

#[test]
fn each_field_of_spark_connect_has_a_class() {
    let Some(_) = installed("versions") else { return };
    let mut python = Command::new(environment().join("bin/python"));
    assert_eq!(printed(python.arg(file("checks/protocol_fields.py"))), "");
}
