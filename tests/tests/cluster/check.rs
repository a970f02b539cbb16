//! `firesteel check`. A line with `=> SEVERITY WORDS` in a comment has that finding, and no other line has one.

use crate::local_mode::run_alone;
use firesteel_tests::cluster::binary;
use firesteel_tests::pyspark;
use std::collections::BTreeMap;

const SCRIPT: &str = r#"
import pyspark.sql.functions as F
from pyspark.dbutils import DBUtils  # => refused no pyspark.dbutils
open("it has run", "w")

spark = (
    SparkSession.builder.config("spark.sql.shuffle.partitions", 8)
    .config("spark.sql.ansi.enabled", "perhaps")  # => refused spark.sql.ansi.enabled
    .config("spark.sql.shufle.partitions", "8")  # => warning spark.sql.shuffle.partitions
    .config("spark.hadoop.fs.s3a.secret.key", "hunter2")
    .getOrCreate()
)
spark.conf.set("spark.sql.session.timeZone", zone())  # => unknown computed

TABLE = "sales"
spark.sql(f"""
    SELECT upper(name), own(name), in_sql(1), rank() OVER (ORDER BY 1),
        reflect('java.util.UUID', 'randomUUID')  -- => refused reflect
    FROM {TABLE}""")
spark.sql(f"SELECT * FROM {table()} {where()} LIMIT {n}")  # => unknown put together
spark.sql("SELECT * FROM {df} WHERE a = :a", df=df, args=values)  # => unknown put together
spark.sql(f"CREATE TABLE t (a {kind()}) USING {format()}")  # => unknown put together
duckdb.sql("FROM 'a.csv' SELECT $1")  # => unknown put together
spark.sql("SELEKT 1")  # => refused SELEKT
spark.udf.register("own", len)
df.select(F.upper("a"), F.col("b"), F.pandas_udf(f), F.expr("a + 1 AS b"))
df.select(F.count_min_sketch("a", 0.1, 0.9))  # => refused count_min_sketch
df.selectExpr("*", "of_the_catalog(a)")  # => unknown of_the_catalog

reader = spark.read.format("snowflake")  # => refused snowflake
reader.option("sfURL", "x").load()
spark.read.csv("a.csv", header=True, mode="FAILFAST").write.mode("append").format("noop").save()
spark.read.format("libsvm").load("a.txt").write.format("hive").saveAsTable("t")
spark.read.option("haeder", True).csv("a.csv")  # => warning header
spark.read.option("badRecordsPath", f"{spark}/bad").json("a")  # => refused badRecordsPath
spark.read.options(skipRows=2).csv("a.csv")  # => refused skipRows
spark.read.format("delta").option("basePath", "/").load("t")  # => refused basePath
spark.readStream.format("kafka").option("subscribe", "t").load().writeStream.format("console").start()
df.write.mode("overwrite").option("replaceWhere", f"d = {day}").saveAsTable("t")  # => refused sources.default=delta
df.write.option("txnAppId", "load").parquet("t")  # => refused sources.default=delta
df.write.format("delta").option("replaceWhere", f"d = {day}").save(f"s3://bucket/{name}")
df.write.parquet(f"dbfs:/mnt/exports/{day}")  # => refused dbfs:
spark.read.csv(["a.csv", "s3:/bucket/t"])  # => refused two slashes
df.writeStream.format("delta").start("t", checkpointLocation="dbfs:///c")  # => refused dbfs:
spark.read.jdbc(f"jdbc:oracle:thin:scott/hunter2@{host}", "t")  # => warning jdbc:oracle
spark.read.jdbc(f"jdbc:postgresql://{host}/shop", "t")

jvm = spark._jvm
jvm.org.apache.hadoop.fs.Path("/t").getFileSystem(spark._jsc.hadoopConfiguration())
jvm.com.example.Scorer.score(df._jdf)  # => refused com.example.Scorer.score
try:
    jvm.com.example.Optional()  # => warning com.example.Optional
except TypeError:
    pass
spark.sparkContext.newAPIHadoopFile("p")  # => refused newAPIHadoopFile

# MAGIC %run ./setup  # => refused exported notebook
"#;

const SQL: &str = "
CREATE FUNCTION in_sql(n INT) RETURN n;
CREATE TABLE t (a INT) USING iceberg PARTITIONED BY (bucket(4, a));
CREATE TABLE u (a INT) USING bigquery; -- => refused bigquery
CREATE TABLE strict (a INT NOT NULL); -- => refused sources.default=delta
CREATE TABLE kept (a INT) TBLPROPERTIES (delta.appendOnly = true); -- => refused sources.default=delta
CREATE TABLE plain (a INT NOT NULL) USING parquet;
DELETE FROM plain; -- => refused sources.default=delta
DELETE FROM t;
CREATE TABLE o (a INT) USING delta LOCATION 'dbfs:/mnt/prod/orders'; -- => refused dbfs:
SELECT * FROM delta.`dbfs:/mnt/prod/orders`; -- => refused dbfs:
SELECT * FROM range(3) LATERAL VIEW explode(array(1)) AS x
WHERE day = '${day}' -- => unknown put together
  AND java_method('a', 'b') = 1; -- => refused java_method
";

const SETTINGS: &str = "
spark.executor.memory 4g
spark.sql.extensions com.example.Masks # => refused spark.sql.extensions
spark.redaction.string.regex [0-9]+ # => refused spark.redaction.string.regex
spark.sql.ansi.enabled=perhaps # => refused spark.sql.ansi.enabled
";

/// In one line, and its finding is in the first line of a cell.
const NOTEBOOK: &str = r##"{"cells": [{"cell_type": "code", "source": ["%pip install x\n", "!ls"]}, {"cell_type": "code", "source": "spark.sql('SELEKT') # => refused SELEKT\n"}]}"##;

#[test]
fn each_refusal_is_found_in_its_line_and_nothing_runs() {
    let Some(_) = pyspark::installed("versions") else { return };
    let home = tempfile::tempdir().unwrap();
    let command = home.path().join("firesteel");
    std::os::unix::fs::symlink(binary("submit"), &command).unwrap();

    let mut expected = BTreeMap::new();
    let files = [("a.py", SCRIPT), ("b.SQL", SQL), ("spark-defaults.conf", SETTINGS), ("c.ipynb", NOTEBOOK)];
    for (name, text) in files {
        std::fs::write(home.path().join(name), text.replace('\n', "\r\n")).unwrap();
        for (number, line) in (1..).zip(text.lines()) {
            let mark = line.split_once("=> ").and_then(|(_, mark)| mark.split('\\').next()?.split_once(' '));
            expected.extend(mark.map(|mark| ((name.to_owned(), number), mark)));
        }
    }

    let run = run_alone(&command, home.path(), &["check", ".", "-o", "json"]);
    assert_eq!(run.code, 1, "{}", run.stderr);
    assert!(!run.stdout.contains("hunter2") && !home.path().join("it has run").exists());

    let report: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    for cause in report["causes"].as_array().unwrap() {
        for place in cause["places"].as_array().unwrap() {
            let key = (place["file"].as_str().unwrap().to_owned(), place["line"].as_u64().unwrap());
            let Some((severity, words)) = expected.remove(&key) else { panic!("a false alarm: {cause}") };
            let message = cause["message"].as_str().unwrap();
            assert!(cause["severity"] == severity && message.contains(words), "{words}: {cause}");
        }
    }
    assert_eq!(expected, BTreeMap::new(), "these were not found");
}
