//! A join, a grouping and a sort of real rows cost about the same on a wide cluster as on a narrow one.

use super::cost::Cost;
use super::{Shape, WIDE};
use crate::Args;
use firesteel_tests::hosts::run_locally;
use firesteel_tests::programs::target_dir;
use std::path::{Path, PathBuf};

/// The first is what the others are compared with.
const SHAPES: [Shape; 3] = [Shape { hosts: 2, cores: 1 }, WIDE, Shape { hosts: 32, cores: 1 }];
/// At scale 1. They take 2.7 GB in memory, and 1.7 GiB as Parquet.
const ROWS: f64 = 20e6;
const FILES: u64 = 20;

/// In Spark's SQL. Each ends with one row, which is the number of the table's rows.
fn jobs(data: &Path, output: &Path) -> [(&'static str, String); 3] {
    let table = format!("parquet.`{}`", data.display());
    let output = output.display();
    let join = format!(
        "SELECT count_if(concat(a.body, b.name) > '') AS n FROM {table} a JOIN {table} b ON a.id = b.partner"
    );
    let grouping = format!(
        "SELECT count_if(body > '') AS n FROM (SELECT name, max(body) AS body FROM {table} GROUP BY name)"
    );
    let sort = format!(
        "INSERT OVERWRITE DIRECTORY '{output}' USING parquet SELECT * FROM {table} ORDER BY name;
         SELECT count(*) AS n FROM parquet.`{output}`"
    );
    [("join", join), ("grouping", grouping), ("sort", sort)]
}

pub fn run(args: &Args) {
    let rows = (ROWS * args.scale) as u64 / FILES * FILES;
    let data = data(rows);
    println!("== wide-cluster: {rows} real rows; CPU time is without the processes' start");

    let mut narrow_seconds = Vec::new();
    for shape in SHAPES {
        let hosts = shape.start();
        let (start, _) = Cost::of(&hosts, shape, "spark", "SELECT count(*) FROM range(10)", args);
        for (index, (name, script)) in jobs(&data, &hosts.cluster.dir().join("sorted")).iter().enumerate() {
            let (mut cost, result) = Cost::of(&hosts, shape, "spark", script, args);
            assert!(result.ends_with(&format!("n\n{rows}\n")), "{name}: {result}");

            cost.cpu_seconds -= start.cpu_seconds;
            if index == narrow_seconds.len() {
                narrow_seconds.push(cost.cpu_seconds);
            }
            let ratio = cost.cpu_seconds / narrow_seconds[index];
            println!("  {:>6} {name:<8} {ratio:.2} times: {cost}", shape.name());
        }
    }
}

/// It is made once. Its texts are digests, which do not compress well.
fn data(rows: u64) -> PathBuf {
    let directory = target_dir().join(format!("test-data/wide-cluster-{rows}"));
    let is_complete = directory.join("_SUCCESS");
    if is_complete.exists() {
        return directory;
    }

    std::fs::create_dir_all(&directory).expect("a directory");
    for file in 0..FILES {
        let first = file * rows / FILES;
        let end = first + rows / FILES;
        run_locally(&format!(
            "COPY (SELECT value AS id, value * 7919 % {rows} AS partner, md5(CAST(value AS VARCHAR)) AS name,
                          encode(sha512(CAST(value AS VARCHAR)), 'base64') AS body
                   FROM range({first}, {end}))
             TO '{}/part-{file}.parquet' OPTIONS (max_row_group_size 131072)",
            directory.display()
        ));
    }
    std::fs::write(is_complete, "").expect("a file");
    directory
}
