//! Workers on separate hosts: what a wide shuffle costs, and that an ailing host ends no query.

use firesteel_tests::cluster::{Started, binary};
use firesteel_tests::hosts::Hosts;
use firesteel_tests::{hold, not_tested};
use std::time::Duration;

const GIB: u64 = 1 << 30;

fn hosts(count: usize, cores: u32) -> Option<Hosts> {
    Hosts::start(count, cores).inspect_err(|why| not_tested(&format!("separate hosts: {why}"))).ok()
}

#[test]
fn a_wide_shuffle_of_few_rows_needs_few_connections_and_calls() {
    const FILES: u64 = 40;
    let Some(hosts) = hosts(3, 4) else { return };
    let query = "SELECT count(*) AS groups, sum(n) AS n FROM (SELECT k, count(*) AS n FROM t GROUP BY k);";
    let script = hosts.cluster.script("wide.sql", &(hosts.sparse_table(100, FILES, GIB) + query));

    let before = hosts.usage();
    let flags = ["--num-executors=3", "--executor-cores=4", "--conf=firesteel.execution.mode=staged"];
    assert_eq!(hosts.cluster.csv("client", &script, &flags), format!("groups,n\n30,{}\n", FILES * 100));
    let used = hosts.usage().since(before);

    assert!(used.connections < 40, "{used:?}");
    // Two thirds of 1,200 blocks with rows cross the network, and about 300,000 blocks are empty.
    assert!((1..400).contains(&used.fetches), "{used:?}");
}

/// The fault comes when every host has a task of the first stage.
fn survives(mode: &str, ailing: usize, strike: impl Fn(&Hosts, usize)) {
    const ROWS: u64 = 60_000;
    const FILES: u64 = 8;
    let Some(hosts) = hosts(4, 1) else { return };
    let signals = hold::signals(&hosts.cluster, "signals");
    let query = format!(
        "SELECT count(*) AS groups, sum(n) AS n FROM
           (SELECT v, count(*) AS n FROM t WHERE test_hold(k, 1, '{}') >= 0 GROUP BY v);",
        signals.display()
    );
    let script = hosts.cluster.script("ailing.sql", &(hosts.sparse_table(ROWS, FILES, GIB / 8) + &query));

    let mode = format!("--conf=firesteel.execution.mode={mode}");
    let flags = ["--num-executors=4", "-o", "csv", "--conf=firesteel.test.functions=true", &mode];
    let submitted = Started::of(hosts.cluster.submit(flags).arg(&script));
    hold::wait(&hosts.cluster, &signals, 4);
    strike(&hosts, ailing);
    hold::go(&signals);

    let run = submitted.finish();
    assert_eq!(run.stdout, format!("groups,n\n{ROWS},{}\n", ROWS * FILES), "{}", run.stderr);
    let named = format!("on host {} ", hosts.cluster.lab().address(ailing));
    let exclusions =
        Vec::from_iter(run.stderr.lines().filter(|line| line.contains("gets no tasks for some minutes")));
    assert!(!exclusions.is_empty() && exclusions.iter().all(|line| line.contains(&named)), "{}", run.stderr);
}

#[test]
fn a_host_whose_workers_port_is_closed_is_named_and_left_out() {
    survives("staged", 1, Hosts::close_worker_port);
}

#[test]
fn a_host_that_is_cut_from_the_other_workers_is_named_and_left_out() {
    survives("auto", 2, Hosts::cut_from_other_workers);
}

#[test]
fn a_host_that_holds_a_pipelined_query_up_is_named_and_left_out() {
    survives("pipelined", 3, Hosts::starve);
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
