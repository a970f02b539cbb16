//! Jobs larger than memory (`pyspark/heavy`). Spark and DuckDB get the cores and the memory of all executors, in one process.

use crate::{Args, median, status};
use firesteel_common::MemorySize;
use firesteel_tests::cluster::{Cluster, binary};
use firesteel_tests::programs::target_dir;
use firesteel_tests::{procs, pyspark};
use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const EVENTS: f64 = 16e6;
const LOOK: Duration = Duration::from_millis(50);

/// A peer is stopped at so many times our CPU time, because Spark needs days for some frames. The ratio is then an upper bound.
const PEER_FACTOR_MAX: f64 = 8.0;
const PEER_EXIT_TIMEOUT: Duration = Duration::from_secs(30);
const DELTA_FLAGS: &str = "--conf spark.sql.extensions=io.delta.sql.DeltaSparkSessionExtension \
    --conf spark.sql.catalog.spark_catalog=org.apache.spark.sql.delta.catalog.DeltaCatalog";

struct Figures {
    cpu: f64,
    wall: f64,
    /// The CPU time of all processes over that of the busiest: no cluster makes the job faster by more.
    spread: f64,
    /// Of the largest process.
    peak_mib: u64,
    failure: Option<String>,
    was_stopped: bool,
}

/// Runs a command, and watches all processes under `dir`.
fn measure(command: &mut Command, dir: &Path, cpu_max: f64) -> Figures {
    let clocks = || {
        procs::under(dir)
            .into_iter()
            .filter_map(|process| Some((process.pid, procs::cpu_seconds(process.pid)?)))
    };
    let before: BTreeMap<_, _> = clocks().collect();
    let log = dir.join("stderr.txt");
    let start = Instant::now();
    let mut child =
        command.stdout(Stdio::null()).stderr(File::create(&log).expect("a log")).spawn().expect("it runs");

    let mut used = BTreeMap::new();
    let mut peak_kib = 0;
    let mut was_stopped = false;
    while child.try_wait().expect("a child").is_none() {
        for (pid, seconds) in clocks() {
            used.insert(pid, seconds - before.get(&pid).unwrap_or(&0.0));
            peak_kib = peak_kib.max(procs::resident_kib(pid).unwrap_or(0));
        }
        if !was_stopped && used.values().sum::<f64>() > cpu_max {
            was_stopped = true;
            // Spark's JVM ends with its script.
            child.kill().expect("a child");
        }
        std::thread::sleep(LOOK);
    }

    // What a peer leaves running would count for the next job.
    let deadline = Instant::now() + PEER_EXIT_TIMEOUT;
    while cpu_max.is_finite()
        && Instant::now() < deadline
        && clocks().any(|(pid, _)| !before.contains_key(&pid))
    {
        std::thread::sleep(LOOK);
    }

    let said = std::fs::read_to_string(log).unwrap_or_default();
    let cause = said
        .lines()
        .rfind(|line| ["Exception:", "Error:", "wrong answer"].iter().any(|word| line.contains(word)));
    let cause = cause.or(said.lines().last()).unwrap_or_default().chars().take(400).collect();
    let cpu: f64 = used.values().sum();
    Figures {
        cpu,
        wall: start.elapsed().as_secs_f64(),
        spread: cpu / used.into_values().fold(f64::MIN_POSITIVE, f64::max),
        peak_mib: peak_kib >> 10,
        failure: (!child.wait().expect("a child").success() && !was_stopped).then_some(cause),
        was_stopped,
    }
}

struct Bench<'a> {
    args: &'a Args,
    cluster: Cluster,
    rows: usize,
    cores: usize,
    memory_mib: u64,
}

