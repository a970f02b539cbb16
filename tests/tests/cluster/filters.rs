//! Run-time filters: rows that a join cannot want do not travel, and nothing hangs for a filter.

use firesteel_tests::cluster::{Cluster, Started};
use firesteel_tests::hold;
use firesteel_tests::procs;
use firesteel_tests::suite::TPCH;
use rustix::process::Signal;

const PIPELINED: [&str; 4] =
    ["--conf", "firesteel.execution.mode=pipelined", "--conf", "firesteel.scan.bytesPerPartition=200k"];
const STAGED: [&str; 4] =
    ["--conf", "firesteel.execution.mode=staged", "--conf", "firesteel.scan.bytesPerPartition=200k"];
/// Few orders, whose lines would all be shuffled to find theirs. `{}` is a condition on orders.
const JOIN: &str =
    "SELECT o_orderkey, sum(l_quantity) AS q FROM orders JOIN lineitem ON o_orderkey = l_orderkey
    WHERE o_totalprice > 400000 AND {} GROUP BY o_orderkey ORDER BY q DESC, o_orderkey;";

fn join(condition: &str) -> String {
    // So small a table would be broadcast, and its scan be in the same stage as the join.
    let shuffle = "SET datafusion.optimizer.hash_join_single_partition_threshold = 0;
        SET datafusion.optimizer.hash_join_single_partition_threshold_rows = 0;";
    format!("{shuffle}{}\n", JOIN.replace("{}", condition))
}

fn submit(cluster: &Cluster, sql: &str, with: &[&str]) -> Started {
    let script = cluster.script("query.sql", &format!("{}{sql}", TPCH.views(&TPCH.data(0.01))));
    let flags = ["--deploy-mode", "cluster", "-o", "csv", "--conf", "firesteel.test.functions=true"];
    Started::of(cluster.submit(flags.iter().chain(with)).arg(&script))
}

fn finish(cluster: &Cluster, child: Started) -> String {
    let run = child.finish();
    assert_eq!(run.code, 0, "{}\n{}", run.stderr, cluster.logs());
    run.stdout
}

/// What a query gives that is planned for both executors. One that is late is not waited for very long, and a plan for a single
/// one sends nothing. So a table is cached first, in stages whatever the mode, whose tasks stand still until each executor has one.
fn on_both(cluster: &Cluster, sql: &str, with: &[&str]) -> String {
    let signals = tempfile::tempdir_in(cluster.dir()).unwrap();
    // Text, which is cut into tasks wherever that may be; the rows of a small Parquet file are all in one.
    let ones = cluster.script("ones.csv", &format!("1,{}\n", "x".repeat(1021)).repeat(2048));
    let first = format!(
        "CREATE TEMPORARY VIEW ones (k BIGINT, padding STRING) USING csv OPTIONS (path '{}');
         CACHE TABLE counted AS SELECT count(*) AS n FROM ones WHERE test_hold(k, 1, '{}') > 0;\n",
        ones.display(),
        signals.path().display()
    );
    let child = submit(cluster, &format!("{first}{sql}"), with);
    hold::wait(cluster, signals.path(), 2);
    hold::go(signals.path());
    finish(cluster, child)
}

/// The numbers after `label` in a plan with measurements.
fn measured(plan: &str, label: &str) -> Vec<f64> {
    let number = |rest: &str| {
        let digits: String = rest.chars().take_while(|c| c.is_ascii_digit() || *c == '.').collect();
        digits.parse().ok()
    };
    plan.split(label).skip(1).filter_map(number).collect()
}

