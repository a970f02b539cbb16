//! The queries of a suite through a cluster, compared one by one with one DataFusion process.

use crate::Share;
use crate::cluster::{Cluster, Run, binary};
use crate::csv;
use crate::statements::{Outcome, run_all};
use crate::suite::{self, Suite};
use std::ffi::OsStr;
use std::fmt::Write;
use std::path::Path;
use std::process::Command;
use std::sync::LazyLock;

/// The values of `firesteel.execution.mode`.
pub const MODES: [&str; 3] = ["pipelined", "staged", "auto"];

/// So that tables as small as the tests' are scanned by several tasks, and more than there are slots, but not by hundreds.
pub const SPREAD: [&str; 4] =
    ["--conf", "firesteel.scan.bytesPerPartition=32k", "--conf", "firesteel.staged.maxTasks=5"];

/// The expected rows owe nothing to the rules that make queries faster.
const AS_WRITTEN: [&str; 2] = ["--conf", "firesteel.optimizer.excludedRules=all"];

/// At the tests' usual scale, made once for all of them.
pub static SMALL_TPCH: LazyLock<Matrix> = LazyLock::new(|| Matrix::new(suite::TPCH, 0.01));
pub static SMALL_TPCDS: LazyLock<Matrix> = LazyLock::new(|| Matrix::new(suite::TPCDS, 0.01));

/// One query as it is run.
#[derive(Clone)]
struct Query {
    number: u32,
    sql: String,
    /// Whether its rows have one right order.
    ordered: bool,
}

/// A suite's queries with the results that they must have.
pub struct Matrix {
    suite: Suite,
    tables: String,
    queries: Vec<Query>,
    expected: Vec<Outcome>,
}

impl Matrix {
    /// Makes the data of `scale` where there is none and runs all queries in one process, which takes a while.
    pub fn new(suite: Suite, scale: f64) -> Self {
        let tables = suite.tables(&suite.data(scale));
        let dir = tempfile::tempdir().expect("temporary directory");
        let local = |script: &Path| {
            let mut command = Command::new(binary("firesteel-engine"));
            Run::of(
                command
                    .args(["local", "--cores", "2", "-o", "csv"])
                    .args(AS_WRITTEN)
                    .arg(script)
                    .output()
                    .expect("it runs"),
            )
        };
        let texts: Vec<String> = suite
            .numbers()
            .zip(suite.queries())
            .map(|(number, text)| suite::with_small_parameters(suite, number, &text))
            .collect();
        // How many columns a query has says its header; nothing runs for it.
        let headers: Vec<String> = texts.iter().map(|text| suite::limited(text, 0)).collect();
        let headers = run_all(dir.path(), &tables, &headers, local);
        let query = |((number, text), header): ((u32, &String), Outcome)| {
            let total = header.ok().and_then(|header| suite::in_total_order(text, header.header.len()));
            Query { number, ordered: total.is_some(), sql: total.unwrap_or_else(|| text.clone()) }
        };
        let mut queries: Vec<Query> = suite.numbers().zip(&texts).zip(headers).map(query).collect();
        let mut expected = run_all(dir.path(), &tables, &texts_of(&queries), local);
        // One that orders by an expression of a grouped column cannot be planned with further columns: it stays as it is.
        for ((query, expected), text) in queries.iter_mut().zip(&mut expected).zip(texts) {
            if query.ordered && expected.is_err() {
                *expected = run_all(dir.path(), &tables, std::slice::from_ref(&text), local).remove(0);
                (query.sql, query.ordered) = (text, false);
            }
        }
        Self { suite, tables, queries, expected }
    }

    /// The queries in Spark's spelling, where names stand in backticks.
    pub fn for_spark(&self) -> serde_json::Value {
        let query = |query: &Query| serde_json::json!({ "number": query.number, "ordered": query.ordered, "sql": query.sql.replace('"', "`") });
        self.queries.iter().map(query).collect()
    }

    pub fn share(&self, share: Share) -> Self {
        let (queries, expected) =
            (share.take(&self.queries).cloned().collect(), share.take(&self.expected).cloned().collect());
        Self { suite: self.suite, tables: self.tables.clone(), queries, expected }
    }

    /// The same queries over tables that are cached first.
    pub fn over_cached_tables(mut self) -> Self {
        let names = self.tables.lines().filter_map(|line| line.strip_prefix("CREATE EXTERNAL TABLE "));
        let cached: String =
            names.filter_map(|rest| Some(format!("CACHE TABLE {};\n", rest.split(' ').next()?))).collect();
        assert!(!cached.is_empty(), "{}", self.tables);
        self.tables += &cached;
        self
    }

    /// What every query has that one process cannot run, by its number.
    pub fn impossible(&self) -> Vec<(u32, &str)> {
        let numbers = self.queries.iter().zip(&self.expected);
        numbers
            .filter_map(|(query, outcome)| Some((query.number, outcome.as_ref().err()?.as_str())))
            .collect()
    }

    /// The queries whose right result has no rows: less is proven by them.
    pub fn without_rows(&self) -> Vec<u32> {
        let empty = |outcome: &Outcome| outcome.as_ref().is_ok_and(|table| table.rows.is_empty());
        let numbers = self.queries.iter().zip(&self.expected);
        numbers.filter(|(_, outcome)| empty(outcome)).map(|(query, _)| query.number).collect()
    }

    /// Runs all queries on the cluster with further flags of `submit` and says what is not as it must be.
    pub fn differences(&self, cluster: &Cluster, flags: &[&str]) -> Vec<(u32, String)> {
        let submit = |script: &Path| {
            let mut args = vec![OsStr::new("-q"), OsStr::new("-o"), OsStr::new("csv")];
            args.extend(flags.iter().map(OsStr::new));
            args.push(script.as_os_str());
            cluster.run(args)
        };
        let found = run_all(cluster.dir(), &self.tables, &texts_of(&self.queries), submit);
        let mut differences = Vec::new();
        for ((query, expected), found) in self.queries.iter().zip(&self.expected).zip(&found) {
            let compare = if query.ordered { csv::difference_in_order } else { csv::difference };
            let difference = match (found, expected) {
                (Ok(found), Ok(expected)) => compare(found, expected),
                (Err(found), Ok(_)) => Some(format!("failed: {found}")),
                // What one process cannot run need not run here either.
                (_, Err(_)) => None,
            };
            differences.extend(difference.map(|d| (query.number, d)));
        }
        differences
    }

    /// Panics with every difference between the cluster and one process.
    pub fn assert_equal(&self, cluster: &Cluster, flags: &[&str]) {
        let differences = self.differences(cluster, flags);
        let mut text = String::new();
        for (number, difference) in &differences {
            let _ = writeln!(text, "q{number}: {difference}");
        }
        let (name, count) = (self.suite.name, differences.len());
        assert!(
            differences.is_empty(),
            "{count} queries of {name} differ with {flags:?} (found, expected):\n{text}"
        );
    }
}

fn texts_of(queries: &[Query]) -> Vec<String> {
    queries.iter().map(|query| query.sql.clone()).collect()
}
