//! Delta tables. Spark with Delta's connector has recorded the answers and made the tables of `tests/pyspark/delta`.

use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::pyspark::{file, installed, printed, submit, with_workers};
use firesteel_tests::s3;
use std::path::Path;
use std::process::Command;

/// The endpoint for statements that name no store.
const NO_STORE: &str = "http://127.0.0.1:1";

/// `submit` of a script that may import `delta` and `deltalake`.
fn with_delta(cluster: &Cluster, script: &Path) -> Command {
    let mut command = submit(cluster, &[], script);
    command.env("PYTHONPATH", installed("delta").expect("PySpark's environment has it"));
    command
}

fn check(cluster: &Cluster, name: &str) -> Command {
    with_delta(cluster, &file(&format!("delta/checks/{name}.py")))
}

fn sql(cluster: &Cluster, statements: &str) -> Run {
    let mut submit = cluster.submit(["-o", "csv", "-e", statements]);
    Run::of(s3::reach(&mut submit, NO_STORE).current_dir(cluster.dir()).output().expect("submit runs"))
}

/// The last result of a script that has to succeed.
fn last_rows(run: &Run) -> &str {
    assert_eq!(run.code, 0, "{}", run.stderr);
    run.stdout.trim_end().rsplit("\n\n").next().unwrap_or_default()
}

#[test]
fn deltalake_and_firesteel_change_a_table_in_turn_and_read_the_same_rows() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let steps = firesteel_tests::rounds("25", "100");
    assert_eq!(
        printed(check(&cluster, "in_turn").arg(cluster.dir()).args(["1", steps])),
        format!("{steps} steps agree\n")
    );
}

#[test]
fn tables_that_spark_has_made_are_read_and_changed() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };
    let tables = tempfile::tempdir_in(cluster.dir()).unwrap();
    printed(
        Command::new("tar").arg("-xzf").arg(file("delta/checks/made.tar.gz")).arg("-C").arg(tables.path()),
    );
    let step = |name: &str| printed(check(&cluster, "exchange").arg(tables.path()).arg(name));
    let recorded = |name: &str| std::fs::read_to_string(file(&format!("delta/checks/{name}.txt"))).unwrap();
    assert_eq!(step("show"), recorded("made"));
    let checksum = tables.path().join("plain/_delta_log/._last_checkpoint.crc");
    std::fs::write(&checksum, "crc").unwrap();
    step("change");
    assert_eq!(step("show"), recorded("changed"));
    assert!(!checksum.exists(), "Hadoop's checksum has outlived its file");
}

