//! Workers on separate hosts: what shuffles and broadcasts cost.

use firesteel_tests::hosts::{Hosts, write_parquet};
use firesteel_tests::not_tested;

const GIB: u64 = 1 << 30;

pub fn hosts(count: usize, cores: u32) -> Option<Hosts> {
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

#[test]
fn a_broadcast_crosses_the_network_once_for_each_executor() {
    const ROWS: u64 = 30_000;
    let Some(hosts) = hosts(2, 2) else { return };
    hosts.sparse_table(100, 24, GIB / 8);
    let names = hosts.cluster.dir().join("names.parquet");
    write_parquet(&format!("SELECT id AS v, md5(string(id)) AS name FROM range({ROWS})"), &names);

    let big = hosts.cluster.dir().join("t");
    // For the second join each task builds its own table, and the third is a range join.
    for condition in ["t.v = n.v", "t.v = n.v AND t.k < length(n.name)", "t.v >= n.v AND t.v < n.v + 1"] {
        let query = format!(
            "SELECT /*+ BROADCAST(n) */ count(*) AS n, max(concat(k, name)) > '' AS has_names
             FROM parquet.`{}` t JOIN parquet.`{}` n ON {condition}",
            big.display(),
            names.display()
        );
        let before = hosts.usage();
        let flags = ["--num-executors=2", "--executor-cores=2", "--conf=firesteel.execution.mode=staged"];
        let result = hosts.cluster.csv("client", &hosts.cluster.script("join.sql", &query), &flags);
        assert_eq!(result, "n,has_names\n2400,true\n");
        let sent = hosts.usage().since(before).sent_bytes;
        assert!((ROWS * 20..ROWS * 120).contains(&sent), "{condition}: {sent} bytes");
    }
}
