//! Many input files fit into the driver, and output files do not multiply with cores.

use super::WIDE;
use super::cost::Cost;
use crate::Args;
use firesteel_tests::hosts::{link_copies, parquet_files, write_parquet};
use firesteel_tests::suite::parquet_view;

pub fn run(args: &Args) {
    println!("== wide-cluster: files, on {} cores", WIDE.name());
    many_inputs(args, 20_000, 6_000, 6);
    many_inputs(args, (1e6 * args.scale) as u64, 1, 1);
    few_outputs(args);
}

fn many_inputs(args: &Args, files: u64, rows_per_file: u64, scans: u64) {
    let hosts = WIDE.start();
    let original = hosts.cluster.dir().join("original.parquet");
    write_parquet(&format!("SELECT id, md5(string(id)) AS name FROM range({rows_per_file})"), &original);
    let directory = hosts.cluster.dir().join("t");
    link_copies(&original, &directory, files);

    let scan = |number| format!("SELECT id + {number} AS id FROM t WHERE id > -1 - {number}");
    let union = Vec::from_iter((0..scans).map(scan)).join(" UNION ALL ");
    let query = format!("SELECT count(*) AS n FROM ({union}) u WHERE id % 7 < 7");
    let file_kb = std::fs::metadata(&original).expect("a file").len() / 1000;
    let (cost, result) = Cost::of(&hosts, WIDE, &(parquet_view("t", &directory) + &query), args);
    assert!(result.ends_with(&format!("n\n{}\n", files * rows_per_file * scans)), "{result}");
    println!("  {files} files of {file_kb} kB, {scans} scans: {cost}");
}

fn few_outputs(args: &Args) {
    let hosts = WIDE.start();
    let output = hosts.cluster.dir().join("days");
    let script = format!(
        "CREATE TABLE days USING parquet PARTITIONED BY (day) LOCATION '{}' AS
         SELECT id % 90000 % 30 AS day, id % 90000 AS k, count(*) AS n FROM range(50000000) GROUP BY 1, 2",
        output.display()
    );
    Cost::of(&hosts, WIDE, &script, args);
    println!("  90,000 rows of 30 days: {} files", parquet_files(&output));
}
