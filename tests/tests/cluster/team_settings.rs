//! What a team has set counts under every name of the program, and what cannot be followed is refused.

use crate::local_mode::command_alone;
use firesteel_tests::cluster::{Cluster, Run, binary};
use firesteel_tests::pyspark::{installed, submit, with_workers};
use std::path::Path;

const SESSION: &str = "from pyspark.sql import SparkSession\nspark = SparkSession.builder.getOrCreate()\n";

fn run(home: &Path, arguments: &[&str]) -> Run {
    let mut command = command_alone(&binary("submit"), home);
    command.env("SPARK_CONF_DIR", home.join("spark")).env("HADOOP_CONF_DIR", home.join("hadoop"));
    Run::of(command.args(arguments).output().unwrap())
}

fn write(home: &Path, name: &str, text: &str) {
    let path = home.join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

#[test]
fn submit_reads_sparks_and_hadoops_files() {
    let Some(_) = installed("versions") else { return };
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    write(home, "spark/spark-defaults.conf", "spark.sql.sources.partitionOverwriteMode dynamic\n");
    let job = "for days in (3, 1):
    spark.range(days).selectExpr('id', 'id AS day').write.mode('overwrite').partitionBy('day').parquet('t')
print(spark.read.parquet('t').count())";
    write(home, "job.py", &format!("{SESSION}{job}"));
    assert_eq!(run(home, &["job.py"]).stdout, "3\n");

    let site = "<configuration><property><name>fs.defaultFS</name><value>unknown://lake</value></property></configuration>";
    write(home, "hadoop/core-site.xml", site);
    let sql = format!("INSERT OVERWRITE DIRECTORY '{}/t' USING parquet SELECT 1", home.display());
    let elsewhere = run(home, &["--master=local", "-e", &sql]);
    assert!(elsewhere.code == 1 && elsewhere.stderr.contains("unknown"), "{elsewhere:?}");
    assert!(home.join("t/day=2").exists());
}

#[test]
fn a_setting_that_protects_is_followed_or_fails_the_job() {
    let home = tempfile::tempdir().unwrap();
    let with = |setting: &str, sql: &str| {
        let flags = ["--master=local", "--conf=spark.bank.pin=1234", "-o", "csv"];
        run(home.path(), &[&flags[..], &["--conf", setting, "-e", sql]].concat())
    };

    for setting in [
        "spark.io.encryption.enabled=true",
        "spark.redaction.string.regex=[0-9]{16}",
        "spark.sql.redaction.string.regex=[0-9]{16}",
        "spark.sql.extensions=io.delta.sql.DeltaSparkSessionExtension,com.example.RowFilters",
        "spark.sql.restrictedMode.enabled=true",
    ] {
        let refused = with(setting, "SELECT 1");
        let key = setting.split_once('=').unwrap().0;
        assert!(
            refused.code != 0 && refused.stdout.is_empty() && refused.stderr.contains(key),
            "{refused:?}"
        );
    }

    let join =
        |rest: &str| with("spark.sql.crossJoin.enabled=false", &format!("FROM range(1) a {rest}")).code;
    assert_eq!(
        ["JOIN range(1) b", "JOIN range(1) b USING (id)", "CROSS JOIN range(1) b"].map(join),
        [1, 0, 0]
    );

    let view = "CREATE TEMPORARY VIEW v AS SELECT 1; DROP TABLE v";
    assert!(with("spark.sql.dropTableOnView.enabled=false", view).stderr.contains("depend on it"));
    assert_eq!(with("spark.authenticate=true", "SELECT 1 AS n").stdout, "n\n1\n");
    assert_eq!(
        with("spark.redaction.regex=(?i)PIN$", "SET spark.bank.pin").stdout,
        "key,value\nspark.bank.pin,***\n"
    );
}

#[test]
fn a_cluster_without_security_refuses_a_job_that_asks_for_it() {
    let Some(cluster) = with_workers(Cluster::start(0, 1), 1) else { return };
    let submitted = cluster.run(["--conf=spark.network.crypto.enabled=true", "-e", "SELECT 1"]);
    assert!(submitted.code == 2 && submitted.stderr.contains("has no security"), "{submitted:?}");

    let script =
        SESSION.replace("builder", "builder.config('spark.authenticate', 'true')") + "spark.range(1).show()";
    let built = Run::of(submit(&cluster, &[], &cluster.script("job.py", &script)).output().unwrap());
    assert!(built.code == 1 && built.stderr.contains("has no security"), "{built:?}");
}

#[test]
fn what_would_run_only_in_part_or_for_real_does_not_start() {
    let Some(_) = installed("versions") else { return };
    let home = tempfile::tempdir().unwrap();
    let home = home.path();
    write(home, "erase.py", "# Databricks notebook source\n# MAGIC %sql\n# MAGIC DELETE FROM t\n");
    write(
        home,
        "load.sql",
        "-- Databricks notebook source\nSELECT 1;\n\n-- MAGIC %python\n-- MAGIC load()\n",
    );
    write(
        home,
        "job.py",
        "# Databricks notebook source\n# MAGIC %md # Title\nimport sys, pyspark\nprint(sys.argv[1:])",
    );

    for (arguments, cause) in [
        (&["erase.py"][..], "erase.py:2: this is an exported notebook, and its %sql cell"),
        (&["--master=local", "load.sql"], "load.sql:4: this is an exported notebook"),
        (&["job.py", "--shadow", "trial"], "--shadow stands behind the script"),
    ] {
        let refused = run(home, arguments);
        assert!(refused.code == 2 && refused.stderr.contains(cause), "{refused:?}");
    }
    assert_eq!(run(home, &["job.py", "--", "--shadow", "x"]).stdout, "['--shadow', 'x']\n");
}

#[test]
fn a_frozen_clock_stops_no_query() {
    let Some(_) = installed("versions") else { return };
    let home = tempfile::tempdir().unwrap();
    let job = "from unittest import mock
with mock.patch('time.time', return_value=1.7e9):
    print(spark.conf.get('spark.sql.ansi.enabled'), spark.range(3).schema.names, len(spark.range(3).collect()))";
    write(home.path(), "job.py", &format!("{SESSION}{job}"));

    assert_eq!(run(home.path(), &["--timeout=60s", "job.py"]).stdout, "true ['id'] 3\n");
}
