"""Statements that Spark lets go wrong or answers otherwise, so that it cannot be their judge."""

import re
import sqlite3
from pathlib import Path

import pandas as pd
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql.functions import udf

first_session = SparkSession.builder.getOrCreate()


def refused(words):
    return pytest.raises(PySparkException, match=words)


def test_xml_that_nobody_could_read_is_not_written(tmp_path):
    with refused("control character"):
        first_session.sql("SELECT char(1) AS text").write.xml(str(tmp_path / "out"), rowTag="row")


def test_column_arguments_are_not_compared_as_one_column():
    one = first_session.range(1)
    other = first_session.range(2)
    with pytest.raises(ValueError, match="name their tables"):
        first_session.sql("FROM {a} SELECT * WHERE EXISTS (SELECT 1 FROM {b} WHERE {a.id} = {b.id})", a=one, b=other)


@pytest.mark.parametrize(
    ("query", "named"),
    [
        ("SELECT 'a' COLLATE UNICODE_CI", "the collation UNICODE_CI"),
        ("SELECT translate(c, 'a', 'b') FROM $t", "`translate` of a string with a collation"),
        ("SELECT collect_set(c) FROM $t", "`collect_set` of a string with a collation"),
        ("SELECT transform(array(1), x -> c) FROM $t", "`transform` of a string with a collation"),
        ("SELECT c FROM $t GROUP BY ROLLUP (c)", "rollup"),
        ("SELECT CAST(NULL AS ARRAY<STRING COLLATE UTF8_LCASE>)", "inside an array"),
        ("CREATE TABLE collated (c STRING COLLATE UTF8_LCASE) USING delta", "in a table of delta"),
    ],
)
def test_what_would_not_follow_a_collation_is_refused(query, named):
    with refused(named):
        first_session.sql(query.replace("$t", "(SELECT 'A' COLLATE UTF8_LCASE AS c)")).collect()


def thirds(spark, count):
    return spark.range(count).selectExpr("id", "id % 3 d")


@pytest.mark.parametrize(
    "options",
    [{"replaceWhere": "d = 0"}, {"txnAppId": "a", "txnVersion": 1}, {"delta.appendOnly": True}, {"replaceUsing": "d"}],
    ids=lambda options: next(iter(options)),
)
def test_plain_files_refuse_the_options_of_a_lake_table(tmp_path, options):
    spark = first_session.newSession()
    path = str(tmp_path / "days")
    thirds(spark, 9).write.saveAsTable("days", mode="overwrite", partitionBy="d")
    thirds(spark, 9).write.save(path, partitionBy="d")

    for mode in ["overwrite", "append"]:
        for write in [lambda to: to.saveAsTable("days"), lambda to: to.insertInto("days"), lambda to: to.csv(path)]:
            with refused("spark.sql.sources.default=delta"):
                write(thirds(spark, 1).write.mode(mode).options(**options))
    assert spark.table("days").count() == spark.read.load(path).count() == 9


def test_a_backfill_works_once_delta_is_the_default():
    spark = first_session.newSession()
    spark.conf.set("spark.sql.sources.default", "delta")
    thirds(spark, 9).write.saveAsTable("backfilled", partitionBy="d")
    thirds(spark, 1).write.saveAsTable("backfilled", mode="overwrite", replaceWhere="d = 0")
    spark.sql("CREATE TABLE checked (id BIGINT NOT NULL) TBLPROPERTIES (delta.appendOnly = true)")
    assert spark.table("backfilled").count() == 7


