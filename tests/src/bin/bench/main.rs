//! The benchmark: the cluster beside one DataFusion process on the same cores, in one run, as ratios.

mod clocks;
mod databases;
mod duckdb;
mod elastic;
mod etl;
mod frames;
mod functions;
mod graphs;
mod growth;
mod heavy;
mod lake;
mod latency;
mod launches;
mod masters;
mod ml;
mod queries;
mod ratio;
mod scheduler;
mod side;
mod status;
mod store;
mod streams;
mod tasks;
mod times;
mod turns;
mod warehouse;
mod wide_cluster;
mod workload;

use clap::{Parser, ValueEnum};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::matrix::MODES;
use firesteel_tests::procs;
use firesteel_tests::programs;
use firesteel_tests::suite::{TPCDS, TPCH, WIDE};
use std::path::PathBuf;

/// Measures a fresh local cluster: TPC-H against one DataFusion process on the same number of cores, the latency of
/// `submit` in its parts, how fast the daemons start and what memory they hold while idle.
///
/// Nothing else should run on the machine. Everything is printed; nothing is stored.
#[derive(Parser)]
#[command(name = "bench")]
struct Args {
    /// What to measure.
    #[arg(value_enum, default_values_t = [Part::Daemons, Part::Latency, Part::Tpch])]
    parts: Vec<Part>,
    /// Scale factor of TPC-H, TPC-DS and the wide table; the data is made once and kept under target/.
    #[arg(long, default_value_t = 1.0)]
    scale: f64,
    /// Workers, each with one executor.
    #[arg(long, default_value_t = 2)]
    workers: usize,
    /// Cores per worker and per executor.
    #[arg(long, default_value_t = 1)]
    cores: u32,
    /// Memory per executor.
    #[arg(long, default_value = "3g")]
    executor_memory: String,
    /// Where the driver of the queries runs: client or cluster.
    #[arg(long, default_value = "cluster")]
    deploy_mode: String,
    /// Modes of execution to measure side by side: pipelined, staged, auto.
    #[arg(long, value_delimiter = ',', default_values_t = MODES.map(str::to_owned))]
    mode: Vec<String>,
    /// A directory with the programs to measure, instead of those beside this one.
    #[arg(long, value_name = "DIR", value_parser = programs::directory)]
    programs: Option<PathBuf>,
    /// A directory with the programs of another build, which tpch, tpcds, wide, latency and the small
    /// batches of streams are compared with in turns.
    #[arg(long, value_name = "DIR", value_parser = programs::directory)]
    beside: Option<PathBuf>,
    /// Compare tpch, tpcds and wide in turns with DuckDB, which gets the cores and memory of all executors.
    #[arg(long)]
    duckdb: bool,
    /// Rounds of the queries; all that are compared take turns, query by query.
    #[arg(long, default_value_t = 3)]
    rounds: usize,
    /// Rounds of the latency measurement.
    #[arg(long, default_value_t = 20)]
    latency_rounds: usize,
    /// Rounds of the failover measurement.
    #[arg(long, default_value_t = 50)]
    failover_rounds: usize,
    /// Rounds of faults under load.
    #[arg(long, default_value_t = 200)]
    chaos_rounds: usize,
    /// Rounds of each fault of `wide-cluster`, each with the next host ailing. FIRESTEEL_TEST_CASE chooses faults by their names.
    #[arg(long, default_value_t = 10)]
    fault_rounds: usize,
    /// Rounds of the launch measurement.
    #[arg(long, default_value_t = 200)]
    launch_rounds: usize,
    /// Seconds per line of the write measurement.
    #[arg(long, default_value_t = 5)]
    write_seconds: u64,
    /// Numbers of synthetic workers for the scheduler.
    #[arg(long, value_delimiter = ',', default_values_t = [100, 1000, 10_000])]
    fleets: Vec<u32>,
    /// Formats for `lake`.
    #[arg(long, value_delimiter = ',', value_parser = ["delta", "iceberg"], default_values = ["delta", "iceberg"])]
    formats: Vec<String>,
    /// Engines for `store`. Spark needs --spark, with the jars of Delta and Iceberg on SPARK_DIST_CLASSPATH.
    #[arg(long, value_delimiter = ',', value_parser = store::ENGINES, default_values = store::ENGINES)]
    engines: Vec<String>,
    /// How the tables of `warehouse` are kept.
    #[arg(long, value_delimiter = ',', default_values = ["files", "days"])]
    layouts: Vec<warehouse::Layout>,
    /// Who runs the queries of `warehouse`. Sail needs scripts/get-store-peers.sh, and Spark --spark.
    #[arg(long, value_delimiter = ',', value_parser = warehouse::ENGINES, default_values = &warehouse::ENGINES[..3])]
    sessions: Vec<String>,
    /// In `warehouse`, kill a worker of the script half a second into this query. A spare one takes its executor.
    #[arg(long, value_name = "QUERY")]
    kill_worker_in: Option<u32>,
    /// Print each request of `store`.
    #[arg(long)]
    trace: bool,
    /// Only these queries, such as 1,6,11.
    #[arg(long, value_delimiter = ',')]
    queries: Vec<u32>,
    /// Only the jobs of `etl`, `store`, `etl-growth` and `heavy`, and the functions of `kernels` whose names match this.
    /// For `streams`, `kafka`, `state` or `small`. For `wide-cluster`, `sparse`, `rows`, `files`, `faults` or `notebooks`.
    #[arg(long, value_name = "REGEX")]
    jobs: Option<String>,
    /// Data to use instead of made data (DIR/TABLE/*.parquet).
    #[arg(long)]
    data: Option<PathBuf>,
    /// A Python that has the full PySpark and finds Java, for `etl`, `store`, `warehouse`, `heavy`, `functions`, `databases`, `streams`, `ml`, `graphs` and `wide-cluster`.
    #[arg(long)]
    spark: Option<PathBuf>,
    /// A Python that has `pysail` and a PySpark that it supports, for `etl`.
    #[arg(long, value_name = "PYTHON")]
    sail: Option<PathBuf>,
    /// A Python that has `polars` and `pyspark-client`, for `etl`.
    #[arg(long, value_name = "PYTHON")]
    polars: Option<PathBuf>,
    /// The jar of PostgreSQL's JDBC driver, for Spark in `databases`.
    #[arg(long, value_name = "JAR")]
    jdbc_driver: Option<PathBuf>,
    /// A directory with the jars of Spark's Kafka source, for `streams`.
    #[arg(long, value_name = "DIR")]
    kafka_jars: Option<PathBuf>,
    /// A directory with the jars of GraphFrames, for `graphs`.
    #[arg(long, value_name = "DIR")]
    graphframes_jars: Option<PathBuf>,
    /// Batches over which `streams` watches the driver's memory.
    #[arg(long, default_value_t = 20_000)]
    batches: u32,
    /// What `databases` is compared with: Spark's JDBC source at --spark-scale, psql's COPY at --scale.
    #[arg(long, value_delimiter = ',', value_parser = ["spark", "psql"], default_values = ["spark", "psql"])]
    against: Vec<String>,
    /// Scale factor of the rows that `databases` writes and reads beside Spark; 0.5 is 3 million.
    #[arg(long, default_value_t = 0.5)]
    spark_scale: f64,
    /// Further `--conf KEY=VALUE` for the cluster's applications.
    #[arg(long)]
    conf: Vec<String>,
}

