//! One who runs the queries: a cluster in one mode, one DataFusion process, or DuckDB.

use crate::times::Times;
use crate::turns::{self, Finished, Gate};
use crate::workload::Workload;
use crate::{Args, duckdb, status};
use firesteel_proto::v1::JobProgress;
use firesteel_tests::cluster::{Cluster, binary};
use firesteel_tests::csv::{self, Table};
use firesteel_tests::flow::{self, Flow};
use std::path::PathBuf;
use std::process::Command;
use std::thread::JoinHandle;
use tempfile::TempDir;

pub enum Place<'a> {
    /// With the mode.
    Cluster(Box<Cluster>, &'a str),
    Process(TempDir),
    DuckDb(TempDir),
}

pub struct Side<'a> {
    pub name: &'a str,
    place: Place<'a>,
    pub gate: Gate,
    script: PathBuf,
    /// Watches a cluster's first round, which is not timed.
    watcher: Option<JoinHandle<Vec<Flow>>>,
    pub wall: Times,
    pub processor: Times,
    /// By query. The single process tells none.
    pub flows: Vec<Flow>,
    results: Vec<Table>,
    /// By query, the columns in which DuckDB has floating-point numbers.
    floats: Vec<Vec<bool>>,
}

impl<'a> Side<'a> {
    pub fn new(name: &'a str, place: Place<'a>, workload: &Workload, args: &Args) -> Self {
        let (dir, watcher) = match &place {
            Place::Cluster(cluster, _) => (cluster.dir(), Some(flow::of_first_application(cluster))),
            Place::Process(dir) | Place::DuckDb(dir) => (dir.path(), None),
        };
        let gate = Gate::open(dir);
        let script = match &place {
            Place::DuckDb(_) => duckdb::orders(dir, &gate, workload, args),
            _ => workload.script(dir, &gate),
        };
        let (wall, processor, flows, results, floats) = Default::default();
        Self { name, place, gate, script, watcher, wall, processor, flows, results, floats }
    }

    pub fn command(&self, args: &Args, round: usize) -> Command {
        let mut command = match &self.place {
            Place::Cluster(cluster, mode) => submit(cluster, args, mode),
            Place::Process(_) => {
                let mut command = Command::new(binary("firesteel-engine"));
                command.args(["local", "--timings", "--conf", turns::PATIENCE]);
                command.args(["--cores", &args.all_cores().to_string()]);
                command
            }
            Place::DuckDb(_) => return duckdb::command(&self.script, round == 0),
        };
        command.args(["-o", "csv"]).arg(&self.script);
        command
    }

    pub fn note(&mut self, round: usize, workload: &Workload, Finished { run, processor_millis }: Finished) {
        self.processor.note(round, processor_millis);
        let millis = match &self.place {
            Place::Cluster(cluster, _) => workload.of_jobs(job_millis(cluster)),
            Place::Process(_) => {
                let timings = run.stderr.lines().last().unwrap_or_default();
                workload.of_statements(&serde_json::from_str::<Vec<f64>>(timings).expect("timings"))
            }
            Place::DuckDb(_) => return self.note_answers(round, &run.stdout),
        };
        self.wall.note(round, millis);
        self.results = csv::results(&run.stdout, "").into_iter().skip(1).map(csv::parse).collect();
        if let Some(watcher) = self.watcher.take() {
            self.flows = workload.of_jobs(watcher.join().expect("the application is watched"));
        }
    }

    fn note_answers(&mut self, round: usize, printed: &str) {
        let answers: Vec<duckdb::Answer> = serde_json::from_str(printed).expect("DuckDB's answers");
        self.wall.note(round, answers.iter().map(|answer| answer.millis).collect());
        self.flows.extend(answers.iter().filter_map(|answer| answer.flow));
        let result =
            |answer: duckdb::Answer| (Table { header: Vec::new(), rows: answer.rows }, answer.floats);
        (self.results, self.floats) = answers.into_iter().map(result).unzip();
    }

    /// How the result of a query differs from the reference's.
    pub fn difference(&self, reference: &Self, query: usize) -> Option<String> {
        match (self.results.get(query), reference.results.get(query), reference.floats.get(query)) {
            (Some(ours), Some(theirs), Some(floats)) => csv::difference_from_duckdb(ours, theirs, floats),
            (Some(ours), Some(theirs), None) => csv::difference(ours, theirs),
            _ => Some("no result".to_owned()),
        }
    }
}

/// `submit` with what the command line says, without its script.
pub fn submit(cluster: &Cluster, args: &Args, mode: &str) -> Command {
    let mut command = cluster.submit(["--deploy-mode", &args.deploy_mode, "-q", "--conf", turns::PATIENCE]);
    command.args(["--num-executors", &args.workers.to_string()]);
    command.args(["--executor-cores", &args.cores.to_string(), "--executor-memory", &args.executor_memory]);
    command.args(["--conf", &format!("firesteel.execution.mode={mode}")]);
    for conf in &args.conf {
        command.args(["--conf", conf]);
    }
    command
}

/// How long each job of the newest application took.
pub fn job_millis(cluster: &Cluster) -> Vec<f64> {
    let millis = |job: &JobProgress| job.ended_ms.saturating_sub(job.started_ms) as f64;
    status::newest(&cluster.url).progress.unwrap_or_default().jobs.iter().map(millis).collect()
}