def test_a_mistyped_option_does_not_widen_an_overwrite_of_files(tmp_path):
    with refused("would overwrite rows"):
        thirds(first_session, 1).write.save(str(tmp_path), None, "overwrite", "d", partitionOverwritMode="dynamic")


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE TABLE strict (id BIGINT NOT NULL)",
        "CREATE TABLE strict (r ARRAY<STRUCT<id: BIGINT NOT NULL>>)",
        "CREATE TABLE strict (id BIGINT) TBLPROPERTIES (delta.appendOnly = true)",
        "CREATE TABLE strict TBLPROPERTIES (delta.enableChangeDataFeed = true) AS SELECT 1 id",
        "ALTER TABLE loose SET TBLPROPERTIES (delta.appendOnly = true)",
        "ALTER TABLE loose ADD COLUMNS (n INT NOT NULL)",
        "SELECT * FROM loose WITH ('readChangeFeed' = 'true')",
        "DELETE FROM loose",
    ],
)
def test_plain_files_refuse_the_promises_of_a_lake_table(statement):
    first_session.sql("CREATE TABLE IF NOT EXISTS loose (id BIGINT NOT NULL) USING parquet")
    with refused("spark.sql.sources.default=delta"):
        first_session.sql(statement).collect()
    assert not first_session.catalog.tableExists("strict")


@pytest.mark.parametrize("path", ["dbfs:/mnt/t", "dbfs:///mnt/t", "dbfs:mnt/t", "s3:/bucket/t", "s4://b/t", "C:\\t"])
def test_a_scheme_never_becomes_a_directory(path, tmp_path):
    spark = first_session.newSession()
    literal = path.replace("\\", "\\\\")
    stream = spark.readStream.format("rate").load().writeStream
    attempts = [
        lambda: spark.range(3).write.parquet(path),
        lambda: spark.range(3).write.save(path, "delta"),
        lambda: spark.range(3).write.saveAsTable("placed", path=path),
        lambda: spark.read.schema("id INT").csv(path).collect(),
        lambda: spark.sql(f"CREATE TABLE IF NOT EXISTS placed (a INT) USING delta LOCATION '{literal}'"),
        lambda: spark.sql(f"CREATE TABLE placed (a INT) USING parquet LOCATION '{literal}'"),
        lambda: spark.sql(f"CREATE DATABASE placed LOCATION '{literal}'"),
        lambda: spark.sql(f"INSERT OVERWRITE DIRECTORY '{literal}' USING json SELECT 1"),
        lambda: stream.start(str(tmp_path / "out"), checkpointLocation=path),
        lambda: spark.sparkContext.parallelize(["a"]).saveAsTextFile(path),
    ]
    for attempt in attempts:
        with pytest.raises(Exception, match=f"(?i)(file system|location|store).*{path.partition(':')[0]}|://"):
            attempt()
    assert not list(Path().glob("*:*"))


def test_a_catalog_does_not_lie_in_an_unknown_scheme():
    spark = first_session.newSession()
    spark.conf.set("spark.sql.catalog.lake", "org.apache.paimon.spark.SparkCatalog")
    spark.conf.set("spark.sql.catalog.lake.warehouse", "dbfs:/lake")
    with refused("no file system `dbfs:`"):
        spark.sql("CREATE TABLE lake.default.t (id INT)")


def description_of(table):
    details = dict(row[:2] for row in first_session.sql(f"DESCRIBE EXTENDED {table}").collect())
    return Path(details["Location"].removeprefix("file:")).parent / f"_tables/{table}.json"


@pytest.mark.parametrize("kind", ["parquet", "arrow"])
def test_a_replacement_that_ends_before_its_description_is_stored(tmp_path, kind):
    spark = first_session.newSession()
    spark.sql(f"CREATE TABLE torn_{kind} USING {kind} AS SELECT 1 AS old")
    description = description_of(f"torn_{kind}")

    def copy_description(number):
        (tmp_path / "announced").write_bytes(description.read_bytes())
        return number

    rows = spark.range(1).select(udf(copy_description, "long")("id").alias("new"))
    rows.write.saveAsTable(f"torn_{kind}", kind, "overwrite")
    description.write_bytes((tmp_path / "announced").read_bytes())
    assert [row.asDict() for row in spark.newSession().table(f"torn_{kind}").collect()] == [{"new": 0}]


