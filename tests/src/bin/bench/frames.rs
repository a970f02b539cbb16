//! TPC-H as DataFrames beside the same as an SQL script, in turns on one cluster; and the whole `submit` of the shortest script.

use crate::queries::{WARM_UP, on_cluster, per_query};
use crate::{Args, median};
use firesteel_tests::cluster::Cluster;
use firesteel_tests::suite::TPCH;
use firesteel_tests::{csv, pyspark};
use std::time::Instant;

pub fn run(args: &Args) {
    let Some(cluster) = pyspark::with_workers(Cluster::start_with(0, args.cores, "16g"), args.workers) else {
        std::process::exit(1)
    };
    let data = args.data.clone().unwrap_or_else(|| TPCH.data(args.scale));
    let numbers: Vec<u32> =
        if args.queries.is_empty() { TPCH.numbers().collect() } else { args.queries.clone() };
    let all = TPCH.queries();
    let texts: Vec<&str> = numbers.iter().map(|number| all[*number as usize - 1].as_str()).collect();
    let statements: Vec<usize> = texts.iter().map(|text| text.split(';').count()).collect();
    let setup = TPCH.tables(&data) + WARM_UP;
    let script = cluster.script("queries.sql", &(setup.clone() + &texts.join(";\n")));
    let arguments: Vec<String> =
        [data.display().to_string()].into_iter().chain(numbers.iter().map(u32::to_string)).collect();
    println!(
        "== frames: TPC-H at scale {}, {} executors of {} cores, {} rounds, medians in ms",
        args.scale, args.workers, args.cores, args.rounds
    );
    let round = |_| {
        let (sql, expected) = on_cluster(&cluster, args, "auto", &script, &[]);
        let (jobs, found) =
            on_cluster(&cluster, args, "auto", &pyspark::file("checks/tpch_frames.py"), &arguments);
        for ((number, found), expected) in
            numbers.iter().zip(found.split("\n\n")).zip(expected.split("\n\n").skip(1))
        {
            assert!(are_alike(found, expected), "q{number} has other rows as a DataFrame");
        }
        let in_python = serde_json::from_str(found.lines().last().unwrap_or_default()).expect("milliseconds");
        [per_query(&sql[setup.matches(';').count()..], &statements), jobs[1..].to_vec(), in_python]
    };
    // The first round warms the page cache and is not counted.
    let rounds: Vec<[Vec<f64>; 3]> = (0..=args.rounds).map(round).collect::<Vec<_>>().split_off(1);
    let of = |query: usize| {
        [0, 1, 2].map(|side| median(&mut rounds.iter().map(|round| round[side][query]).collect::<Vec<_>>()))
    };
    let line = |name: &str, [sql, job, python]: [f64; 3]| {
        println!("  {name:<6} {sql:9.1} {job:9.1} {:7.2} {python:9.1} {:7.2}", job / sql, python / sql)
    };
    println!("  query        SQL    as job   ratio in Python   ratio");
    numbers.iter().enumerate().for_each(|(at, number)| line(&format!("q{number}"), of(at)));
    line("sum", [0, 1, 2].map(|side| (0..numbers.len()).map(|at| of(at)[side]).sum()));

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
