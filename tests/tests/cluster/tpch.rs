//! `results_equal_single_process_datafusion`: all 22 TPC-H queries, in client and in cluster mode, in every mode of
//! execution, over one to three executors, also with so little memory that operators spill.

use firesteel_tests::Share;
use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::{Matrix, SMALL, SPREAD};
use firesteel_tests::status::{named_application, spilled_bytes};
use firesteel_tests::suite::TPCH;

/// Tables this small make `auto` the same as `pipelined`; it runs where memory is short.
const MODES: [&str; 2] = ["pipelined", "staged"];

fn equal(deploy_mode: &str, executors: &str, cores: u32, more: &[&str], quarter: usize) {
    let matrix = Matrix::new(TPCH, SMALL, Share::of(quarter, 4));
    let cluster = Cluster::start(3, cores);
    for mode in MODES {
        let mode = format!("firesteel.execution.mode={mode}");
        let flags = ["--deploy-mode", deploy_mode, "--num-executors", executors, "--conf", &mode];
        matrix.assert_equal(&cluster, &[&flags, &SPREAD[..], more].concat());
    }
    cluster.assert_clean();
}

#[test]
fn results_equal_single_process_datafusion_in_client_mode() {
    equal("client", "2", 2, &[], 0);
}

#[test]
fn results_equal_single_process_datafusion_on_one_executor() {
    equal("cluster", "1", 1, &[], 1);
}

#[test]
fn results_equal_single_process_datafusion_on_two_executors_without_inline_outputs() {
    equal("cluster", "2", 1, &["--conf", "firesteel.shuffle.inlineSize=0"], 2);
}

#[test]
fn results_equal_single_process_datafusion_on_three_executors() {
    equal("cluster", "3", 2, &[], 3);
}

#[test]
fn results_equal_single_process_datafusion_over_cached_tables() {
    let cluster = Cluster::start(2, 1);
    for (half, mode) in MODES.into_iter().enumerate() {
        let matrix = Matrix::new(TPCH, SMALL, Share::of(half, 2)).over_cached_tables();
        let mode = format!("firesteel.execution.mode={mode}");
        matrix.assert_equal(&cluster, &[&["--conf", &mode], &SPREAD[..]].concat());
    }
}

/// The distributed planner returns wrong rows for q11 and q15 when it plans with one partition: the engine must not let
/// that happen, whatever it is asked for. (One-core executors, above, are what would make it plan so.)
#[test]
fn one_partition_is_refused() {
    let cluster = Cluster::start(1, 1);
    let script = cluster.script("one.sql", "SET datafusion.execution.target_partitions = 1; SELECT 1");
    let run = cluster.run([script.as_os_str()]);
    assert_eq!(run.code, 1, "{}", run.stderr);
    assert!(run.stderr.contains("at least 2 partitions"), "{}", run.stderr);
}

/// A larger scale, and operators that may use 5 MiB per executor. What cannot spill runs again in a way that can.
#[test]
fn results_equal_single_process_datafusion_when_memory_is_short() {
    let cluster = Cluster::start_with(2, 1, "2g");
    for (half, mode) in ["auto", "staged"].into_iter().enumerate() {
        let setting = format!("firesteel.execution.mode={mode}");
        let memory = ["--executor-memory", "256m", "--conf", "firesteel.executor.memoryFraction=0.02"];
        let spread = ["--conf", "firesteel.staged.maxShuffleTasks=2", "--conf", &setting];
        Matrix::new(TPCH, 0.1, Share::of(2 * half, 4))
            .assert_equal(&cluster, &[&memory[..], &spread[..]].concat());
        // Whether one of the 22 has to spill hangs by a hair; this one, whose groups are some 40 MiB, must.
        let groups = "SELECT count(*) AS n, sum(n) AS m FROM (SELECT l_comment, count(*) AS n FROM lineitem GROUP BY l_comment);\n";
        let script = cluster.script("groups.sql", &format!("{}{groups}", TPCH.views(&TPCH.data(0.1))));
        let plenty = cluster.csv("cluster", &script, &[]);
        assert_eq!(cluster.csv("cluster", &script, &[&memory[..], &spread[..]].concat()), plenty);
        // `auto` runs it pipelined, as groups can spill; how much they do is told of staged queries alone.
        if mode == "staged" {
            let status = named_application(&cluster, "groups.sql");
            assert!(spilled_bytes(&status) > 0, "nothing had to spill: {status:#}");
        }
    }
}
