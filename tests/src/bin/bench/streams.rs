//! Large state, micro-batches and a copy from Kafka, beside Spark in local mode. The scripts take the figures.

use crate::ratio::Ratio;
use crate::{Args, median};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::kafka::Broker;
use firesteel_tests::pyspark::{self, printed};
use serde_json::Value;
use std::collections::BTreeMap;
use std::process::Command;

const SCRIPT: &str = "kafka/speed.py";
const STATE_SCRIPT: &str = "streams/state_speed.py";
const SMALL_BATCHES_SCRIPT: &str = "streams/small_batches.py";
const FEW_KEYS: u64 = 100_000;

pub fn run(args: &Args) {
    let is_wanted = |part: &str| args.jobs.as_ref().is_none_or(|jobs| jobs.contains(part));
    if is_wanted("kafka") {
        batches_and_kafka(args);
    }
    if is_wanted("state") {
        large_state(args);
    }
    if is_wanted("small") {
        small_batches(args);
    }
}

fn figures_of(script: &mut Command) -> BTreeMap<String, f64> {
    let figure = |line: &str| {
        let line: Value = serde_json::from_str(line).ok()?;
        Some((line["name"].as_str()?.to_owned(), line["value"].as_f64()?))
    };
    printed(script).lines().filter_map(figure).collect()
}

fn on_spark(args: &Args, cluster: &Cluster, script: &str, flags: &str) -> Option<Command> {
    let python = args.spark.as_deref()?;
    let flags = format!("--master local[{}] --driver-memory 2g {flags} pyspark-shell", args.all_cores());

    let mut spark = Command::new(python);
    spark.arg(pyspark::file(script)).current_dir(cluster.dir());
    spark
        .env("PYSPARK_PYTHON", python)
        .env("TZ", "UTC")
        .env("PYSPARK_SUBMIT_ARGS", flags)
        .env("FIRESTEEL_PYSPARK", "off");
    Some(spark)
}

fn large_state(args: &Args) {
    let Some(cluster) = pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), args.workers) else {
        std::process::exit(1)
    };
    let many = (args.scale * 2e7) as u64;
    let measure = |mut script: Command| {
        script.arg(cluster.dir().join("state")).args([FEW_KEYS, many].map(|keys| keys.to_string()));
        figures_of(script.env("PYTHONPATH", pyspark::file("checks")).env("PYTHONDONTWRITEBYTECODE", "1"))
    };

    let flags = ["--num-executors", &args.workers.to_string(), "--executor-memory", "512m"];
    let ours = measure(pyspark::submit(&cluster, &flags, &pyspark::file(STATE_SCRIPT)));
    let theirs = on_spark(args, &cluster, STATE_SCRIPT, "").map(measure);

    println!("== streams: CPU time with {FEW_KEYS} keys of state and with {many}; the ratio's bound is 5");
    println!("  {:<36} {:>9}  {:^24}  {:^24}", "", "loading", "1,000 rows, median ms", "mean ms");
    for (engine, figures) in
        [("here", ours)].into_iter().chain(theirs.map(|theirs| ("Spark, RocksDB", theirs)))
    {
        for query in ["deduplication", "count", "join"] {
            let both =
                |figure: &str| [FEW_KEYS, many].map(|keys| figures[&format!("{query} {keys} {figure}")]);
            let [median, mean] = ["median", "mean"]
                .map(both)
                .map(|[few, many]| format!("{few:8.0}{many:8.0}{:8.1}", many / few));
            println!("  {engine:<18}{query:<18} {:7.0} s  {median}  {mean}", both("load")[1]);
        }
    }
}

/// In local mode, in turns with the programs of `--beside`.
fn small_batches(args: &Args) {
    let builds = [None].into_iter().chain(args.beside.as_deref().map(Some));
    let start = |programs| pyspark::with_workers(Cluster::start_from(programs, 0, 1, "16g"), 0);
    let Some(clusters) = builds.map(start).collect::<Option<Vec<_>>>() else { std::process::exit(1) };
    let master = format!("--master=local[{}]", args.all_cores());

    let mut millis = BTreeMap::<String, [Vec<f64>; 2]>::new();
    for _ in 0..args.rounds.max(1) {
        for (build, cluster) in clusters.iter().enumerate() {
            let mut script = pyspark::submit(cluster, &[&master], &pyspark::file(SMALL_BATCHES_SCRIPT));
            script.env("PYTHONPATH", pyspark::file("checks")).env("PYTHONDONTWRITEBYTECODE", "1");

            for (query, figure) in figures_of(script.arg(cluster.dir())) {
                millis.entry(query).or_default()[build].push(figure);
            }
        }
    }

    println!("== streams: CPU time of a batch of 1,000 rows, medians in ms");
    println!("  {:<28} {:>9}{}", "", "here", if args.beside.is_some() { "    beside  ratio" } else { "" });
    for (query, [mut ours, mut theirs]) in millis {
        let ratio = args.beside.is_some().then(|| Ratio::of(&ours, &theirs));
        let beside = ratio.map(|ratio| format!(" {:9.1}  {ratio}", median(&mut theirs)));
        println!("  {query:<28} {:9.1}{}", median(&mut ours), beside.unwrap_or_default());
    }
}

fn batches_and_kafka(args: &Args) {
    if args.spark.is_some() != args.kafka_jars.is_some() {
        eprintln!(
            "beside Spark it needs --spark with a Python that has `pip install pyspark`, and --kafka-jars"
        );
        std::process::exit(2)
    }
    let cluster = pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), args.workers);
    let Some((cluster, broker)) = cluster.zip(Broker::start()) else { std::process::exit(1) };
    let (messages, cores) = ((args.scale * 2e6) as u64, args.all_cores());
    let figures = |mut script: Command, format: &str, batches: u32| -> BTreeMap<String, f64> {
        script.arg(cluster.dir().join(format)).args([format, &messages.to_string(), &batches.to_string()]);
        figures_of(script.envs(broker.variables()))
    };
    let flags = ["--num-executors", &args.workers.to_string(), "--executor-cores", &args.cores.to_string()];
    let ours = figures(pyspark::submit(&cluster, &flags, &pyspark::file(SCRIPT)), "delta", args.batches);
    let theirs = args.kafka_jars.as_deref().and_then(|jars| {
        let flags = format!("--driver-class-path {}/*", std::path::absolute(jars).expect("a path").display());
        // No lake format has a connector for Spark 4.3, and plain files cost it less.
        Some(figures(on_spark(args, &cluster, SCRIPT, &flags)?, "parquet", 0))
    });

    println!("== streams: {cores} cores; {messages} messages of JSON into Delta here, into Parquet in Spark");
    println!("  {:<44} {:>9} {:>9}  ratio  bound", "", "here", "Spark");
    for (name, title, bound) in [
        ("plain", "median ms of a batch of 1,000 rows", "0.33"),
        ("counting", "the same, counting by key", "0.33"),
        ("messages", "messages from Kafka per CPU second", "2"),
    ] {
        let beside = theirs
            .as_ref()
            .map(|theirs| format!(" {:9.0}  {:5.2}  {bound}", theirs[name], ours[name] / theirs[name]));
        println!("  {title:<44} {:9.0}{}", ours[name], beside.unwrap_or_default());
    }
    if let Some((early, late)) = ours.get("early").zip(ours.get("late")) {
        println!(
            "  the driver's memory over {} batches: {early:.0} MiB in the second fifth, {late:.0} MiB in the last",
            args.batches
        );
    }
}
