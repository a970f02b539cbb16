//! Workers on separate hosts, of which one ails: that ends no query.

use crate::hosts::hosts;
use firesteel_common::exclusion::ExclusionReason;
use firesteel_tests::cluster::{Cluster, Started, binary};
use firesteel_tests::faults::{FAULTS, HOSTS};
use firesteel_tests::{Share, hold, pyspark};
use std::time::Duration;

/// A run takes a sixth of the faults.
fn faults_end_no_query(part: usize) {
    // Copies of slow tasks would hide a host that is stuck, and small outputs would cross no cut.
    let flags = ["--conf=firesteel.speculation=false", "--conf=firesteel.shuffle.inlineSize=0"];
    for (index, fault) in Share::of(0, 6).split(part, 2).take(FAULTS).into_iter().enumerate() {
        let Some(hosts) = hosts(HOSTS, 1) else { return };
        let trial = fault.strike_query(&hosts, (part + index) % HOSTS, &flags);
        assert!(trial.is_right(), "{fault}: {}\n{}", trial.run.stdout, trial.run.stderr);

        let Some(reason) = fault.exclusion else { continue };
        let exclusions = trial.exclusions();
        let is_explained = exclusions.iter().all(|line| line.contains(reason.in_words()));
        assert!(!exclusions.is_empty() && is_explained, "{fault}: {}", trial.run.stderr);
        assert_operators_see(&hosts.cluster, trial.ailing, reason);
    }
}

fn assert_operators_see(cluster: &Cluster, ailing: usize, reason: ExclusionReason) {
    let worker = cluster.workers[ailing].ready_text("worker_id");
    let words = reason.in_words();
    let listed = cluster.run(["workers"]).stdout;
    let notes = Vec::from_iter(listed.lines().filter(|line| line.contains("is excluded by app-")));
    assert!(matches!(notes[..], [note] if note.starts_with(&worker) && note.ends_with(words)), "{listed}");

    let doctor = cluster.run(["doctor"]).stdout;
    assert!(doctor.contains(&format!("warn  worker {worker}: excluded by app-")), "{doctor}");
    let metric = format!("firesteel_worker_exclusions{{worker=\"{worker}\",reason=\"{}\"}} 1", reason.code());
    assert!(cluster.get(&cluster.ui(), "/metrics").unwrap().contains(&metric));
    for page in ["/".to_owned(), format!("/worker/{worker}")] {
        assert!(cluster.get(&cluster.ui(), &page).unwrap().contains(words), "{page}");
    }
}

#[test]
fn a_query_survives_an_ailing_host_part_1() {
    faults_end_no_query(0);
}

#[test]
fn a_query_survives_an_ailing_host_part_2() {
    faults_end_no_query(1);
}

#[test]
fn a_client_mode_driver_outlasts_a_minute_without_a_network() {
    const CLIENT: usize = 1;
    let Some(mut hosts) = hosts(2, 1) else { return };
    hosts.cluster.workers[CLIENT].stop();
    let cluster = &hosts.cluster;
    let signals = hold::signals(cluster, "signals");
    let query = format!("SELECT sum(test_hold(k, 1, '{}')) AS s FROM t;", signals.display());
    let script = cluster.script("away.sql", &(hosts.sparse_table(30, 1, 1 << 20) + &query));

    let mut submit = cluster.lab().command(CLIENT, &binary("submit"));
    cluster.equip(&mut submit, "admin").args(["--master", &cluster.url, "--num-executors=1", "-o", "csv"]);
    let submitted = Started::of(submit.arg("--conf=firesteel.test.functions=true").arg(script));
    hold::wait(cluster, &signals, 1);
    cluster.lab().isolate(CLIENT);
    hold::go(&signals);
    // The length of the outage.
    std::thread::sleep(Duration::from_secs(60));
    cluster.lab().heal();

    let run = submitted.finish();
    assert_eq!((run.code, run.stdout.as_str()), (0, "s\n435\n"), "{}", run.stderr);
}

#[test]
fn a_lost_checkpoint_is_only_made_again_with_the_same_values() {
    let Some(cluster) = pyspark::with_workers(Cluster::start(0, 1), 1) else { return };
    let flags = ["--conf=firesteel.cache.memoryFraction=0"];
    let mut submit = pyspark::submit(&cluster, &flags, &pyspark::file("checks/lost_checkpoints.py"));
    assert_eq!(pyspark::printed(&mut submit), "True\n".repeat(4));
}