impl Args {
    fn all_cores(&self) -> usize {
        self.workers * self.cores as usize
    }
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// Start time and idle memory of master and worker.
    Daemons,
    /// `submit` of one SELECT, from the command's start to its end.
    Latency,
    /// The 22 queries of TPC-H.
    Tpch,
    /// The 99 queries of TPC-DS.
    Tpcds,
    /// TPC-DS in Spark's SQL, as a script and from a notebook, over the tables of --layouts, beside DuckDB, Sail and Spark.
    Warehouse,
    /// 22 queries over one table of 100 columns: visits of web pages, two million at scale 1.
    Wide,
    /// TPC-H as PySpark's DataFrames beside the same as an SQL script, and the shortest script.
    Frames,
    /// Everyday PySpark jobs beside DuckDB, and beside those that --spark, --sail and --polars name.
    Etl,
    /// How many times as long those jobs take with ten times the rows, beside the same for DuckDB.
    EtlGrowth,
    /// Jobs larger than --executor-memory, each a whole command, beside those that --spark and --duckdb ask for. With --workers 0, in local mode.
    Heavy,
    /// Each function and aggregate in nanoseconds per row, beside DuckDB's of the same name.
    Kernels,
    /// Python functions of three kinds and a word count through RDDs, beside Spark in local mode.
    Functions,
    /// Delta and Iceberg: TPC-H beside the same Parquet files; commits, plans, append and MERGE beside deltalake and pyiceberg.
    Lake,
    /// Reads and writes on a distant object store, beside Spark, Sail, Polars and DuckDB.
    Store,
    /// TPC-H's lineitem into PostgreSQL and back: CPU time beside Spark, and with a primary key wall time beside psql.
    Databases,
    /// The time of a micro-batch and a copy from Kafka beside Spark; memory over many batches.
    Streams,
    /// Five fits beside Spark and scikit-learn, and over ten times the rows.
    Ml,
    /// PageRank and connected components beside GraphFrames, and over ten times the edges.
    Graphs,
    /// What a task costs besides its work.
    Tasks,
    /// Sparse terabytes, real rows, many files and faults on up to 32 separate hosts, and thirty notebooks at once. Needs root.
    WideCluster,
    /// Scripts, statements, tables and values of one size and of ten times that.
    Growth,
    /// Three masters: a leader killed or asked to hand over, until the next submission is acknowledged.
    Failover,
    /// Replicated submissions per second beside the disk's fdatasync.
    Writes,
    /// The scheduler with up to 10,000 workers and a million waiting executors: alone, and in three masters.
    Scheduler,
    /// Dynamic allocation, its bill, and a guarantee against a flood.
    Elastic,
    /// A launch through the whole sandbox beside a bare fork and exec.
    Launches,
    /// Masters killed, stopped and cut off under a stream of submissions, with an audit (takes long).
    Chaos,
}

