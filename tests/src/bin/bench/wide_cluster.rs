//! What a shuffle costs beside its bytes: a grouping of very few rows in very large files, on separate hosts.

use crate::clocks::children_millis;
use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::hosts::Hosts;
use firesteel_tests::procs;
use std::time::{Duration, Instant};

const HOSTS: usize = 10;
const CORES: u32 = 4;
const FILE_BYTES: u64 = 1 << 30;
const ROWS_PER_FILE: u64 = 100;
const QUERY: &str =
    "SELECT count(*) AS groups, sum(n) AS n FROM (SELECT k, count(*) AS n FROM t GROUP BY k);";

pub fn run() {
    println!(
        "== wide-cluster: 30 groups over sparse files, {HOSTS} hosts with an executor of {CORES} cores each"
    );
    for terabytes in [1, 10] {
        match Hosts::start(HOSTS, CORES) {
            Ok(hosts) => measure(&hosts, terabytes),
            Err(why) => return println!("  not measured: it needs root and `ip` ({why})"),
        }
    }
}

fn measure(hosts: &Hosts, terabytes: u64) {
    let cluster = &hosts.cluster;
    let files = terabytes << 10;
    let script = cluster.script("wide.sql", &(hosts.sparse_table(ROWS_PER_FILE, files, FILE_BYTES) + QUERY));
    let executors = [format!("--num-executors={HOSTS}"), format!("--executor-cores={CORES}")];

    let before = hosts.usage();
    let cpu_before = cpu_seconds(cluster);
    let began = Instant::now();
    let mut submitted =
        Started::of(cluster.submit(["--deploy-mode=cluster", "-q", "-o", "csv"]).args(executors).arg(script));
    let mut driver_kib = 0;
    while submitted.ended().is_none() {
        let drivers = cluster.engines("driver").into_iter();
        driver_kib = drivers.filter_map(|driver| procs::resident_kib(driver.pid)).fold(driver_kib, u64::max);
        std::thread::sleep(Duration::from_millis(200));
    }
    let wall = began.elapsed().as_secs_f64();
    let run = submitted.finish();
    assert_eq!(run.stdout, format!("groups,n\n30,{}\n", files * ROWS_PER_FILE), "{}", run.stderr);

    cluster.assert_clean();
    let after = hosts.usage();
    println!(
        "  {terabytes:>2} TiB: {:.1} s of CPU time, {wall:.1} s of wall time, {} connections, {} fetches, {} MiB sent, driver {} MiB",
        cpu_seconds(cluster) - cpu_before,
        after.connections - before.connections,
        after.fetches - before.fetches,
        (after.sent_bytes - before.sent_bytes) >> 20,
        driver_kib >> 10
    );
}

/// Of the daemons, and of the drivers and executors that have ended.
fn cpu_seconds(cluster: &Cluster) -> f64 {
    let daemons = cluster.workers.iter().chain(&cluster.masters).map(|daemon| daemon.pid());
    daemons.map(|pid| procs::cpu_seconds(pid).unwrap_or(0.0) + children_millis(pid) / 1e3).sum()
}
