//! `results_equal_single_process_datafusion`: all 99 TPC-DS queries, in every mode of execution, over one to three
//! executors.

use firesteel_tests::Share;
use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::{SMALL_TPCDS, SPREAD};

// Each run has other plans than the rest. Tables this small make `auto` the same as `pipelined`, and a staged plan does not depend on the
// number of executors.
fn equal(executors: usize, mode: &str, more: &[&str], share: Share) {
    let cluster = Cluster::start(executors, 1);
    let flags =
        ["--num-executors", &executors.to_string(), "--conf", &format!("firesteel.execution.mode={mode}")];
    SMALL_TPCDS.share(share).assert_equal(&cluster, &[&flags, &SPREAD[..], more].concat());
    cluster.assert_clean();
}

#[test]
fn results_equal_single_process_datafusion_on_one_executor() {
    equal(1, "auto", &[], Share::of(0, 3));
}

#[test]
fn results_equal_single_process_datafusion_on_three_executors() {
    equal(3, "pipelined", &[], Share::of(1, 3));
}

/// Operators that may use 26 MiB per executor, and so few that the many of one task cannot have what they would take. (What
/// spills is tests/tpch.rs; these tables are too small for that.)
const SHORT: [&str; 4] = ["--executor-memory", "256m", "--conf", "firesteel.executor.memoryFraction=0.1"];

#[test]
fn results_equal_single_process_datafusion_pipelined_when_memory_is_short() {
    equal(2, "pipelined", &SHORT, Share::of(2, 3));
}

#[test]
fn results_equal_single_process_datafusion_staged_when_memory_is_short() {
    equal(2, "staged", &SHORT, Share::ALL);
}

/// What one process cannot run, with a part of its error: a query that runs one day must leave the list. (DataFusion 55
/// runs them all.)
const IMPOSSIBLE: [(u32, &str); 0] = [];

#[test]
fn every_query_runs_and_has_rows_in_one_process() {
    let impossible = SMALL_TPCDS.impossible();
    let listed = |(number, error): &(u32, &str)| {
        IMPOSSIBLE.iter().any(|(listed, part)| listed == number && error.contains(part))
    };
    assert!(impossible.len() == IMPOSSIBLE.len() && impossible.iter().all(listed), "{impossible:#?}");
    // Two results without rows prove little: see `SMALL_PARAMETERS` in tests/src/suite.rs.
    assert_eq!(SMALL_TPCDS.without_rows(), [0; 0]);
}
