//! Workers on separate hosts: what a wide shuffle costs, and that an ailing host ends no query.

use firesteel_common::exclusion::ExclusionReason;
use firesteel_tests::cluster::{Cluster, Started, binary};
use firesteel_tests::hosts::{Hosts, run_locally};
use firesteel_tests::procs::wait_for;
use firesteel_tests::status::{items, named_application};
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

#[derive(Clone, Copy)]
enum Fault {
    FromTheStart(fn(&Hosts, usize)),
    /// It comes when every host has a task of the first stage.
    UnderWay(fn(&Hosts, usize)),
}

/// `FIRESTEEL_TEST_AILING_HOST` chooses another host than `usual`.
fn survives(mode: &str, usual: usize, fault: Fault, reason: ExclusionReason) {
    const ROWS: u64 = 6_000;
    const FILES: u64 = 8;
    let ailing = std::env::var("FIRESTEEL_TEST_AILING_HOST").map_or(usual, |host| host.parse().unwrap());
    let Some(hosts) = hosts(4, 1) else { return };
    let signals = hold::signals(&hosts.cluster, "signals");
    let start = hold::signals(&hosts.cluster, "start");
    let query = format!(
        "SELECT test_hold(k, 1, '{}') AS k FROM (VALUES (1)) AS one(k);
         SELECT count(*) AS groups, sum(n) AS n FROM
           (SELECT v, count(*) AS n FROM t WHERE test_hold(k, 1, '{}') >= 0 GROUP BY v);",
        start.display(),
        signals.display()
    );
    let script = hosts.cluster.script("ailing.sql", &(hosts.sparse_table(ROWS, FILES, GIB / 8) + &query));

    if let Fault::FromTheStart(strike) = fault {
        strike(&hosts, ailing);
        hold::go(&signals);
    }
    let mode = format!("--conf=firesteel.execution.mode={mode}");
    let flags = ["--num-executors=4", "-o", "csv", "--conf=firesteel.test.functions=true", &mode];
    // Copies of slow tasks would hide a host that is stuck, and small outputs would cross no cut.
    let submitted = Started::of(
        hosts
            .cluster
            .submit(flags)
            .args(["--conf=firesteel.speculation=false", "--conf=firesteel.shuffle.inlineSize=0"])
            .arg(&script),
    );
    // A query does not wait long for executors that start late, and would never meet the ailing host.
    wait_for("all executors", Duration::from_secs(60), || {
        let status = named_application(&hosts.cluster, "ailing.sql");
        let running = items(&status, "executors").filter(|executor| executor["state"] == "RUNNING").count();
        if running == 4 { Ok(()) } else { Err(status.to_string()) }
    });
    hold::go(&start);
    if let Fault::UnderWay(strike) = fault {
        hold::wait(&hosts.cluster, &signals, 4);
        strike(&hosts, ailing);
        if reason == ExclusionReason::Slow {
            // Or it might be done with its few rows before it is found.
            wait_for("an exclusion", Duration::from_secs(90), || {
                let metrics = hosts.cluster.get(&hosts.cluster.ui(), "/metrics")?;
                metrics.contains("firesteel_worker_exclusions{").then_some(()).ok_or(String::new())
            });
        }
        hold::go(&signals);
    }

    let run = submitted.finish();
    assert_eq!(run.stdout, format!("k\n1\n\ngroups,n\n{ROWS},{}\n", ROWS * FILES), "{}", run.stderr);
    let named = format!("host {} ", hosts.cluster.lab().address(ailing));
    let exclusions =
        Vec::from_iter(run.stderr.lines().filter(|line| line.contains("gets no tasks for 5 minutes")));
    let is_right = |line: &&str| line.contains(&named) && line.contains(reason.in_words());
    assert!(!exclusions.is_empty() && exclusions.iter().all(is_right), "{}", run.stderr);
    assert_operators_see(&hosts.cluster, ailing, reason);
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
fn a_host_whose_workers_port_is_closed_is_named_and_left_out() {
    survives("staged", 1, Fault::UnderWay(Hosts::close_worker_port), ExclusionReason::PortClosed);
}

#[test]
fn a_host_that_is_cut_from_the_other_workers_is_named_and_left_out() {
    survives("auto", 2, Fault::UnderWay(Hosts::cut_from_other_workers), ExclusionReason::CutOff);
}

#[test]
fn a_host_that_holds_a_pipelined_query_up_is_named_and_left_out() {
    survives("pipelined", 3, Fault::UnderWay(Hosts::starve), ExclusionReason::Slow);
}

#[test]
fn a_host_with_a_hung_mount_is_named_and_left_out() {
    survives("auto", 0, Fault::FromTheStart(Hosts::hang_table), ExclusionReason::Stuck);
}

#[test]
fn a_host_with_a_hung_mount_is_left_out_of_a_staged_query() {
    survives("staged", 2, Fault::FromTheStart(Hosts::hang_table), ExclusionReason::Stuck);
}

#[test]
fn a_host_that_lacks_a_mount_is_named_and_left_out() {
    survives("auto", 1, Fault::FromTheStart(Hosts::hide_table), ExclusionReason::FailsTasks);
}

#[test]
fn a_broadcast_crosses_the_network_once_for_each_executor() {
    const ROWS: u64 = 30_000;
    let Some(hosts) = hosts(2, 2) else { return };
    hosts.sparse_table(100, 24, GIB / 8);
    let names = hosts.cluster.dir().join("names.parquet");
    run_locally(&format!(
        "COPY (SELECT value AS v, md5(CAST(value AS VARCHAR)) AS name FROM range({ROWS})) TO '{}'",
        names.display()
    ));

    let big = hosts.cluster.dir().join("t");
    // The second join has a condition, for which each task builds its own table.
    for condition in ["t.v = n.v", "t.v = n.v AND t.k < length(n.name)"] {
        let query = format!(
            "SELECT /*+ BROADCAST(n) */ count(*) AS n, max(concat(k, name)) > '' AS has_names
             FROM parquet.`{}` t JOIN parquet.`{}` n ON {condition}",
            big.display(),
            names.display()
        );
        let before = hosts.usage();
        let flags = [
            "--dialect=spark",
            "--num-executors=2",
            "--executor-cores=2",
            "--conf=firesteel.execution.mode=staged",
        ];
        let result = hosts.cluster.csv("client", &hosts.cluster.script("join.sql", &query), &flags);
        assert_eq!(result, "n,has_names\n2400,true\n");
        let sent = hosts.usage().since(before).sent_bytes;
        assert!((ROWS * 20..ROWS * 120).contains(&sent), "{condition}: {sent} bytes");
    }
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