impl std::fmt::Display for Part {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Daemons => "daemons",
            Self::Latency => "latency",
            Self::Tpch => "tpch",
            Self::Etl => "etl",
            Self::EtlGrowth => "etl-growth",
            Self::Heavy => "heavy",
            Self::Kernels => "kernels",
            Self::Frames => "frames",
            Self::Functions => "functions",
            Self::Tpcds => "tpcds",
            Self::Warehouse => "warehouse",
            Self::Wide => "wide",
            Self::Lake => "lake",
            Self::Store => "store",
            Self::Databases => "databases",
            Self::Streams => "streams",
            Self::Ml => "ml",
            Self::Graphs => "graphs",
            Self::Tasks => "tasks",
            Self::WideCluster => "wide-cluster",
            Self::Growth => "growth",
            Self::Failover => "failover",
            Self::Writes => "writes",
            Self::Scheduler => "scheduler",
            Self::Elastic => "elastic",
            Self::Launches => "launches",
            Self::Chaos => "chaos",
        })
    }
}

fn main() {
    let args = Args::parse();
    if let Some(dir) = &args.programs {
        programs::take_from(dir);
    }
    if (args.duckdb
        || args
            .parts
            .iter()
            .any(|part| matches!(part, Part::Etl | Part::EtlGrowth | Part::Heavy | Part::Kernels)))
        && let Err(missing) = firesteel_tests::duckdb::installed()
    {
        eprintln!("error: {missing}");
        std::process::exit(1);
    }
    for part in &args.parts {
        match part {
            Part::Daemons => daemons(),
            Part::Latency => latency::run(&args),
            Part::Tpch => queries::run(TPCH, &args),
            Part::Etl => etl::run(&args),
            Part::EtlGrowth => etl::growth(&args),
            Part::Heavy => heavy::run(&args),
            Part::Kernels => etl::kernels(&args),
            Part::Frames => frames::run(&args),
            Part::Functions => functions::run(&args),
            Part::Tpcds => queries::run(TPCDS, &args),
            Part::Warehouse => warehouse::run(&args),
            Part::Wide => queries::run(WIDE, &args),
            Part::Lake => lake::run(&args),
            Part::Store => store::run(&args),
            Part::Databases => databases::run(&args),
            Part::Streams => streams::run(&args),
            Part::Ml => ml::run(&args),
            Part::Graphs => graphs::run(&args),
            Part::Tasks => tasks::run(args.workers, args.cores),
            Part::WideCluster => wide_cluster::run(&args),
            Part::Growth => growth::run(),
            Part::Failover => masters::failover(args.failover_rounds),
            Part::Writes => masters::writes(args.write_seconds),
            Part::Scheduler => scheduler::run(&args.fleets),
            Part::Elastic => elastic::run(),
            Part::Launches => launches::run(args.launch_rounds),
            Part::Chaos => masters::chaos(args.chaos_rounds),
        }
    }
}

fn daemons() {
    println!("== daemons: process start to ready, idle resident memory");
    let rounds = 5;
    let (mut master, mut worker) = (Vec::new(), Vec::new());
    for round in 0..rounds {
        let cluster = Cluster::start(1, 1);
        master.push(cluster.masters[0].start_time.as_secs_f64() * 1e3);
        worker.push(cluster.workers[0].start_time.as_secs_f64() * 1e3);
        if round + 1 == rounds {
            // Idle: registered, and several heartbeats old.
            std::thread::sleep(std::time::Duration::from_secs(3));
            let mib = |pid| procs::resident_kib(pid).unwrap_or(0) as f64 / 1024.0;
            println!(
                "  master   start {:6.0} ms   idle {:5.1} MiB",
                median(&mut master),
                mib(cluster.masters[0].pid())
            );
            println!(
                "  worker   start {:6.0} ms   idle {:5.1} MiB   (start: registered with the master)",
                median(&mut worker),
                mib(cluster.workers[0].pid())
            );
        }
    }
}

/// The value below which this share of the measurements lies.
fn percentile(values: &mut [f64], share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    let at = (values.len() as f64 * share).ceil() as usize;
    values.get(at.saturating_sub(1)).copied().unwrap_or(0.0)
}

/// The middle of some measurements; 0 of none.
fn median(values: &mut [f64]) -> f64 {
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => 0.0,
        n if n % 2 == 1 => values[n / 2],
        n => (values[n / 2 - 1] + values[n / 2]) / 2.0,
    }
}
