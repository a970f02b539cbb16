//! DuckDB in a Python process of its own.

use super::engine::{Engine, Question};
use super::reduce::PLACE;
use crate::csv::Table;
use crate::duckdb;
use crate::statements::Outcome;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Stdio};

pub struct DuckDb {
    child: Child,
    answers: BufReader<ChildStdout>,
}

impl DuckDb {
    /// `None`, and a word about it, where it is not installed.
    pub fn start() -> Option<Self> {
        if !duckdb::is_there_for_tests() {
            return None;
        }
        let mut child = duckdb::python("answers.py")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("python3 runs");
        let answers = BufReader::new(child.stdout.take().expect("a pipe"));
        Some(Self { child, answers })
    }

    fn ask(&mut self, tables: &[String], queries: &[String]) -> Vec<Value> {
        let question = json!({ "tables": tables, "queries": queries });
        let questions = self.child.stdin.as_mut().expect("a pipe");
        writeln!(questions, "{question}").expect("DuckDB's process takes questions");
        let mut line = String::new();
        self.answers.read_line(&mut line).expect("DuckDB's process answers");
        match serde_json::from_str(&line) {
            Ok(Value::Array(answers)) => answers,
            other => panic!("DuckDB's process has not answered {question}: {other:?}"),
        }
    }
}

impl Engine for DuckDb {
    fn name(&self) -> String {
        "DuckDB".to_owned()
    }

    fn command(&self) -> String {
        "duckdb".to_owned()
    }

    fn answer(&mut self, questions: &[Question<'_>]) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        for same in questions.chunk_by(|a, b| std::ptr::eq(a.world, b.world)) {
            let tables = same[0].world.duckdb();
            let queries: Vec<String> =
                same.iter().map(|question| question.statement.text(PLACE).duckdb).collect();
            let answers = self.ask(&tables, &queries);
            outcomes.extend(answers.iter().zip(same).map(|(answer, question)| outcome(answer, question)));
        }
        outcomes
    }
}

fn outcome(answer: &Value, question: &Question<'_>) -> Outcome {
    if let Some(error) = answer["error"].as_str() {
        return Err(error.to_owned());
    }
    let cell = |cell: &Value| cell.as_str().unwrap_or_default().to_owned();
    let row = |row: &Value| row.as_array().into_iter().flatten().map(cell).collect();
    let header = (0..question.statement.columns.len()).map(|i| format!("c{i}")).collect();
    Ok(Table { header, rows: answer["rows"].as_array().into_iter().flatten().map(row).collect() })
}

impl Drop for DuckDb {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