impl Bench<'_> {
    /// `run.py` behind what starts it.
    fn script(&self, mut command: Command, words: &[&str]) -> Command {
        command
            .arg(pyspark::file("heavy/run.py"))
            .arg(target_dir().join(format!("test-data/heavy-{}", self.rows)));
        command.arg(self.rows.to_string()).args(words).current_dir(self.cluster.dir());
        command
            .env("PYTHONPATH", target_dir().join("duckdb"))
            .env("PYTHONDONTWRITEBYTECODE", "1")
            .env("TZ", "UTC");
        command
    }

    fn here(&self, job: &str) -> Figures {
        let Args { workers, cores, executor_memory: memory, conf, .. } = self.args;
        let mut submit = self.cluster.submit([
            format!("--num-executors={workers}"),
            format!("--executor-cores={cores}"),
            format!("--executor-memory={memory}"),
        ]);
        if *workers == 0 {
            submit = Command::new(binary("submit"));
            submit.args([format!("--master=local[{cores}]"), format!("--driver-memory={memory}")]);
        }
        submit
            .args(conf.iter().flat_map(|setting| ["--conf", setting]))
            .env("PYSPARK_DRIVER_PYTHON", python().get_program());

        let mut figures =
            measure(&mut self.script(submit, &["spark", job]), self.cluster.dir(), f64::INFINITY);
        if *workers > 0 && status::newest(&self.cluster.url).executors.len() > *workers {
            figures.failure =
                Some(format!("an executor was killed. {}", figures.failure.unwrap_or_default()));
        }
        figures
    }

    fn peers(&self, job: &str, cpu_max: f64) -> Vec<(&'static str, Figures)> {
        let mut commands = Vec::new();
        if let Some(python) = &self.args.spark {
            let mut spark = self.script(Command::new(python), &["spark", job]);
            // Delta's jars have to be on the SPARK_DIST_CLASSPATH.
            let delta = if job == "merge" { DELTA_FLAGS } else { "" };
            let flags = format!(
                "--master local[{}] --driver-memory {}m {delta} pyspark-shell",
                self.cores, self.memory_mib
            );
            spark.env("PYSPARK_SUBMIT_ARGS", flags).env("PYSPARK_PYTHON", python);
            commands.push(("Spark", spark));
        }
        // Its query for a job that writes only reads.
        if self.args.duckdb && !job.starts_with("write") && job != "merge" {
            commands.push((
                "DuckDB",
                self.script(
                    python(),
                    &["duckdb", job, &self.cores.to_string(), &self.memory_mib.to_string()],
                ),
            ));
        }
        commands
            .into_iter()
            .map(|(name, mut command)| (name, measure(&mut command, self.cluster.dir(), cpu_max)))
            .collect()
    }
}

fn python() -> Command {
    Command::new(pyspark::environment().join("bin/python"))
}

pub fn run(args: &Args) {
    let Some(cluster) = pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), args.workers) else {
        std::process::exit(1)
    };
    let memory: MemorySize = args.executor_memory.parse().expect("--executor-memory is a size");
    let executors = args.workers.max(1);
    let bench = Bench {
        args,
        cluster,
        rows: (args.scale * EVENTS) as usize,
        cores: executors * args.cores as usize,
        memory_mib: memory.mib() * executors as u64,
    };
    let jobs =
        pyspark::printed(&mut bench.script(python(), &["prepare", args.jobs.as_deref().unwrap_or_default()]));

    println!(
        "== heavy: {} events, {executors} x {}; seconds, and CPU time as a multiple of each peer's",
        bench.rows, args.executor_memory
    );
    println!("  {:<20}     CPU    wall  spread     MiB", "");
    let mut spreads = Vec::new();
    let mut sums: BTreeMap<&str, (f64, f64)> = BTreeMap::new();
    for job in jobs.lines() {
        let Figures { cpu, wall, spread, peak_mib, failure, .. } = bench.here(job);
        print!("  {job:<20}{cpu:8.1}{wall:8.1}{spread:8.1}{peak_mib:8}");
        if let Some(failure) = failure {
            println!("  FAILED: {failure}");
            continue;
        }

        spreads.push(spread);
        for (name, peer) in bench.peers(job, PEER_FACTOR_MAX * cpu) {
            if let Some(failure) = peer.failure {
                print!("  {name} fails ({failure:.80})");
                continue;
            }
            print!("  {name} {}{:.2}", if peer.was_stopped { "<" } else { "" }, cpu / peer.cpu);
            let (ours, theirs) = sums.entry(name).or_default();
            *ours += cpu;
            *theirs += peer.cpu;
        }
        println!();
    }

    println!("  {} of {} jobs are right", spreads.len(), jobs.lines().count());
    if !spreads.is_empty() {
        println!("  median spread: {:.1}", median(&mut spreads));
    }
    for (name, (ours, theirs)) in sums {
        println!("  of {name}'s CPU time, where neither fails: {:.2}", ours / theirs);
    }
}
