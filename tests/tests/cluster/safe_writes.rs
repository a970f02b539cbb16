//! No write destroys what Spark would keep: in administered databases, beside other engines, and behind a proxy.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::minio::Minio;
use firesteel_tests::pyspark::{installed, submit, with_workers};
use firesteel_tests::side_servers::SideServer;
use firesteel_tests::{Share, is_long, pytest};
use std::process::Command;

fn assert_passes(test_file: &str, prepare: impl FnOnce(&mut Command)) {
    assert_share_passes(test_file, Share::ALL, prepare);
}

fn assert_share_passes(test_file: &str, share: Share, prepare: impl FnOnce(&mut Command)) {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 0) else { return };
    let mut command = submit(&cluster, &["--master", "local[2]"], &pytest::runner());
    command.env("TZ", "UTC").envs(is_long().then_some(("FIRESTEEL_TEST_LONG", "1")));
    prepare(&mut command);
    pytest::assert_passes(&mut command, test_file, share);
}

/// The file that gets a run's notices, where its cases look for them. It is printed at the end, also after a failure.
struct NoticeLog(tempfile::NamedTempFile);

impl NoticeLog {
    fn new() -> Self {
        Self(tempfile::NamedTempFile::new().unwrap())
    }

    fn attach(&self, command: &mut Command) {
        command.stderr(self.0.reopen().unwrap()).env("NOTICE_LOG", self.0.path());
    }
}

impl Drop for NoticeLog {
    fn drop(&mut self) {
        eprint!("{}", std::fs::read_to_string(self.0.path()).unwrap_or_default());
    }
}

#[test]
fn postgres_with_rights_triggers_a_subscriber_and_a_pooler() {
    let Some(mut server) = Database::start(Kind::Postgres) else { return };
    server.sql("ALTER SYSTEM SET wal_level = logical").unwrap();
    server.restart();
    let Some(pooler) = SideServer::pgbouncer(&server) else { return };

    let log = NoticeLog::new();
    assert_share_passes("databases/test_postgres.py", Share::half(), |command| {
        log.attach(command);
        command.envs(server.variables()).env("PGBOUNCER_PORT", pooler.port().to_string());
    });
}

#[test]
fn mysql_with_rights_and_a_binary_log() {
    let Some(server) = SideServer::mysql() else { return };
    let log = NoticeLog::new();
    assert_passes("databases/test_mysql.py", |command| {
        log.attach(command);
        command.envs(server.mysql_variables());
    });
}

#[test]
fn lake_tables_keep_their_rows_and_metadata() {
    assert_passes("lake/test_safety.py", |_| {});
}

#[test]
fn statements_that_would_go_wrong_are_refused() {
    assert_passes("statements/test_guards.py", |_| {});
}

#[test]
fn what_is_lost_or_ignored_gets_a_warning() {
    let log = tempfile::NamedTempFile::new().unwrap();
    assert_passes("statements/test_warnings.py", |command| {
        command.stderr(log.reopen().unwrap());
    });

    let said = std::fs::read_to_string(log.path()).unwrap();
    let warnings = [
        "the overwrite of daily_false has removed 2 partitions that got no rows (day=1, day=2). For 7 days",
        "has removed 1 partition that got no rows (day=1). For 7 days, VERSION AS OF 'before-overwrite-",
        "forgotten has removed 2 partitions that got no rows (day=0, day=1), for good",
        "from_delta_ is now a table of parquet and has lost its history. For 7 days",
        "javax.jdo.option.ConnectionURL is ignored",
        "is on the local disk, and not on fs.defaultFS",
    ];
    for warning in warnings {
        assert!(said.contains(warning), "no {warning} in {said}");
    }
}

#[test]
fn postgres_behind_a_faulty_proxy() {
    let Some(server) = Database::start(Kind::Postgres) else { return };
    assert_passes("databases/test_proxy.py", |command| {
        command.envs(server.variables());
    });
}

#[test]
fn a_rest_catalog_behind_a_faulty_proxy() {
    let Some(pyiceberg) = installed("iceberg") else { return };
    assert_passes("iceberg/checks/test_proxy.py", |command| {
        command.env("PYTHONPATH", pyiceberg);
    });
}

#[test]
fn an_iceberg_catalog_in_postgres() {
    let Some((server, pyiceberg)) = Database::start(Kind::Postgres).zip(installed("iceberg")) else { return };
    assert_passes("iceberg/checks/test_postgres_catalog.py", |command| {
        command.envs(server.variables()).env("PYTHONPATH", pyiceberg);
    });
}

#[test]
fn paimon_and_hudi_tables_that_spark_has_changed_part_1() {
    assert_share_passes("lake/keyed/test_keyed.py", Share::half().split(0, 2), |_| {});
}

#[test]
fn paimon_and_hudi_tables_that_spark_has_changed_part_2() {
    assert_share_passes("lake/keyed/test_keyed.py", Share::half().split(1, 2), |_| {});
}

#[test]
fn s3_behind_a_faulty_proxy() {
    let Some(minio) = Minio::start() else { return };
    assert_share_passes("lake/test_proxy.py", Share::half(), |command| {
        command.env("MINIO_PORT", minio.port().to_string());
    });
}
