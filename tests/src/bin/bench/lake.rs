//! Lake tables beside their own files as plain Parquet, and beside `deltalake` and `pyiceberg`. `lake/speed.py` takes the times.

use crate::ratio::Ratio;
use crate::times::{Comparison, Times, print_table};
use crate::workload::Workload;
use crate::{Args, median};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::pyspark::{self, printed};
use firesteel_tests::suite::TPCH;
use serde::Deserialize;
use serde_json::json;

/// At scale 1 and above.
const FILES: f64 = 100_000.0;

/// A line of the script: milliseconds, taken in turns.
#[derive(Deserialize)]
struct Pairs {
    name: String,
    ours: Vec<f64>,
    theirs: Vec<f64>,
}

pub fn run(args: &Args) {
    let cluster = pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), args.workers);
    let Some(cluster) = cluster else { std::process::exit(1) };
    let (workload, files) = (Workload::new(TPCH, args), (FILES * args.scale.min(1.0)).ceil() as u64);
    for format in &args.formats {
        let Some(packages) = pyspark::installed(format) else { std::process::exit(1) };
        let library = if format == "delta" { "deltalake" } else { "pyiceberg" };
        let orders = json!({
            "format": format, "data": workload.data, "queries": workload.texts, "rounds": args.rounds, "files": files,
        });
        let orders = cluster.script("orders.json", &orders.to_string());
        // Each is an application of its own.
        let step = |name: &str| -> Vec<Pairs> {
            let (executors, cores) = (args.workers.to_string(), args.cores.to_string());
            let mut flags = vec!["--num-executors", &executors, "--executor-cores", &cores];
            // The libraries run in the script, which shares the driver's memory.
            flags.extend(["--executor-memory", &args.executor_memory, "--driver-memory", "4g"]);
            flags.extend(args.conf.iter().flat_map(|conf| ["--conf", conf]));
            let mut submit = pyspark::submit(&cluster, &flags, &pyspark::file("lake/speed.py"));
            let said = printed(submit.arg(&orders).arg(name).env("PYTHONPATH", &packages));
            said.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
        };
        println!(
            "== lake: {format}, TPC-H at scale {}, {} executors of {} cores, {} rounds",
            args.scale, args.workers, args.cores, args.rounds
        );
        let [mut table, mut plain] = <[Times; 2]>::default();
        for (round, Pairs { ours, theirs, .. }) in step("tpch").into_iter().enumerate() {
            table.note(round, ours);
            plain.note(round, theirs);
        }
        println!(
            "  wall time as Python sees it, medians in ms; the bound for the ratio is 1.15, the aim 1.05"
        );
        let comparison =
            Comparison { name: format, times: &table, reference_name: "parquet", reference: &plain };
        print_table(&workload.numbers, &[comparison]);

        println!("  {:<44} {:>9} {library:>10}  ratio", "medians in ms", "here");
        for Pairs { name, mut ours, mut theirs } in
            ["writes", "many_files", "plan"].into_iter().flat_map(step)
        {
            let ratio = Ratio::of(&ours, &theirs);
            println!("  {name:<44} {:9.1} {:10.1}  {ratio}", median(&mut ours), median(&mut theirs));
        }
    }
}