@pytest.mark.parametrize(("mode", "days"), [("dynamic", [1, 2]), ("static", [2])])
def test_an_overwrite_of_a_table_of_release_0_3_needs_its_mode(mode, days):
    spark = first_session.newSession()
    spark.sql(f"CREATE TABLE old_{mode} USING parquet PARTITIONED BY (day) AS SELECT 1 AS id, 1 AS day")
    description = description_of(f"old_{mode}")
    description.write_text(re.sub(r'("created": *)\d+', r"\g<1>1798500000000000", description.read_text()))

    spark.sql(f"INSERT OVERWRITE old_{mode} PARTITION (day = 1) SELECT 1")
    with refused("AMBIGUOUS_OVERWRITE"):
        spark.sql(f"INSERT OVERWRITE old_{mode} SELECT 2, 2")
    spark.conf.set("spark.sql.sources.partitionOverwriteMode", mode)
    spark.sql(f"INSERT OVERWRITE old_{mode} SELECT 2, 2")
    assert sorted(row.day for row in spark.table(f"old_{mode}").collect()) == days


def test_keys_that_would_protect_rows_of_a_database_are_not_ignored(tmp_path):
    url, rows = f"jdbc:sqlite:{tmp_path}/db", first_session.range(3)
    rows.write.jdbc(url, "t")
    with refused("replaceWhere"):
        rows.limit(1).write.option("replaceWhere", "id = 0").jdbc(url, "t", "overwrite")
    with refused("secure_delete"):
        rows.limit(1).write.jdbc(f"{url}?secure_delete=true", "t", "overwrite")
    assert first_session.read.jdbc(url, "t").count() == 3


def test_the_schema_of_a_dataframe_promises_nothing():
    first_session.catalog.createTable("of_a_frame", schema=first_session.range(1).schema)
    first_session.sql("INSERT INTO of_a_frame VALUES (NULL)")


def test_a_directory_inside_a_listed_partition_is_not_read(tmp_path):
    (tmp_path / "day=1/backup").mkdir(parents=True)
    for name in ("day=1/f.json", "day=1/backup/f.json"):
        (tmp_path / name).write_text('{"id": 1}')
    first_session.sql(f"CREATE TABLE backed (id INT, day INT) USING json PARTITIONED BY (day) LOCATION '{tmp_path}'")
    first_session.sql("ALTER TABLE backed ADD PARTITION (day = 1)")
    assert first_session.table("backed").count() == 1


def test_a_subquery_deletes_no_row_that_the_collation_would_keep(tmp_path):
    with sqlite3.connect(tmp_path / "db") as database:
        database.executescript("CREATE TABLE o (id INTEGER PRIMARY KEY, s TEXT COLLATE NOCASE)")
        database.execute("INSERT INTO o VALUES (1, 'paid'), (2, 'PAID'), (3, 'open')")
    first_session.sql(f"CREATE TABLE cased USING jdbc OPTIONS (url 'jdbc:sqlite:{tmp_path}/db', dbtable 'o')")

    with refused("collation"):
        first_session.sql("DELETE FROM cased WHERE s <> (SELECT max(x) FROM VALUES ('paid') v(x))")
    assert first_session.table("cased").count() == 3


def test_a_pandas_function_may_concatenate_texts():
    frame = first_session.createDataFrame([(1, "a"), (1, "b")], "k int, s string")
    twice = frame.groupBy("k").applyInPandas(lambda rows: pd.concat([rows, rows]), frame.schema)
    assert sorted(row.s for row in twice.collect()) == ["a", "a", "b", "b"]


def test_a_default_in_another_programs_json_keeps_its_microseconds(tmp_path):
    (tmp_path / "other.json").write_text('{"id": 1}')
    time = "2024-01-01 10:00:00.123456"
    columns = f"id INT, a TIMESTAMP DEFAULT TIMESTAMP '{time}', b TIMESTAMP_NTZ DEFAULT TIMESTAMP_NTZ '{time}'"
    first_session.sql(f"CREATE TABLE timed ({columns}) USING json LOCATION '{tmp_path}'")
    assert tuple(first_session.sql("SELECT string(a), string(b) FROM timed").first()) == (time, time)
