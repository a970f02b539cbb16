//! The numbers of tasks and of files follow the bytes that are written, not the cores that write them.

use firesteel_tests::cluster::Cluster;
use firesteel_tests::hosts::{parquet_files, write_parquet};
use firesteel_tests::status::{named_application, stages};
use firesteel_tests::suite::SPREAD_SMALL_TABLES;

const ROWS: u64 = 90_000;

/// Writes the query's rows over the table `source`, and returns the number of files. The rows keep their sum.
fn files_written(cluster: &Cluster, query: &str, partitioned_by: &str, flags: &[&str]) -> usize {
    let source = cluster.dir().join("source");
    let target = cluster.dir().join("target");
    let _ = std::fs::remove_dir_all(&target);
    let (from, to) = (source.display(), target.display());
    let script = format!(
        "CREATE TEMPORARY VIEW source USING parquet OPTIONS (path '{from}');
         DROP TABLE IF EXISTS target;
         CREATE TABLE target USING parquet {partitioned_by} LOCATION '{to}' AS {query};
         SELECT count(*) AS n, sum(id) AS s FROM parquet.`{to}`;"
    );
    let usual = ["--num-executors=3", "--executor-cores=2", "--conf=firesteel.scan.bytesPerPartition=32k"];
    let small = ["--conf=spark.sql.files.openCostInBytes=0"];
    let result =
        cluster.csv("client", &cluster.script("write.sql", &script), &[&usual, &small[..], flags].concat());
    assert!(result.ends_with(&format!("n,s\n{ROWS},{}\n", ROWS * (ROWS - 1) / 2)), "{query}: {result}");
    parquet_files(&target)
}

fn cluster_with_source() -> Cluster {
    let cluster = Cluster::start(3, 2);
    for file in 0..6 {
        let rows = format!("SELECT id, id % 30 AS day FROM range({file}, {ROWS}, 6)");
        write_parquet(&rows, &cluster.dir().join(format!("source/{file}.parquet")));
    }
    cluster
}

#[test]
fn few_rows_make_few_files_and_a_large_partition_has_several_writers() {
    let cluster = cluster_with_source();
    let by_day = "PARTITIONED BY (day)";
    let grouped = "SELECT id, day, count(*) AS n FROM source GROUP BY id, day";
    assert_eq!(files_written(&cluster, grouped, by_day, &[]), 30);
    assert_eq!(files_written(&cluster, "SELECT * FROM source", by_day, &[]), 30);
    assert_eq!(files_written(&cluster, grouped, "", &[]), 1);
    assert_eq!(files_written(&cluster, "SELECT /*+ REPARTITION(2) */ * FROM source", "", &[]), 2);

    let one_day = "SELECT id, day / 100 > 1 AS day FROM source";
    let files = files_written(&cluster, one_day, by_day, &["--conf=firesteel.staged.bytesPerTask=200k"]);
    assert!((3..20).contains(&files), "{files}");
}

#[test]
fn a_repartition_decides_the_files_of_a_format_that_spark_lacks() {
    let cluster = cluster_with_source();
    let directory = cluster.dir().display();
    let script = format!(
        "INSERT OVERWRITE DIRECTORY '{directory}/target' USING arrow
         SELECT /*+ REPARTITION(1) */ * FROM parquet.`{directory}/source`"
    );
    let flags = ["--conf=firesteel.scan.bytesPerPartition=32k", "--conf=spark.sql.files.openCostInBytes=0"];
    cluster.csv("client", &cluster.script("arrow.sql", &script), &flags);

    let files =
        std::fs::read_dir(cluster.dir().join("target")).unwrap().map(|file| file.unwrap().file_name());
    let files = Vec::from_iter(
        files.filter_map(|name| name.into_string().ok()).filter(|name| name.ends_with(".arrow")),
    );
    assert!(!files.is_empty() && files.iter().all(|name| name.starts_with("part-00000-")), "{files:?}");
}

#[test]
fn merged_tasks_give_the_rows_of_the_planned_ones() {
    let cluster = cluster_with_source();
    let script = format!(
        "{SPREAD_SMALL_TABLES}CREATE TEMPORARY VIEW t USING parquet OPTIONS (path '{}/source');
         SELECT count(*), count(a.id), count(b.id) FROM t a FULL JOIN t b ON a.id = b.id * 2;
         SELECT count(*), sum(n * n) FROM (SELECT id % 1000, count(*) AS n FROM t GROUP BY 1);
         SELECT sum(id * place) FROM (SELECT id, rank() OVER (PARTITION BY day ORDER BY id) AS place FROM t);
         SELECT count(*) FROM t WHERE id + 1 NOT IN (SELECT id FROM t WHERE day < 10);
         SELECT count(*), max(n) FROM (SELECT id, count(*) AS n FROM t WHERE id % 7 > 7 GROUP BY id);",
        cluster.dir().display()
    );
    let run = |mode: &str| {
        let script = cluster.script(&format!("{mode}.sql"), &script);
        let mode = format!("--conf=firesteel.execution.mode={mode}");
        let many_tasks =
            ["--conf=firesteel.scan.bytesPerPartition=4k", "--conf=firesteel.staged.maxTasks=24"];
        cluster.csv("client", &script, &[&["--num-executors=2", &mode], &many_tasks[..]].concat())
    };
    assert_eq!(run("staged"), run("pipelined"));

    let status = named_application(&cluster, "staged.sql");
    let tasks = Vec::from_iter(stages(&status).filter_map(|stage| stage["task_count"].as_u64()));
    assert!(tasks.contains(&24) && tasks.iter().any(|count| (2..12).contains(count)), "{status:#}");
}
