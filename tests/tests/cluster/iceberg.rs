//! Iceberg and Paimon tables. Spark with their connectors has made the tables of `tests/pyspark/{iceberg,paimon}/checks`.

use firesteel_tests::cluster::{Cluster, Run};
use firesteel_tests::lake::Format;
use firesteel_tests::pyspark::{file, installed, printed, submit, with_workers};
use firesteel_tests::s3::{self, S3};
use firesteel_tests::{Share, pytest, rounds};
use std::path::Path;
use std::process::Command;

const ICEBERG_TABLES: [&str; 5] = ["plain", "positions", "equality", "vectors", "upgraded"];

/// `submit` of a script that may import the format's Python library.
fn check(cluster: &Cluster, format: Format, flags: &[&str], name: &str) -> Command {
    let mut command = submit(cluster, flags, &file(&format!("{}/checks/{name}.py", format.name())));
    command.env("PYTHONPATH", installed(format.name()).expect("PySpark's environment has it"));
    command
}

fn unpack(format: Format, into: &Path) {
    let archive = file(&format!("{}/checks/made.tar.gz", format.name()));
    printed(Command::new("tar").arg("-xzf").arg(archive).arg("-C").arg(into));
}

fn recorded(format: Format) -> String {
    let read = |name| std::fs::read_to_string(file(&format!("{}/checks/{name}.txt", format.name()))).unwrap();
    read("made") + &read("changed")
}

/// With a catalog `lake` in the cluster's directory.
fn sql(cluster: &Cluster, format: Format, statements: &str) -> Run {
    let mut submit =
        cluster.submit(format.settings(&format!("{}/{}", cluster.dir().display(), format.name())));
    Run::of(
        submit
            .args(["-o", "csv", "-e", statements])
            .current_dir(cluster.dir())
            .output()
            .expect("submit runs"),
    )
}

#[track_caller]
fn last_rows(run: Run) -> String {
    assert_eq!(run.code, 0, "{}", run.stderr);
    run.stdout.trim_end().rsplit("\n\n").next().unwrap_or_default().to_owned()
}

#[test]
fn pyiceberg_and_firesteel_change_a_table_in_turn_and_read_the_same_rows() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    for (catalog, steps) in [("sql", rounds("25", "100")), ("rest", rounds("12", "20"))] {
        let mut in_turn = check(&cluster, Format::Iceberg, &[], "in_turn");
        assert_eq!(
            printed(in_turn.arg(catalog).arg(cluster.dir()).args(["1", steps])),
            format!("{steps} steps agree\n")
        );
    }
}

#[test]
fn pypaimon_and_firesteel_change_a_table_in_turn_and_read_the_same_rows() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut in_turn = check(&cluster, Format::Paimon, &[], "in_turn");
    let steps = rounds("25", "100");
    assert_eq!(printed(in_turn.arg(cluster.dir()).args(["1", steps])), format!("{steps} steps agree\n"));
}

#[test]
fn sql_and_rest_catalogs_commit_several_tables_or_none() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let mut command = submit(&cluster, &[], &pytest::runner());
    command.env("PYTHONPATH", installed("iceberg").expect("PySpark's environment has it"));
    pytest::assert_passes(&mut command, "iceberg/checks/test_catalog.py", Share::half());
}

