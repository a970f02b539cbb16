//! The queries that were asked for, as a script.

use crate::Args;
use crate::turns::Gate;
use firesteel_tests::suite::{Suite, in_sparks_sql, parquet_view, table_names};
use std::iter::Sum;
use std::path::{Path, PathBuf};

/// One statement before the queries, so that no query pays for the start of the executors.
const WARM_UP: &str = "SELECT 1 AS warm_up;\n";

pub struct Workload {
    pub data: PathBuf,
    pub numbers: Vec<u32>,
    setup: String,
    pub texts: Vec<String>,
}

impl Workload {
    pub fn new(suite: Suite, args: &Args) -> Self {
        let data = args.data.clone().unwrap_or_else(|| suite.data(args.scale));
        let numbers: Vec<u32> =
            if args.queries.is_empty() { suite.numbers().collect() } else { args.queries.clone() };
        let all = suite.queries();
        let text = |number: &u32| match all.get((*number as usize).wrapping_sub(1)) {
            Some(text) => text.clone(),
            None => panic!("there is no q{number} in {}", suite.name),
        };
        Self {
            setup: String::from_iter(
                table_names(&data).iter().map(|name| parquet_view(name, &data.join(name))),
            ) + WARM_UP,
            texts: numbers.iter().map(text).collect(),
            data,
            numbers,
        }
    }

    /// Writes the script that takes its turns at this gate.
    pub fn script(&self, dir: &Path, gate: &Gate) -> PathBuf {
        let queries = self
            .texts
            .iter()
            .enumerate()
            .map(|(turn, text)| gate.statement(turn) + &in_sparks_sql(text) + ";\n");
        let sql = self.setup.clone() + &queries.collect::<String>() + &gate.statement(self.texts.len());
        let path = dir.join("queries.sql");
        std::fs::write(&path, sql).expect("the directory is there");
        path
    }

    /// From the figures of the script's jobs. The first is the warm-up, and views and waits have none.
    pub fn of_jobs<T>(&self, mut jobs: Vec<T>) -> Vec<T> {
        assert_eq!(jobs.len(), 1 + self.texts.len(), "one job per query");
        jobs.split_off(1)
    }

    /// From the figures of the script's statements. A text may hold several (a view made, used and dropped), which are added.
    pub fn of_statements<T: Copy + Sum>(&self, statements: &[T]) -> Vec<T> {
        let mut left = statements[self.setup.matches(';').count()..].iter();
        let mut of = |text: &String| {
            let count = text.split(';').filter(|statement| !statement.trim().is_empty()).count();
            // The first is the wait at the gate.
            left.by_ref().skip(1).take(count).copied().sum()
        };
        let figures = self.texts.iter().map(&mut of).collect();
        assert_eq!(left.len(), 1, "one figure per statement");
        figures
    }
}
