//! Everyday PySpark jobs, and each function by itself, beside DuckDB. The scripts in `pyspark/etl` take the figures.

use crate::Args;
use firesteel_tests::cluster::Cluster;
use firesteel_tests::programs::target_dir;
use firesteel_tests::pyspark::{self, printed};
use std::path::Path;
use std::process::Command;

/// CPU and wall seconds of the engine, then those of DuckDB.
type Figures = (String, [f64; 4]);

fn start(args: &Args) -> Cluster {
    pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), args.workers)
        .unwrap_or_else(|| std::process::exit(1))
}

fn submit(cluster: &Cluster, args: &Args, script: &Path) -> Command {
    let (workers, each) = (args.workers.to_string(), args.cores.to_string());
    let mut flags = vec![
        "--num-executors",
        &workers,
        "--executor-cores",
        &each,
        "--executor-memory",
        &args.executor_memory,
        "--conf",
        "spark.driver.maxResultSize=0",
    ];
    flags.extend(args.conf.iter().flat_map(|setting| ["--conf", setting]));
    pyspark::submit(cluster, &flags, script)
}

fn output(command: &mut Command, cluster: &Cluster, numbers: &[usize], args: &Args) -> String {
    let path = std::env::join_paths([pyspark::file("checks"), target_dir().join("duckdb")])
        .expect("paths without colons");
    command
        .env("PYTHONPATH", path)
        .env("PYTHONDONTWRITEBYTECODE", "1")
        .env("TZ", "UTC")
        .current_dir(cluster.dir());
    printed(
        command.arg(cluster.dir().join("data")).args(numbers.iter().map(usize::to_string)).args(&args.jobs),
    )
}

pub fn kernels(args: &Args) {
    let (cluster, rows) = (start(args), (args.scale * 1e6) as usize);
    println!("== kernels: nanoseconds of CPU time for each of {rows} rows\n    here DuckDB");
    print!(
        "{}",
        output(&mut submit(&cluster, args, &pyspark::file("etl/kernels.py")), &cluster, &[rows], args)
    );
}

fn figures(command: &mut Command, cluster: &Cluster, rows: usize, args: &Args) -> Vec<Figures> {
    let said = output(command, cluster, &[rows, args.all_cores(), args.rounds.max(1)], args);
    said.lines().filter_map(|line| serde_json::from_str(line).ok()).collect()
}

pub fn growth(args: &Args) {
    let rows = (args.scale * 3e6) as usize;
    let [small, large] = [rows, 10 * rows].map(|rows| {
        let cluster = start(args);
        let mut jobs =
            figures(&mut submit(&cluster, args, &pyspark::file("etl/speed.py")), &cluster, rows, args);
        jobs.push(("sum".to_owned(), std::array::from_fn(|at| jobs.iter().map(|(_, own)| own[at]).sum())));
        jobs
    });
    println!(
        "== etl-growth: seconds for {} events on executors of {}, and as multiples of those for a tenth",
        10 * rows,
        args.executor_memory
    );
    println!("  {:<16}     CPU    wall  growth: CPU  wall  DuckDB: CPU    wall  growth: CPU  wall", "");
    for ((name, small), (_, large)) in small.iter().zip(&large) {
        let growth =
            |at: usize| format!("{:13.1}{:6.1}", large[at] / small[at], large[at + 1] / small[at + 1]);
        println!(
            "  {name:<16}{:8.2}{:8.2}{}{:13.2}{:8.2}{}",
            large[0],
            large[1],
            growth(0),
            large[2],
            large[3],
            growth(2)
        );
    }
}

pub fn run(args: &Args) {
    let (cluster, script) = (start(args), pyspark::file("etl/speed.py"));
    let (rows, cores) = ((args.scale * 3e6) as usize, args.all_cores());
    let figures = |command: &mut Command| figures(command, &cluster, rows, args);
    let ours = figures(&mut submit(&cluster, args, &script));
    let duckdbs =
        ours.iter().map(|(name, [.., cpu, wall])| (name.clone(), [*cpu, *wall, *cpu, *wall])).collect();
    let mut peers = vec![("DuckDB", duckdbs)];
    let flags = format!("--master local[{cores}] --driver-memory 6g pyspark-shell");
    for (name, python) in [("Spark", &args.spark), ("Sail", &args.sail), ("Polars", &args.polars)] {
        if let Some(python) = python {
            peers.push((
                name,
                figures(
                    Command::new(python).arg(&script).env("PEER", name).env("PYSPARK_SUBMIT_ARGS", &flags),
                ),
            ));
        }
    }
    println!(
        "== etl: {cores} cores, {rows} events; seconds here, and as multiples of each peer's for the jobs that it can do"
    );
    let heads: String = peers.iter().map(|(name, _)| format!("{name:>9}: CPU   wall")).collect();
    println!("  {:<16}     CPU    wall  cores{heads}", "");
    ours.chunks(1).for_each(|job| print_line(&job[0].0, job, &peers));
    print_line("sum", &ours, &peers);
}

fn print_line(name: &str, ours: &[Figures], peers: &[(&str, Vec<Figures>)]) {
    let sums = |jobs: &[Figures], among: &[Figures]| {
        let shared = jobs.iter().filter(|(name, _)| among.iter().any(|(other, _)| other == name));
        shared.fold((0.0, 0.0), |(cpu, wall), (_, own)| (cpu + own[0], wall + own[1]))
    };
    let ratios = peers.iter().map(|(_, theirs)| match (sums(ours, theirs), sums(theirs, ours)) {
        (_, (0.0, _)) => " ".repeat(21),
        (own, other) => format!("{:14.2}{:7.2}", own.0 / other.0, own.1 / other.1),
    });
    let (cpu, wall) = sums(ours, ours);
    println!("  {name:<16} {cpu:7.2} {wall:7.2} {:6.1}{}", cpu / wall, ratios.collect::<String>());
}