#[test]
fn rows_that_cannot_match_are_dropped_by_the_scan() {
    let cluster = Cluster::start(2, 1);
    let query = join("o_orderkey > 0");
    let analyzed = query.replace("SELECT o_orderkey", "EXPLAIN ANALYZE SELECT o_orderkey");
    for with in [PIPELINED, STAGED] {
        let mode = with[1];
        let without = [&with[..], &["--conf", "firesteel.runtimeFilters=false"]].concat();
        let rows = on_both(&cluster, &query, &with);
        assert_eq!(rows, on_both(&cluster, &query, &without), "{mode}");
        assert!(rows.lines().count() > 10, "{mode}: {rows}");

        let plan = on_both(&cluster, &analyzed, &with);
        assert!(plan.contains("CollectKeysExec") && plan.contains("FilterRowsExec"), "{mode}: {plan}");
        // Of 60,175 lines nearly all, in thousands: by the reader, and without it above the scan.
        let dropped = |plan: &str, label| {
            let lines = plan.lines().filter(|line| line.contains(label) && !line.contains("DataSourceExec"));
            lines
                .flat_map(|line| measured(line, label))
                .any(|rows| rows > 50.0 && plan.contains(&format!("{label}{rows:.2} K")))
        };
        assert!(
            dropped(&plan, "pushdown_rows_pruned=") && !dropped(&plan, "rows_dropped="),
            "{mode}: {plan}"
        );
        assert!(plan.contains("SelectiveScanExec: filter=") && plan.contains("KeysInScan"), "{mode}: {plan}");
        let late = format!("SET firesteel.optimizer.excludedRules = 'KeysInScan'; {analyzed}");
        let plan = on_both(&cluster, &late, &with);
        assert!(dropped(&plan, "rows_dropped=") && !plan.contains("KeysInScan"), "{mode}: {plan}");
        let plan = on_both(&cluster, &analyzed, &without);
        assert!(!plan.contains("FilterRowsExec"), "{mode}: {plan}");
    }
    cluster.assert_clean();
}

/// Nothing but the filter of the join above drops orders.
#[test]
fn keys_pass_on_through_a_join_whose_build_side_is_filtered() {
    let cluster = Cluster::start(2, 1);
    let query = join("true").replace(
        "o_totalprice > 400000",
        "o_orderkey IN (SELECT l_orderkey FROM lineitem WHERE l_extendedprice > 90000)",
    );
    let explained = query.replace("SELECT o_orderkey", "EXPLAIN SELECT o_orderkey");
    for with in [PIPELINED, STAGED] {
        let without = [&with[..], &["--conf", "firesteel.runtimeFilters=false"]].concat();
        let rows = on_both(&cluster, &query, &without);
        assert!(rows.lines().count() > 10, "{rows}");
        let both = on_both(&cluster, &format!("{query}{explained}"), &with);
        let plan = both.strip_prefix(&rows).unwrap_or_else(|| panic!("{}: {both}\nwithout: {rows}", with[1]));
        for key in ["on [o_orderkey", "on [l_orderkey"] {
            let is_filtered = |line: &str| line.contains("FilterRowsExec") && line.contains(key);
            assert!(plan.lines().any(is_filtered), "{}: {plan}", with[1]);
        }
    }
    cluster.assert_clean();
}

/// What a join with nothing could have taken is not even read.
#[test]
fn a_scan_that_nobody_can_want_reads_nothing() {
    let cluster = Cluster::start(2, 1);
    let query = join("o_orderkey < 0");
    let analyzed = query.replace("SELECT o_orderkey", "EXPLAIN ANALYZE SELECT o_orderkey");
    for with in [PIPELINED, STAGED] {
        assert_eq!(on_both(&cluster, &query, &with), "o_orderkey,q\n", "{}", with[1]);
        let plan = on_both(&cluster, &analyzed, &with);
        let scans: Vec<&str> = plan.lines().filter(|line| line.contains("lineitem")).collect();
        assert!(!scans.is_empty(), "{plan}");
        for scan in scans {
            assert_eq!(measured(scan, "output_rows=").iter().sum::<f64>(), 0.0, "{scan}");
        }
    }
    cluster.assert_clean();
}

/// One task of the query with `condition` stands still; then its executor dies.
fn survives(mode: &[&str], condition: &str) {
    let cluster = Cluster::start(2, 1);
    let expected = finish(&cluster, submit(&cluster, &join("o_orderkey > 0"), mode));
    let signals = hold::signals(&cluster, "signals");
    let condition = condition.replace("{}", &signals.display().to_string());
    let child = submit(&cluster, &join(&condition), mode);
    let held = hold::wait(&cluster, &signals, 1);
    procs::kill(cluster.executor(*held.first().unwrap()).pid, Signal::KILL);
    hold::go(&signals);
    assert_eq!(finish(&cluster, child), expected);
    cluster.assert_clean();
}

/// The build side stands still while the scans wait for its keys.
#[test]
fn scans_that_wait_for_keys_survive_the_death_of_who_collects_them() {
    for mode in [PIPELINED, STAGED] {
        survives(&mode, "test_hold(o_orderkey, 4421, '{}') > 0");
    }
}

/// The keys are there; another executor has to be told them.
#[test]
fn a_scan_that_is_filtered_survives_the_death_of_its_executor() {
    survives(&STAGED, "test_hold(l_orderkey, 4421, '{}') > 0");
}