/// They have position deletes, equality deletes, deletion vectors and renamed columns. Every input is distributed.
#[test]
fn iceberg_tables_that_spark_has_made_are_read_and_changed() {
    let (Some(cluster), Some(s3)) = (with_workers(Cluster::start(0, 1), 2), S3::start()) else { return };
    let tables = tempfile::tempdir_in(cluster.dir()).unwrap();
    unpack(Format::Iceberg, tables.path());
    s3.make_bucket("lake");
    for name in
        printed(Command::new("find").arg(tables.path()).args(["-type", "f", "-printf", "%P\\n"])).lines()
    {
        let key = name.replace('%', "%25").replace('+', "%2B");
        s3.put(&format!("lake/made/{key}"), &std::fs::read(tables.path().join(name)).unwrap());
    }
    let flags =
        [&firesteel_tests::matrix::SPREAD[..], &["--conf", "spark.sql.files.openCostInBytes=0"]].concat();
    let mut exchange = check(&cluster, Format::Iceberg, &flags, "exchange");
    let names = Share::of(0, 5).take(ICEBERG_TABLES);
    exchange.env("EXCHANGE_TABLES", names.join(","));
    let shown =
        printed(s3::reach(&mut exchange, &s3.endpoint()).args(["s3://lake/made", "show", "change", "show"]));

    // Each `show` prints six lines about a table, and the first begins with its name.
    let recorded = recorded(Format::Iceberg);
    let lines = Vec::from_iter(recorded.split_inclusive('\n'));
    let of_share = lines.chunks(6).filter(|lines| names.iter().any(|name| lines[0].starts_with(name)));
    assert_eq!(shown, String::from_iter(of_share.flatten().copied()));
}

#[test]
fn paimon_tables_that_spark_has_made_are_read_and_changed() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 2) else { return };
    let tables = tempfile::tempdir_in(cluster.dir()).unwrap();
    unpack(Format::Paimon, tables.path());
    let shown = printed(
        check(&cluster, Format::Paimon, &[], "exchange").arg(tables.path()).args(["show", "change", "show"]),
    );
    assert_eq!(shown, recorded(Format::Paimon));
}

#[test]
fn tables_of_catalogs_of_the_warehouse_and_in_directories_are_read_and_written() {
    let cluster = Cluster::start(2, 1);
    for format in [Format::Iceberg, Format::Paimon] {
        let (run, name) = (|statements: &str| sql(&cluster, format, statements), format.name());
        last_rows(run(&format!(
            "CREATE TABLE of_{name} USING {name} LOCATION 'of_{name}' AS SELECT id AS n FROM range(1, 5);
             DELETE FROM {name}.`./of_{name}` WHERE n = 2; CREATE DATABASE lake.db;
             CREATE TABLE lake.db.t PARTITIONED BY (odd) AS SELECT n, n % 2 AS odd FROM {name}.`./of_{name}`;
             CREATE TABLE {name}_t USING {name} AS SELECT 100L AS n; ALTER TABLE {name}_t ADD COLUMN s STRING"
        )));
        let totals = format!(
            "INSERT INTO lake.db.t VALUES (10, 0); INSERT INTO {name}_t VALUES (1, 'a'); SELECT (SELECT sum(n) FROM 'of_{name}/') AS a,
            (SELECT sum(n) FROM lake.db.t WHERE odd = 0) AS b, (SELECT sum(n) FROM {name}_t) AS c"
        );
        assert_eq!(last_rows(run(&totals)), "a,b,c\n8,14,101");

        for statement in [
            format!(
                "CREATE TABLE plain_{name} (n BIGINT) USING parquet LOCATION 'of_{name}'; INSERT INTO plain_{name} VALUES (1)"
            ),
            format!("INSERT OVERWRITE DIRECTORY 'of_{name}' USING parquet SELECT 1 AS n"),
            format!("SELECT * FROM parquet.`./of_{name}`"),
        ] {
            let refused = run(&statement);
            let is_named = refused.stderr.to_lowercase().contains(&format!("a table of {name}"));
            assert!(refused.code == 1 && is_named, "{}", refused.stderr);
        }
    }
}

