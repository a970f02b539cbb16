//! Lake tables of any format: only their set-up differs, so one test serves all.

use crate::cluster::Started;
use std::io::{BufRead, BufReader, Write};
use std::process::{ChildStdin, ChildStdout, Command, Stdio};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Delta,
    Iceberg,
    Paimon,
}

impl Format {
    /// As in `USING`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Delta => "delta",
            Self::Iceberg => "iceberg",
            Self::Paimon => "paimon",
        }
    }

    /// The database for its tables, with the catalog of [`Self::settings`].
    pub fn database(self) -> &'static str {
        if self == Self::Delta { "spark_catalog.db" } else { "lake.db" }
    }

    /// Flags of `submit` for a catalog in this directory or URL.
    pub fn settings(self, root: &str) -> Vec<String> {
        let catalog: &[&str] = match self {
            Self::Delta => return vec![format!("--conf=spark.sql.warehouse.dir={root}")],
            Self::Iceberg => &["=org.apache.iceberg.spark.SparkCatalog", ".type=hadoop"],
            Self::Paimon => &["=org.apache.paimon.spark.SparkCatalog"],
        };
        let warehouse = format!(".warehouse={root}");
        let all = catalog.iter().copied().chain([warehouse.as_str()]);
        all.map(|setting| format!("--conf=spark.sql.catalog.lake{setting}")).collect()
    }

    /// Whether this request of S3 is the one that makes a new version visible.
    pub fn is_commit(self, request_line: &str) -> bool {
        let Some(path) = request_line.strip_prefix("PUT ").and_then(|rest| rest.split(' ').next()) else {
            return false;
        };
        match self {
            Self::Delta => path.contains("/_delta_log/") && path.ends_with(".json"),
            Self::Iceberg => path.ends_with(".metadata.json"),
            Self::Paimon => path.contains("/snapshot/snapshot-"),
        }
    }
}

/// An application that stays up and runs one statement after the other: `tests/pyspark/lake/session.py`.
pub struct Session {
    statements: ChildStdin,
    answers: BufReader<ChildStdout>,
    _submit: Started,
}

impl Session {
    /// `submit` names that script.
    pub fn start(submit: &mut Command) -> Self {
        let mut submit = Started::of(submit.stdin(Stdio::piped()));
        Self { statements: submit.stdin(), answers: BufReader::new(submit.stdout()), _submit: submit }
    }

    /// The rows of a statement that has to succeed, as `1,a;2,b`.
    #[track_caller]
    pub fn rows(&mut self, statement: &str) -> String {
        let mut answer = String::new();
        writeln!(self.statements, "{}", statement.replace('\n', " ")).expect("the session lives");
        self.answers.read_line(&mut answer).expect("text");
        assert!(answer.ends_with('\n'), "the session has failed at {statement}");
        answer.trim_end().to_owned()
    }
}
