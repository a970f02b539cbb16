//! The queries of a suite through a cluster, compared one by one with one DataFusion process.

use crate::Share;
use crate::cluster::{Cluster, Run, binary};
use crate::csv::{self, Table};
use crate::statements::run_all;
use crate::suite::{self, Suite};
use std::ffi::OsStr;
use std::fmt::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The values of `firesteel.execution.mode`.
pub const MODES: [&str; 3] = ["pipelined", "staged", "auto"];

/// So that tables as small as the tests' are scanned by several tasks, and more than there are slots, but not by hundreds.
pub const SPREAD: [&str; 4] =
    ["--conf", "firesteel.scan.bytesPerPartition=32k", "--conf", "firesteel.staged.maxTasks=5"];

/// The expected rows owe nothing to the rules that make queries faster.
const AS_WRITTEN: [&str; 2] = ["--conf", "firesteel.optimizer.excludedRules=all"];

/// The scale at which [`suite::with_small_parameters`] gives every query rows.
pub const SMALL: f64 = 0.01;

/// How many columns each query has. Asking the engine would plan each query once more.
const TPCH_COLUMNS: [usize; 22] = [10, 8, 4, 2, 2, 1, 4, 2, 3, 8, 2, 3, 2, 1, 5, 4, 1, 6, 1, 2, 2, 3];
const TPCDS_COLUMNS: [usize; 99] = [
    1, 8, 4, 4, 5, 2, 5, 2, 5, 14, 4, 7, 4, 6, 2, 3, 15, 11, 5, 7, 4, 5, 3, 4, 7, 5, 7, 18, 7, 13, 6, 1, 2,
    6, 18, 5, 3, 1, 10, 4, 1, 4, 9, 3, 3, 7, 10, 1, 5, 15, 6, 4, 3, 3, 3, 2, 9, 8, 10, 2, 3, 8, 3, 21, 6, 44,
    10, 8, 8, 5, 5, 6, 6, 3, 10, 7, 5, 10, 6, 5, 16, 3, 8, 2, 4, 5, 1, 8, 8, 1, 4, 1, 2, 3, 3, 1, 3, 7, 8,
];

/// These order by an expression of a grouped column, and DataFusion cannot plan them with further sort keys.
const TPCDS_WITHOUT_TOTAL_ORDER: [u32; 1] = [85];

/// One query as it is run.
pub struct Query {
    pub number: u32,
    pub sql: String,
    /// Whether its rows have one right order.
    pub ordered: bool,
    columns: usize,
}

impl Query {
    /// A share of the queries of TPC-H or TPC-DS.
    pub fn of(suite: Suite, share: Share) -> Vec<Self> {
        let texts = suite.numbers().zip(suite.queries());
        share.take(texts.map(|(number, text)| Self::new(suite, number, &text)))
    }

    fn new(suite: Suite, number: u32, text: &str) -> Self {
        let columns = column_count(suite, number);
        let text = suite::with_small_parameters(suite, number, text);
        let in_total_order = in_total_order(suite, number, &text);

        Self { number, ordered: in_total_order.is_some(), sql: in_total_order.unwrap_or(text), columns }
    }
}

fn column_count(suite: Suite, number: u32) -> usize {
    let counts: &[usize] = if suite == suite::TPCDS { &TPCDS_COLUMNS } else { &TPCH_COLUMNS };
    counts[number as usize - 1]
}

/// See [`suite::in_total_order`].
pub fn in_total_order(suite: Suite, number: u32, text: &str) -> Option<String> {
    let keeps_its_order = suite == suite::TPCDS && TPCDS_WITHOUT_TOTAL_ORDER.contains(&number);
    suite::in_total_order(text, column_count(suite, number)).filter(|_| !keeps_its_order)
}

/// With two digits, so that `--case q07` chooses one query.
impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "q{:02}", self.number)
    }
}

/// Queries with the results that they must have.
pub struct Matrix {
    suite: Suite,
    data: PathBuf,
    tables: String,
    queries: Vec<Query>,
    expected: Vec<Table>,
}

impl Matrix {
    /// Makes the data of `scale` where there is none, and runs the share in one process. Each test computes
    /// only the results that it compares, so tests need no common cache.
    pub fn new(suite: Suite, scale: f64, share: Share) -> Self {
        let data = suite.data(scale);
        // At this scale some queries of TPC-DS divide by zero, in Spark too.
        let tables =
            format!("{}SET spark.sql.ansi.enabled = {};\n", suite.views(&data), suite != suite::TPCDS);
        let queries = Query::of(suite, share);

        let dir = tempfile::tempdir().expect("temporary directory");
        let outcomes = run_all(dir.path(), &tables, &texts_of(&queries), "", |script| {
            let mut command = Command::new(binary("firesteel-engine"));
            command.args(["local", "--cores", "2", "-o", "csv"]).args(AS_WRITTEN).arg(script);
            Run::of(command.output().expect("it runs"))
        });

        let mut expected = Vec::new();
        for (query, outcome) in queries.iter().zip(outcomes) {
            let table = outcome.unwrap_or_else(|error| panic!("{query} fails in one process: {error}"));
            assert_eq!(table.header.len(), query.columns, "the columns of {query}");
            assert!(!table.rows.is_empty(), "{query} has no rows, and so proves little");
            expected.push(table);
        }
        Self { suite, data, tables, queries, expected }
    }

    /// The same queries over tables that are cached first.
    pub fn over_cached_tables(mut self) -> Self {
        let cached = String::from_iter(
            suite::table_names(&self.data).iter().map(|name| format!("CACHE TABLE {name};\n")),
        );
        assert!(!cached.is_empty(), "{}", self.tables);
        self.tables += &cached;
        self
    }

    /// Runs all queries on the cluster with further flags of `submit` and says what is not as it must be.
    pub fn differences(&self, cluster: &Cluster, flags: &[&str]) -> Vec<(u32, String)> {
        let submit = |script: &Path| {
            let mut args = vec![OsStr::new("-q"), OsStr::new("-o"), OsStr::new("csv")];
            args.extend(flags.iter().map(OsStr::new));
            args.push(script.as_os_str());
            cluster.run(args)
        };
        let found = run_all(cluster.dir(), &self.tables, &texts_of(&self.queries), "", submit);
        let mut differences = Vec::new();
        for ((query, expected), found) in self.queries.iter().zip(&self.expected).zip(&found) {
            let compare = if query.ordered { csv::difference_in_order } else { csv::difference };
            let difference = match found {
                Ok(found) => compare(found, expected),
                Err(found) => Some(format!("failed: {found}")),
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
            let _ = writeln!(text, "q{number:02}: {difference}");
        }
        let (name, count) = (self.suite.name, differences.len());
        assert!(
            differences.is_empty(),
            "{count} queries of {name} differ with {flags:?} (found, expected):\n{text}"
        );
    }
}

fn texts_of(queries: &[Query]) -> Vec<String> {
    queries.iter().map(|query| suite::in_sparks_sql(&query.sql)).collect()
}