#[test]
fn what_is_not_supported_is_refused_by_name_and_changes_nothing() {
    let cluster = Cluster::start(1, 1);
    for format in [Format::Iceberg, Format::Paimon] {
        last_rows(sql(
            &cluster,
            format,
            "CREATE DATABASE lake.db; CREATE TABLE lake.db.t PARTITIONED BY (p) AS SELECT 1 AS n, 'a' AS p",
        ));
    }
    printed(Command::new("cp").args(["-r", "iceberg/db/t", "copy"]).current_dir(cluster.dir()));
    for (format, statement, cause) in [
        (Format::Iceberg, "DELETE FROM iceberg.`./copy`", "a copy of"),
        (Format::Iceberg, "ALTER TABLE lake.db.t DROP COLUMN p", "partition spec"),
        (Format::Iceberg, "ALTER TABLE lake.db.t ALTER COLUMN n TYPE STRING", "widened"),
        (
            Format::Iceberg,
            "ALTER TABLE lake.db.t SET TBLPROPERTIES ('format-version' = 4)",
            "format version 4",
        ),
        (Format::Iceberg, "ALTER TABLE lake.db.t ADD PARTITION FIELD days(n)", "days(n)"),
        (
            Format::Iceberg,
            "ALTER TABLE lake.db.t SET TBLPROPERTIES ('s3.secret-access-key' = 'x')",
            "SECRET_IN_CATALOG",
        ),
        (Format::Iceberg, "SELECT * FROM lake.db.t VERSION AS OF 5", "no snapshot, branch or tag 5"),
        (
            Format::Iceberg,
            "WITH c AS (SELECT * FROM lake.db.t) SELECT * FROM c VERSION AS OF 5",
            "TIME_TRAVEL",
        ),
        (
            Format::Iceberg,
            "CALL lake.system.remove_orphan_files('db.t', current_timestamp())",
            "at least a day",
        ),
        (Format::Iceberg, "CREATE TABLE lake.db (n INT)", "other tables"),
        (
            Format::Iceberg,
            "CREATE TABLE u (n INT) USING parquet PARTITIONED BY (bucket(2, n))",
            "USING iceberg",
        ),
        (Format::Iceberg, "SET spark.sql.catalog.lake.type=nessie; SELECT * FROM lake.db.t", "type nessie"),
        (
            Format::Iceberg,
            "CREATE TABLE lake.db.u (n INT); START TRANSACTION; DELETE FROM lake.db.t; INSERT INTO lake.db.u VALUES (1)",
            "one transaction over",
        ),
        (Format::Paimon, "CREATE TABLE lake.db.u (n INT) TBLPROPERTIES ('primary-key' = 'n')", "primary-key"),
        (
            Format::Paimon,
            "ALTER TABLE lake.db.t SET TBLPROPERTIES ('deletion-vectors.enabled' = true)",
            "deletion-vectors",
        ),
        (Format::Paimon, "CREATE OR REPLACE TABLE lake.db.t AS SELECT 2 AS other", "DROP TABLE first"),
    ] {
        let refused = sql(&cluster, format, statement);
        assert!(refused.code == 1 && refused.stderr.contains(cause), "{statement}: {}", refused.stderr);
    }
    for format in [Format::Iceberg, Format::Paimon] {
        assert_eq!(last_rows(sql(&cluster, format, "SELECT * FROM lake.db.t")), "n,p\n1,a");
    }
}

#[test]
fn old_files_of_a_paimon_column_are_read_only_if_its_type_was_widened() {
    let cluster = Cluster::start(1, 1);
    let run = |statements| sql(&cluster, Format::Paimon, statements);
    let widened = run("CREATE DATABASE lake.db; CREATE TABLE lake.db.t AS SELECT 7 AS n;
        ALTER TABLE lake.db.t ALTER COLUMN n TYPE BIGINT; SELECT * FROM lake.db.t WHERE n > 6");
    assert_eq!(last_rows(widened), "n\n7");
    // Paimon itself allows this change.
    let schema = cluster.dir().join("paimon/db.db/t/schema/schema-1");
    std::fs::write(&schema, std::fs::read_to_string(&schema).unwrap().replace("BIGINT", "STRING")).unwrap();
    let refused = run("SELECT * FROM lake.db.t WHERE n > '10'");
    assert!(refused.code == 1 && refused.stderr.contains("column `n`"), "{}", refused.stderr);
}

#[test]
fn set_does_not_show_the_token_of_a_catalog() {
    let cluster = Cluster::start(1, 1);
    let statements = "SET spark.sql.catalog.other.token=hunter2; SET spark.sql.catalog.other.token; SET";
    let shown = sql(&cluster, Format::Iceberg, statements);
    assert_eq!(shown.stdout.matches("spark.sql.catalog.other.token,*").count(), 2, "{}", shown.stdout);
    assert!(!shown.stdout.contains("hunter2"), "{}", shown.stdout);
}
