//! Scans of so many files that the driver plans them in bundles.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::hosts::{link_copies, write_parquet};

const DAYS: u64 = 3;
/// Together they are just over `UNBUNDLED_FILES_MAX`.
const FILES_PER_DAY: u64 = 3_400;
const FILES: u64 = DAYS * FILES_PER_DAY;

/// Each day's files have the one row `v = 10 * day`.
fn table(cluster: &Cluster) -> String {
    let table = cluster.dir().join("t");
    std::fs::create_dir(&table).unwrap();
    for day in 0..DAYS {
        let original = cluster.dir().join(format!("{day}.parquet"));
        write_parquet(&format!("SELECT {}L AS v", 10 * day), &original);
        link_copies(&original, &table.join(format!("day={day}")), FILES_PER_DAY);
    }
    table.display().to_string()
}

#[test]
fn each_file_is_read_once_with_its_own_partition_and_name() {
    let cluster = Cluster::start(2, 1);
    let table = table(&cluster);
    let numbered = format!(
        "SELECT count(DISTINCT id) AS n, count_if(v = 10 * day) AS a, count(DISTINCT path) AS b
         FROM (SELECT *, monotonically_increasing_id() AS id, _metadata.file_path AS path FROM parquet.`{table}`)"
    );
    let result = cluster.csv("client", &cluster.script("many.sql", &numbered), &["--num-executors=2"]);
    assert_eq!(result, format!("n,a,b\n{FILES},{FILES},{FILES}\n"));
}
