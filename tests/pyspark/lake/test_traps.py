"""What has cost the users of other engines rows.

Each case has a table of its name, in the format LAKE_FORMAT and the new database LAKE_DATABASE.
"""

import math
import os
from datetime import date, datetime
from decimal import Decimal

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
FORMAT = os.environ["LAKE_FORMAT"]
DATABASE = os.environ["LAKE_DATABASE"]


@pytest.fixture
def t(request):
    spark.sql(f"CREATE DATABASE IF NOT EXISTS {DATABASE}")
    return f"{DATABASE}.{request.node.name}"


def rows(statement):
    return [tuple(row) for row in spark.sql(statement).collect()]


def same(found, expected):
    assert sorted(map(repr, found)) == sorted(map(repr, expected)), (found, expected)


def files(t):
    return spark.sql(f"DESCRIBE DETAIL {t}").first().numFiles


def test_merge_into_a_file_of_one_row_more_than_a_batch(t):
    spark.sql(f"CREATE TABLE {t} USING {FORMAT} AS SELECT id, 0 AS n FROM range(0, 8193, 1, 1)")
    assert files(t) == 1
    spark.sql(f"""MERGE INTO {t} t USING (SELECT id FROM range(8191, 8194)) s ON t.id = s.id
        WHEN MATCHED THEN UPDATE SET n = 1 WHEN NOT MATCHED THEN INSERT (id, n) VALUES (s.id, 2)""")
    same(rows(f"SELECT count(*), count(DISTINCT id) FROM {t}"), [(8194, 8194)])
    same(rows(f"SELECT * FROM {t} WHERE n > 0"), [(8191, 1), (8192, 1), (8193, 2)])


def test_merge_into_a_file_that_is_cut_among_tasks(t):
    """The task with the match is not the only one that has rows of the file to copy."""
    spark.sql(f"CREATE TABLE {t} (id LONG, text STRING) USING {FORMAT}")
    values = spark.range(0, 30000, 1, 1).selectExpr("id", "md5(string(id)) AS text")
    values.writeTo(t).option("parquet.block.size", 65536).append()
    cut = {"spark.sql.files.maxPartitionBytes": "128k", "spark.sql.files.openCostInBytes": "0"}
    for key, value in cut.items():
        spark.conf.set(key, value)
    assert files(t) == 1 and len(rows(f"SELECT DISTINCT spark_partition_id() FROM {t}")) > 1
    spark.sql(f"""MERGE INTO {t} t USING VALUES (7), (29999), (30000) s(id) ON t.id = s.id
        WHEN MATCHED AND s.id = 7 THEN DELETE WHEN MATCHED THEN UPDATE SET text = 'changed'
        WHEN NOT MATCHED THEN INSERT (id, text) VALUES (s.id, 'new')""")
    same(rows(f"SELECT count(*), count(DISTINCT id), count_if(id = 7) FROM {t}"), [(30000, 30000, 0)])
    same(rows(f"SELECT * FROM {t} WHERE text <> md5(string(id))"), [(29999, "changed"), (30000, "new")])
    for key in cut:
        spark.conf.unset(key)


def test_merge_of_a_random_source(t):
    """Each row of the source hits a random row of the table, or none. Computed twice, it would hit other files."""
    spark.sql(f"""CREATE TABLE {t} USING {FORMAT} PARTITIONED BY (p)
        AS SELECT id, -1L AS source, int(id DIV 50) AS p FROM range(600)""")
    source = "SELECT id * 100 + int(rand() * 100) + if(uuid() < '8', 1000, 0) AS id, id AS source, 0 AS p FROM range(6)"
    spark.sql(f"""MERGE INTO {t} t USING ({source}) s ON t.id = s.id
        WHEN MATCHED THEN UPDATE SET source = s.source WHEN NOT MATCHED THEN INSERT *""")
    same(rows(f"SELECT source FROM {t} WHERE source >= 0"), [(n,) for n in range(6)])
    same(rows(f"SELECT count(*), count(DISTINCT id) FROM {t} WHERE id < 1000"), [(600, 600)])


def test_conditions_that_are_null_and_two_matches(t):
    before = [(1, None), (2, 2), (None, 3)]
    spark.sql(f"CREATE TABLE {t} USING {FORMAT} AS SELECT * FROM VALUES (1, NULL), (2, 2), (NULL, 3) v(id, n)")
    try:
        spark.sql(
            f"MERGE INTO {t} t USING VALUES (2, 5), (2, 6) s(id, n) ON t.id = s.id WHEN MATCHED THEN UPDATE SET *"
        )
        raise AssertionError("two rows have updated one")
    except PySparkException as error:
        assert error.getSqlState() in ("21506", "23K01"), error
    same(rows(f"SELECT * FROM {t}"), before)
    spark.sql(f"""MERGE INTO {t} t USING VALUES (1, 1), (2, 1), (NULL, 4) s(id, n) ON t.id = s.id
        WHEN MATCHED AND t.n > s.n THEN DELETE WHEN NOT MATCHED THEN INSERT *""")
    spark.sql(f"UPDATE {t} SET id = 9 WHERE n <> 4")
    spark.sql(f"DELETE FROM {t} WHERE id > 1")
    same(rows(f"SELECT * FROM {t}"), [(1, None), (None, 4)])


