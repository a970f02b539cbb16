//! Syncs from a real PostgreSQL. The assertions are in `tests/pyspark/databases/replication.py`, which asks for each fault on a line.

use firesteel_tests::cluster::{Cluster, Started, binary};
use firesteel_tests::databases::{Database, Kind};
use firesteel_tests::pyspark::{file, submit, with_workers};
use firesteel_tests::{Share, procs, rounds};
use rustix::process::Signal;
use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;

#[test]
fn a_lake_table_follows_a_table_of_postgresql() {
    assert_checks_pass(&["mistakes", "typed"]);
}

#[test]
fn a_sync_starts_at_the_latest_change_and_survives_kills() {
    assert_checks_pass(&["latest", "killed"]);
}

/// The three costliest take turns.
#[test]
fn changed_keys_gaps_in_the_log_and_shared_slots_are_followed() {
    for checks in Share::of(0, 3).take(["rekeyed", "altered restored_while_idle", "several"]) {
        assert_checks_pass(&Vec::from_iter(checks.split(' ')));
    }
}

#[test]
fn a_sync_tells_what_the_log_lacks_and_runs() {
    assert_checks_pass(&["warned"]);
}

fn assert_checks_pass(checks: &[&str]) {
    let Some(mut database) = Database::start(Kind::Postgres) else { return };
    let Some(cluster) = with_workers(Cluster::start_with(0, 8, "16g"), 1) else { return };
    let warehouse = format!("--conf=spark.sql.warehouse.dir={}/warehouse", cluster.dir().display());
    let mut script =
        submit(&cluster, &["--quiet", "--master", "local", &warehouse], &file("databases/replication.py"));
    script.env("SUBMIT", binary("submit")).env("CLUSTER", &cluster.url).env("WEB_UI", cluster.ui());
    script.env("PYTHONPATH", file("checks")).env("PYTHONDONTWRITEBYTECODE", "1").envs(database.variables());
    let mut script =
        Started::of(script.arg(cluster.dir()).arg(rounds("3", "200")).args(checks).stdin(Stdio::piped()));
    let mut answers = script.stdin();
    for victim in BufReader::new(script.stdout()).lines().map_while(Result::ok) {
        match victim.as_str() {
            "database" => database.restart(),
            "database, backed up" => database.restart_after_copy("data", "backup"),
            "database, restored" => database.restart_after_copy("backup", "data"),
            kind => {
                let of_sync =
                    cluster.engines(kind).into_iter().filter(|process| process.cwd != cluster.dir());
                of_sync.for_each(|process| procs::kill(process.pid, Signal::KILL));
            }
        }
        writeln!(answers).unwrap();
    }
    let run = script.finish();
    assert_eq!(run.code, 0, "{}", run.stderr);
    assert!(!cluster.logs().contains(database.password()));
}
