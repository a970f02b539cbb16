//! TPC-H as DataFrames beside the same as an SQL script, query by query in turns; and the whole `submit` of the shortest script.

use crate::side::{job_millis, submit};
use crate::times::{Comparison, Times, print_table};
use crate::turns::{self, Gate};
use crate::workload::Workload;
use crate::{Args, median};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::suite::TPCH;
use firesteel_tests::{csv, pyspark};
use std::time::Instant;

pub fn run(args: &Args) {
    let start = || pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), args.workers);
    let Some((for_sql, cluster)) = start().and_then(|first| Some((first, start()?))) else {
        std::process::exit(1)
    };
    let workload = Workload::new(TPCH, args);
    let gates = [&for_sql, &cluster].map(|cluster| Gate::open(cluster.dir()));
    let script = workload.script(for_sql.dir(), &gates[0]);
    println!(
        "== frames: TPC-H at scale {}, {} executors of {} cores, {} rounds",
        args.scale, args.workers, args.cores, args.rounds
    );
    let [mut sql, mut jobs, mut in_python, mut sql_processor, mut processor] = <[Times; 5]>::default();
    for round in 0..=args.rounds {
        let [mut as_sql, mut as_frames] = [&for_sql, &cluster].map(|cluster| submit(cluster, args, "auto"));
        as_sql.args(["-o", "csv"]).arg(&script);
        as_frames.arg(pyspark::file("checks/tpch_frames.py")).arg(&workload.data).arg(&gates[1].url);
        as_frames.args(workload.numbers.iter().map(u32::to_string));
        let scripts = gates.iter().zip([as_sql, as_frames]).collect();
        let [expected, found] = &turns::take(scripts, workload.numbers.len(), round)[..] else {
            panic!("two scripts have run")
        };
        let results = found.run.stdout.split("\n\n").zip(expected.run.stdout.split("\n\n").skip(1));
        for (number, (found, expected)) in workload.numbers.iter().zip(results) {
            assert!(are_alike(found, expected), "q{number} has other rows as a DataFrame");
        }
        sql.note(round, workload.of_jobs(job_millis(&for_sql)));
        jobs.note(round, job_millis(&cluster).split_off(1));
        let last_line = found.run.stdout.lines().last().unwrap_or_default();
        in_python.note(round, serde_json::from_str(last_line).expect("milliseconds"));
        sql_processor.note(round, expected.processor_millis.clone());
        processor.note(round, found.processor_millis.clone());
    }
    println!(
        "  medians in ms: wall time of the jobs and as Python sees it; processor time, Python's included"
    );
    let comparisons =
        [("job", &jobs, &sql), ("in Python", &in_python, &sql), ("processor", &processor, &sql_processor)]
            .map(|(name, times, reference)| Comparison { name, times, reference_name: "SQL", reference });
    print_table(&workload.numbers, &comparisons);

    let ten = cluster.script(
        "ten.py",
        "from pyspark.sql import SparkSession\nprint(SparkSession.builder.getOrCreate().range(10).count())",
    );
    for mode in ["client", "cluster"] {
        let once = |_| {
            let begin = Instant::now();
            assert_eq!(
                pyspark::printed(&mut pyspark::submit(&cluster, &["--deploy-mode", mode], &ten)),
                "10\n"
            );
            begin.elapsed().as_secs_f64()
        };
        println!(
            "  submit of range(10).count() in {mode} mode: {:.2} s",
            median(&mut (0..5).map(once).collect::<Vec<_>>())
        );
    }
}

/// Spark rounds a decimal's last digit where DataFusion cuts it.
fn are_alike(found: &str, expected: &str) -> bool {
    let [found, expected] = [found, expected].map(|text| {
        let mut rows = csv::parse(text).rows;
        rows.sort();
        rows.concat()
    });
    let is_near = |(a, b): (&String, &String)| {
        a == b || a.parse::<f64>().ok().zip(b.parse::<f64>().ok()).is_some_and(|(a, b)| (a - b).abs() < 1e-5)
    };
    found.len() == expected.len() && found.iter().zip(&expected).all(is_near)
}
