//! TPC-DS in Spark's SQL over tables as teams keep them, beside other engines. `pyspark/warehouse/rounds.py` takes the figures.

use crate::{Args, store};
use clap::ValueEnum;
use firesteel_tests::cluster::Cluster;
use firesteel_tests::minio::Minio;
use firesteel_tests::programs::{binary, target_dir};
use firesteel_tests::suite::{Suite, TPCDS, TPCH};
use firesteel_tests::{duckdb, matrix, pyspark};
use serde::Serialize;
use serde_json::{Value, json};
use std::process::Command;

pub const ENGINES: [&str; 5] = ["script", "notebook", "duckdb", "sail", "spark"];

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Layout {
    /// Two files for each table.
    Files,
    /// The fact tables have a directory for each day.
    Days,
    /// The same as Delta tables.
    Delta,
    /// The directories behind the slow proxy of `store`.
    StoreDays,
    /// The Delta tables behind that proxy.
    StoreDelta,
    /// TPC-H with UUIDs as keys.
    Uuids,
    /// TPC-H with digests of 64 characters as keys.
    Digests,
}

impl Layout {
    fn suite(self) -> Suite {
        if matches!(self, Self::Uuids | Self::Digests) { TPCH } else { TPCDS }
    }

    fn is_in_store(self) -> bool {
        matches!(self, Self::StoreDays | Self::StoreDelta)
    }
}

pub fn run(args: &Args) {
    // All layouts are measured, also after one with wrong answers.
    let failures = args.layouts.iter().filter(|layout| !measure(**layout, args).unwrap_or(false)).count();
    if failures > 0 {
        std::process::exit(1);
    }
}

/// Whether all answers are equal. `None` if a tool is missing, which has been said.
fn measure(layout: Layout, args: &Args) -> Option<bool> {
    let python = pyspark::installed("bin/python")?;
    duckdb::installed().map_err(|missing| eprintln!("error: {missing}")).ok()?;
    // A script would keep a notebook from the cores.
    let start = |workers| pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), workers);
    let of_script = start(args.workers + usize::from(args.kill_worker_in.is_some()))?;
    let of_notebook = start(args.workers)?;
    let minio = if layout.is_in_store() { Some(Minio::start()?) } else { None };

    let suite = layout.suite();
    let orders = json!({
        "layout": layout,
        "source": args.data.clone().unwrap_or_else(|| suite.data(args.scale)),
        "queries": queries(suite, args),
        "engines": args.sessions,
        "rounds": args.rounds.max(1),
        "executors": args.workers,
        "executor_cores": args.cores,
        "executor_memory": args.executor_memory,
        "conf": args.conf,
        "target": target_dir(),
        "submit": binary("submit"),
        "master": of_script.url,
        "kill_worker_in": args.kill_worker_in,
        "worker_pids": Vec::from_iter(of_script.workers.iter().map(|worker| worker.pid())),
        "connect": of_notebook.masters[0].ready_text("connect"),
        "spark": args.spark,
        "store_port": minio.as_ref().map(Minio::port),
        "proxy_port": minio.as_ref().map(|minio| store::start_proxy(minio.port())),
    });
    let mut command = Command::new(python);
    command.arg("-B").arg(pyspark::file("warehouse/rounds.py"));
    command.arg(of_script.script("orders.json", &orders.to_string()));
    let packages = [pyspark::file("store"), target_dir().join("duckdb")];
    command.env("PYTHONPATH", std::env::join_paths(packages).expect("paths without colons"));
    Some(command.status().expect("Python runs").success())
}

fn queries(suite: Suite, args: &Args) -> Vec<Value> {
    let is_wanted = |number: &u32| args.queries.is_empty() || args.queries.contains(number);
    let wanted = suite.numbers().zip(suite.queries()).filter(|(number, _)| is_wanted(number));
    let query = |(number, sql): (u32, String)| json!({ "number": number, "in_total_order": matrix::in_total_order(suite, number, &sql), "sql": sql });
    wanted.map(query).collect()
}