def test_partition_values(t):
    times = [datetime(2024, 3, 31, 2, 30, 0, 1), datetime(1969, 12, 31, 23, 59, 59), None]
    columns = {"string": ["a b/c%20=é:+", "a b/c =é:+", "null", "..", "", None], "date": [date(1969, 12, 31), None]}
    # Paimon's directories are spelled as Java does, which is known for these types alone.
    for kind, values in (columns | ({} if FORMAT == "paimon" else {"timestamp": times})).items():
        table = f"{t}_{kind}"
        spark.sql(f"CREATE TABLE {table} (id INT, p {kind}) USING {FORMAT} PARTITIONED BY (p)")
        spark.createDataFrame(list(enumerate(values)), f"id int, p {kind}").writeTo(table).append()
        # Delta's log has one spelling for the empty string and NULL.
        stored = [(id, None if p == "" and FORMAT == "delta" else p) for id, p in enumerate(values)]
        same(rows(f"SELECT * FROM {table}"), stored)
        for value in values:
            found = spark.sql(f"SELECT * FROM {table} WHERE p <=> :value", {"value": value}).collect()
            same(map(tuple, found), [row for row in stored if row[1] == value])
        spark.sql(f"DELETE FROM {table} WHERE id = 0")
        same(rows(f"SELECT * FROM {table}"), stored[1:])


def test_bounds_that_are_cut_or_rounded(t):
    long, big = "z" * 70, "123456789012345678901234567890123456.7"
    columns = "id int, at timestamp, text string, amount decimal(38, 2), x double"
    each_file = [
        [(0, datetime(2024, 1, 1, 0, 0, 0, 1), long + "a", Decimal(big + "1"), 1.0), (1, None, None, None, math.nan)],
        [(2, datetime(2024, 1, 1, 0, 0, 0, 999), long + "\U0010ffff", Decimal(big + "2"), -0.0)],
        [(3, datetime(1969, 12, 31, 23, 59, 59, 999999), "\U0010ffff" * 40, Decimal(f"-{big}3"), math.nan)],
    ]
    spark.sql(f"CREATE TABLE {t} ({columns}) USING {FORMAT}")
    for some in each_file:
        spark.createDataFrame(some, columns).coalesce(1).writeTo(t).append()
    conditions = [
        "at = TIMESTAMP '2024-01-01 00:00:00.000001'",
        "at > TIMESTAMP '2024-01-01 00:00:00.000998'",
        "at <= TIMESTAMP '1969-12-31 23:59:59.999999'",
        f"text = '{long}a'",
        f"text > '{long}b'",
        "text >= '" + "\U0010ffff" * 40 + "'",
        f"amount = {big}1",
        f"amount > {big}1",
        f"amount < -{big}2",
        "x > 100",
        "x <> 1",
        "x = 0",
        "x = double('NaN')",
        "text IS NULL",
    ]
    unpruned = spark.createDataFrame([row for some in each_file for row in some], columns)
    holds = unpruned.selectExpr("id", *conditions).collect()
    for at, condition in enumerate(conditions, 1):
        expected = [(row.id,) for row in holds if row[at]]
        assert expected, condition
        assert sorted(rows(f"SELECT id FROM {t} WHERE {condition}")) == expected, condition


def test_columns_that_are_renamed_or_dropped_and_added_again(t):
    mapping = "TBLPROPERTIES (delta.columnMapping.mode = 'name')" if FORMAT == "delta" else ""
    spark.sql(f"CREATE TABLE {t} (id INT, a STRING, b STRING, s STRUCT<x: INT, y: INT>) USING {FORMAT} {mapping}")
    spark.sql(f"INSERT INTO {t} VALUES (1, 'a1', 'b1', (1, 2)), (2, 'a2', 'b2', (3, 4))")
    for change in [
        "DROP COLUMN a",
        "RENAME COLUMN b TO a",
        "ADD COLUMN b STRING",
        "DROP COLUMN s.x",
        "ADD COLUMN s.x INT",
    ]:
        spark.sql(f"ALTER TABLE {t} {change}")
    spark.sql(f"INSERT INTO {t} VALUES (3, 'a3', (5, 6), 'b3')")
    expected = [(1, "b1", None, None, 2), (2, "b2", None, None, 4), (3, "a3", "b3", 6, 5)]
    same(rows(f"SELECT id, a, b, s.x, s.y FROM {t}"), expected)
    same(rows(f"SELECT id FROM {t} WHERE a = 'b1' AND b IS NULL AND s.x IS NULL"), [(1,)])
    same(rows(f"SELECT id FROM {t} WHERE a = 'a1' OR b = 'b1' OR s.x = 1"), [])
    spark.sql(f"DELETE FROM {t} WHERE a = 'b2'")
    same(rows(f"SELECT id, a, b, s.x, s.y FROM {t}"), expected[::2])
    same(rows(f"SELECT count(*) FROM {t}"), [(2,)])


def test_a_sorted_compaction_gives_files_that_do_not_overlap(t):
    size = {"delta": "delta.targetFileSize", "iceberg": "write.target-file-size-bytes", "paimon": "target-file-size"}
    spark.sql(f"CREATE TABLE {t} (k INT, p INT) USING {FORMAT} PARTITIONED BY (p)")
    for part in range(4):
        spark.sql(f"INSERT INTO {t} SELECT hash(id, {part}), int(id = 0 AND {part} = 0) FROM range(0, 3000, 1, 1)")
    before = rows(f"SELECT count(*), sum(k), sum(p) FROM {t}")
    spark.sql(f"ALTER TABLE {t} SET TBLPROPERTIES ('{size[FORMAT]}' = '20000')")
    spark.sql(f"OPTIMIZE {t} ZORDER BY (k)")

    assert rows(f"SELECT count(*), sum(k), sum(p) FROM {t}") == before
    ranges = rows(f"SELECT min(k), max(k) FROM (SELECT k, input_file_name() f FROM {t} WHERE p = 0) GROUP BY f")
    bounds = [bound for both in sorted(ranges) for bound in both]
    assert len(ranges) > 1
    assert bounds == sorted(bounds)
