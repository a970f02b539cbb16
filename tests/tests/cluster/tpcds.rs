//! The 99 TPC-DS queries, in every mode of execution, over one to three executors.
//!
//! Half of them run against Spark's recorded answers, and the next seed takes the other half. An eighth also runs against one
//! process. A long run has all of them everywhere.

use crate::pyspark::assert_sparks_answers;
use firesteel_tests::Share;
use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::{Matrix, SMALL, SPREAD};
use firesteel_tests::suite::TPCDS;

/// Operators that may use 26 MiB per executor, and so few that the many of one task cannot have what they would take. (What
/// spills is tests/tpch.rs; these tables are too small for that.)
const SHORT: [&str; 4] = ["--executor-memory", "256m", "--conf", "firesteel.executor.memoryFraction=0.1"];

fn assert_equals_one_process(executors: usize, flags: &[&str], share: Share) {
    let matrix = Matrix::new(TPCDS, SMALL, share);
    let cluster = Cluster::start(executors, 1);
    matrix.assert_equal(&cluster, &[flags, &SPREAD].concat());
    cluster.assert_clean();
}

macro_rules! configuration {
    ($name:ident, quarter $quarter:literal, executors $executors:literal, $mode:literal, $more:expr) => {
        mod $name {
            use super::*;

            fn flags() -> Vec<&'static str> {
                let mode = concat!("--conf=firesteel.execution.mode=", $mode);
                [&[concat!("--num-executors=", $executors), mode][..], $more].concat()
            }

            #[test]
            fn results_equal_sparks() {
                assert_sparks_answers(TPCDS, $executors, &flags(), Share::of(2 * $quarter, 8));
            }

            /// With other queries than the test above.
            #[test]
            fn results_equal_single_process_datafusion() {
                assert_equals_one_process($executors, &flags(), Share::of(2 * $quarter + 1, 32));
            }
        }
    };
}

// Each has other plans than the rest. Tables this small make `auto` the same as `pipelined`, and a staged plan
// does not depend on the number of executors.
configuration!(on_one_executor, quarter 0, executors 1, "auto", &[]);
configuration!(on_three_executors, quarter 1, executors 3, "pipelined", &[]);
configuration!(pipelined_when_memory_is_short, quarter 2, executors 2, "pipelined", &SHORT);
configuration!(staged_when_memory_is_short, quarter 3, executors 2, "staged", &SHORT);
