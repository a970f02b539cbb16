//! What `tests/duckdb/turns.py` is told, and what it answers.

use crate::Args;
use crate::turns::Gate;
use crate::workload::Workload;
use firesteel_common::MemorySize;
use firesteel_tests::duckdb;
use firesteel_tests::flow::Flow;
use serde::Deserialize;
use std::path::{Path, PathBuf};
use std::process::Command;

/// To one query.
#[derive(Deserialize)]
pub struct Answer {
    pub millis: f64,
    pub rows: Vec<Vec<String>>,
    /// Whether each column holds floating-point numbers.
    pub floats: Vec<bool>,
    /// Of a round that is profiled.
    pub flow: Option<Flow>,
}

/// Writes the file with its orders. As that is named on its command line, its clock is found under `dir`.
pub fn orders(dir: &Path, gate: &Gate, workload: &Workload, args: &Args) -> PathBuf {
    let memory: MemorySize = args.executor_memory.parse().expect("--executor-memory is a size");
    let orders = serde_json::json!({
        "gate": gate.url,
        "data": workload.data,
        "queries": workload.texts,
        "threads": args.all_cores(),
        "memory_mib": memory.mib() * args.workers as u64,
    });
    let path = dir.join("orders.json");
    std::fs::write(&path, orders.to_string()).expect("the directory is there");
    path
}

pub fn command(orders: &Path, is_profiled: bool) -> Command {
    let mut command = duckdb::python("turns.py");
    command.arg(orders).args(is_profiled.then_some("--profile"));
    command
}
