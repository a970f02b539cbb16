//! Table formats on executors: one implementation serves scripts and programs, all tasks write, and a write commits once.

use firesteel_tests::cluster::{Cluster, Started, example};
use firesteel_tests::{hold, procs};
use rustix::process::Signal;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

const ROWS: u64 = 4000;
/// So that a few kilobytes are worth several tasks.
const FLAGS: [&str; 9] = [
    "--conf",
    "firesteel.test.functions=true",
    "--conf",
    "firesteel.scan.bytesPerPartition=1k",
    "--conf=spark.sql.files.openCostInBytes=0",
    "-q",
    "-o",
    "csv",
    "--num-executors=2",
];

/// The numbers below [`ROWS`] in four files.
fn numbers(cluster: &Cluster) -> String {
    let directory = cluster.dir().join("numbers");
    std::fs::create_dir(&directory).unwrap();
    for file in 0..4 {
        let rows: String = (file..ROWS).step_by(4).map(|n| format!("{n}\n")).collect();
        std::fs::write(directory.join(format!("{file}.csv")), format!("n\n{rows}")).unwrap();
    }
    format!("'{}/'", directory.display())
}

fn sql(cluster: &Cluster, statements: &str) -> String {
    let run = cluster.run(FLAGS.iter().chain(&["-e", statements]));
    assert_eq!(run.code, 0, "{statements}: {}\n{}", run.stderr, cluster.logs());
    run.stdout
}

/// How many files each commit of a `test_log` table has added.
fn commits(table: &Path) -> Vec<usize> {
    let files = |number: usize| {
        let commit: Value =
            serde_json::from_slice(&std::fs::read(table.join(format!("log/{number}"))).ok()?).unwrap();
        Some(commit["files"].as_array().unwrap().len())
    };
    (0..).map_while(files).collect()
}

fn totals(copies: u64) -> String {
    format!("c,d,s\n{},{ROWS},{}\n", copies * ROWS, copies * ROWS * (ROWS - 1) / 2)
}

const TOTALS: &str = "SELECT count(*) AS c, count(DISTINCT n) AS d, sum(n) AS s FROM";

#[test]
fn a_connector_in_one_file_is_created_altered_and_merged_into() {
    let warehouse = tempfile::tempdir().unwrap();
    let cluster =
        Cluster::start_replicated_with(1, 2, 1, &["--warehouse", warehouse.path().to_str().unwrap()]);
    let statements = "
        CREATE TABLE t (id INT, v STRING) USING test_log;
        INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c');
        ALTER TABLE t ADD COLUMN n INT;
        MERGE INTO t USING (VALUES (2, 'B', 20), (3, NULL, 30), (4, 'D', 40)) s(id, v, n) ON t.id = s.id
            WHEN MATCHED AND s.v IS NULL THEN DELETE
            WHEN MATCHED THEN UPDATE SET *
            WHEN NOT MATCHED THEN INSERT *;
        SELECT * FROM t ORDER BY id";

    assert_eq!(sql(&cluster, statements), "id,v,n\n1,a,\n2,B,20\n4,D,40\n");

    let refused = cluster.run(FLAGS.iter().chain(&["-e", "OPTIMIZE t"]));
    assert!(refused.stderr.contains("has no OPTIMIZE"), "{}", refused.stderr);
}

#[test]
fn a_format_of_the_registry_serves_scripts_and_programs() {
    let warehouse = tempfile::tempdir().unwrap();
    let cluster =
        Cluster::start_replicated_with(1, 2, 1, &["--warehouse", warehouse.path().to_str().unwrap()]);
    let (numbers, table) = (numbers(&cluster), cluster.dir().join("t"));
    let at = table.display();

    let script = format!(
        "CREATE TABLE t USING test_log LOCATION '{at}' AS SELECT * FROM {numbers}; INSERT INTO t SELECT * FROM t; {TOTALS} t;
         EXPLAIN SELECT count(*) FROM t"
    );
    let printed = sql(&cluster, &script);
    assert!(printed.starts_with(&totals(2)), "{printed}");
    assert!(printed.contains("SplitScanExec: format=test_log") && printed.contains("t1:"), "{printed}");

    let again = format!(
        "CREATE TABLE shared USING test_log LOCATION '{at}'; INSERT INTO shared SELECT id FROM range({ROWS}); {TOTALS} test_log.`{at}`"
    );
    assert!(sql(&cluster, &again).ends_with(&totals(3)));

    let program = |statement: &str| {
        let run = cluster.run(FLAGS[..5].iter().copied().chain([
            example("total").to_str().unwrap(),
            "2",
            statement,
        ]));
        assert_eq!(run.code, 0, "{statement}: {}", run.stderr);
        run.stdout
    };
    program(&format!("INSERT INTO t SELECT * FROM {numbers}"));
    assert_eq!(sql(&cluster, &format!("{TOTALS} t")), totals(4));
    assert_eq!(program("SELECT count(n) FROM shared"), format!("{}\n", 4 * ROWS));

    // Each task has two partitions, and each partition a file.
    let commits = commits(&table);
    assert!(matches!(commits[..], [(4..), (4..), _, (4..)]), "{commits:?}");
}

#[test]
fn a_write_commits_once_although_an_executor_is_killed() {
    let cluster = Cluster::start(2, 1);
    let numbers = numbers(&cluster);
    for (mode, format) in [("pipelined", "TEST_LOG"), ("staged", "TEST_LOG"), ("staged", "PARQUET")] {
        let name = format!("{mode}-{format}");
        let (table, signals) =
            (cluster.dir().join(&name), hold::signals(&cluster, &format!("signals-{name}")));
        let (at, mode) = (table.display(), format!("firesteel.execution.mode={mode}"));
        let script = format!(
            "DROP TABLE IF EXISTS t;
             CREATE TABLE t USING {format} LOCATION '{at}' AS SELECT test_hold(n, 7, '{}') AS n FROM {numbers}; {TOTALS} t",
            signals.display()
        );
        let mut submit = cluster.submit(FLAGS.iter().chain(&["--conf", &mode, "-e", &script]));
        let submit = Started::of(submit.current_dir(cluster.dir()));
        let victim = *hold::wait(&cluster, &signals, 1).first().unwrap();
        procs::kill(cluster.executor(victim).pid, Signal::KILL);
        hold::go(&signals);
        let run = submit.finish();
        assert_eq!(run.stdout, totals(1), "{name}: {}\n{}", run.stderr, cluster.logs());
        if format == "TEST_LOG" {
            assert_eq!(commits(&table).len(), 1, "{name}");
        } else {
            let names = std::fs::read_dir(&table)
                .unwrap()
                .map(|file| file.unwrap().file_name().into_string().unwrap())
                .filter(|name| name != "_SUCCESS");
            let partitions: BTreeSet<String> =
                names.map(|name| name[.."part-00000".len()].to_owned()).collect();
            assert!(
                partitions.len() > 2 && partitions.iter().all(|name| name.starts_with("part-")),
                "{partitions:?}"
            );
        }
        cluster.assert_clean();
    }
}