#[test]
fn a_quoted_path_reads_a_table_and_no_parquet_write_bypasses_the_log() {
    let cluster = Cluster::start(2, 1);
    let run = |statements| sql(&cluster, statements);
    last_rows(&run("CREATE TABLE delta.`lake/t` USING delta AS SELECT id AS n FROM range(1, 5);
         DELETE FROM delta.`lake/t` WHERE n = 2; INSERT INTO delta.`lake/t` VALUES (10)"));
    for (statement, cause) in [
        (
            "CREATE TABLE plain (n BIGINT) USING parquet LOCATION 'lake/t'; INSERT INTO plain VALUES (1)",
            "Delta",
        ),
        ("INSERT OVERWRITE DIRECTORY 'lake/t' USING parquet SELECT 1 AS n", "Delta"),
        (
            "INSERT OVERWRITE DIRECTORY 'lake/t/_delta_log' USING json SELECT 1 AS n",
            "lies in a table of Delta",
        ),
        (
            "INSERT OVERWRITE DIRECTORY 'lake/t/p=1/q=2' USING parquet SELECT 1 AS n",
            "lies in a table of Delta",
        ),
        ("INSERT OVERWRITE plain VALUES (1)", "Delta"),
        ("CREATE OR REPLACE TABLE plain USING csv LOCATION 'lake/t' AS SELECT 1 AS n", "Delta"),
        ("SELECT * FROM parquet.`lake/t`", "Delta"),
        ("CREATE TEMP VIEW v AS SELECT 1; SELECT * FROM v VERSION AS OF 0", "no lake table"),
    ] {
        let refused = run(statement);
        assert!(refused.code == 1 && refused.stderr.contains(cause), "{statement}: {}", refused.stderr);
    }
    assert_eq!(last_rows(&run("SELECT sum(n) AS total FROM 'lake/t/'")), "total\n18");
}

#[test]
fn the_example_can_be_run_again() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scripts/examples/medallion.py");
    let events = cluster.dir().join("events.json");
    let line = |id: u8, amount: u8, minute: u8| {
        format!(
            "{{\"order_id\": {id}, \"region\": \"north\", \"amount\": {amount}, \"changed_at\": \"2026-01-01T10:0{minute}:00\"}}\n"
        )
    };
    for (lines, revenue) in [
        ([line(1, 5, 0), line(1, 7, 2), line(2, 1, 0)], "8.00"),
        ([line(1, 6, 1), line(2, 2, 3), line(3, 10, 3)], "19.00"),
    ] {
        std::fs::write(&events, lines.concat()).unwrap();
        let shown = printed(with_delta(&cluster, &example).arg(&events).arg(cluster.dir().join("lake")));
        assert!(shown.contains(&format!(" {revenue}|")), "{shown}");
    }
}

#[test]
fn dbts_incremental_models_and_snapshots_run_twice() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    assert_eq!(printed(&mut submit(&cluster, &[], &file("dbt/twice.py"))), "both runs are right\n");
}

#[test]
fn a_value_that_does_not_fit_and_a_random_condition_change_nothing() {
    let cluster = Cluster::start(1, 1);
    let run = |statements| sql(&cluster, statements);
    last_rows(&run(
        "CREATE TABLE delta.`lake/t` (n INT, s VARCHAR(3)) USING delta; INSERT INTO delta.`lake/t` VALUES (1, 'a')",
    ));
    for (statement, condition) in [
        ("INSERT INTO delta.`lake/t` VALUES (2, 'long')", "EXCEED_LIMIT_LENGTH"),
        ("UPDATE delta.`lake/t` SET s = s || 'long'", "EXCEED_LIMIT_LENGTH"),
        ("UPDATE delta.`lake/t` SET n = 2 WHERE rand() < 2", "NON_DETERMINISTIC"),
        ("DELETE FROM delta.`lake/t` WHERE n IN (SELECT 1 WHERE length(uuid()) > 0)", "NON_DETERMINISTIC"),
        (
            "MERGE INTO delta.`lake/t` USING (SELECT rand() AS r) ON r < 2 WHEN MATCHED AND rand() < 2 THEN DELETE",
            "NON_DETERMINISTIC",
        ),
        (
            "MERGE INTO delta.`lake/t` USING (SELECT 9999999999 AS big) ON n = 1 WHEN MATCHED THEN UPDATE SET n = big",
            "CAST_OVERFLOW",
        ),
    ] {
        let refused = run(statement);
        assert!(refused.code == 1 && refused.stderr.contains(condition), "{statement}: {}", refused.stderr);
    }
    assert_eq!(last_rows(&run("SELECT * FROM delta.`lake/t`")), "n,s\n1,a");
}

/// Delta on Spark has no subqueries in these statements, so it cannot record the answers.
#[test]
fn a_condition_that_is_null_through_a_subquery_deletes_nothing() {
    let statements =
        "CREATE TABLE delta.`lake/t` USING delta AS SELECT * FROM VALUES (1), (2), (4), (NULL) AS v(n);
        DELETE FROM delta.`lake/t` WHERE n NOT IN (SELECT * FROM VALUES (1), (NULL));
        DELETE FROM delta.`lake/t` WHERE n NOT IN (SELECT 1) AND n < (SELECT max(n) FROM delta.`lake/t`);
        SELECT count(*) AS rows, sum(n) AS total FROM delta.`lake/t`";
    assert_eq!(last_rows(&sql(&Cluster::start(1, 1), statements)), "rows,total\n3,5");
}
