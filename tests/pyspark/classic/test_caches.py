"""Who shares a cache, and what refreshes it."""

import uuid
from pathlib import Path

import pandas as pd
import pytest
from pyspark.errors import AnalysisException
from pyspark.sql import functions as F


def new_key():
    return F.udf(lambda: uuid.uuid4().hex).asNondeterministic()()


def read(rows):
    # A second `collect` of one DataFrame would reuse Spark's physical plan.
    return sorted(rows.select("*").collect())


def test_a_cache_over_an_empty_directory_follows_only_writes_there(spark, path):
    Path(path).mkdir()
    rows = spark.range(2).union(spark.read.schema("id long").csv(path)).withColumn("key", new_key()).cache()
    before = read(rows)

    spark.range(1).write.csv(f"{path}-other")
    assert read(rows) == before

    spark.range(1).write.csv(path, "append")
    assert rows.count() == 3
    rows.unpersist()


@pytest.mark.parametrize("change", ["insert", "refresh"])
def test_cached_frames_and_stored_views_follow_a_table_that_was_empty(spark, path, change):
    Path(path).mkdir()
    spark.range(2).write.saveAsTable("members", mode="overwrite")
    spark.sql(f"CREATE TABLE banned (id LONG) USING parquet LOCATION '{path}'")
    spark.sql("CREATE VIEW allowed AS SELECT * FROM members LEFT ANTI JOIN banned USING (id)")
    spark.sql("CACHE TABLE allowed")
    rows = spark.table("banned").where("id > 0").cache()
    assert rows.count() == 0

    if change == "insert":
        spark.sql("INSERT INTO banned VALUES (1)")
    else:
        pd.DataFrame({"id": [1]}).to_parquet(f"{path}/other.parquet")
        spark.catalog.refreshTable("banned")
    assert rows.collect() == [(1,)]
    assert spark.table("allowed").collect() == [(0,)]

    rows.unpersist()
    spark.sql("DROP VIEW allowed")
    spark.sql("DROP TABLE banned")


def test_refreshing_a_view_refreshes_its_cached_frame(spark, path):
    spark.range(1).write.csv(path)
    rows = spark.read.csv(path).cache()
    above = rows.distinct().cache()
    assert above.count() == 1

    rows.createOrReplaceTempView("arriving")
    Path(path, "more.csv").write_text("1\n")
    spark.catalog.refreshTable("arriving")
    assert [spark.table("arriving").count(), rows.count(), above.count()] == [2, 2, 2]
    spark.catalog.clearCache()


@pytest.mark.parametrize("mode", ["ignore", "append"])
def test_a_cache_outlasts_a_write_that_cannot_change_it(spark, path, mode):
    spark.range(2).write.parquet(path)
    source = spark.read.parquet(path)
    if mode == "append":
        source = source.localCheckpoint()
    rows = source.withColumn("key", new_key()).cache()
    before = read(rows)

    spark.range(1).write.parquet(path, mode)
    assert read(rows) == before
    rows.unpersist()


@pytest.mark.parametrize("cached", ["frame", "name", "table"])
def test_a_frame_its_view_and_its_table_share_a_cache(spark, cached):
    rows = spark.range(2).withColumn("key", new_key())
    rows.createOrReplaceTempView("keyed")
    if cached == "name":
        spark.catalog.cacheTable("keyed")
    else:
        (rows if cached == "frame" else spark.table("keyed")).cache()

    before = read(rows)
    rows.createOrReplaceTempView("keyed")
    assert read(spark.table("keyed")) == before
    assert spark.catalog.isCached("keyed")

    spark.catalog.uncacheTable("keyed")
    assert read(rows) != before


@pytest.mark.parametrize("kind", ["TEMPORARY VIEW", "VIEW"])
def test_a_cached_view_follows_a_view_that_is_replaced_below_it(spark, kind):
    spark.sql(f"CREATE {kind} below AS SELECT 1 AS id")
    spark.sql(f"CREATE {kind} above AS SELECT * FROM below")
    spark.sql("CACHE TABLE above")

    spark.sql(f"CREATE OR REPLACE {kind} below AS SELECT 2 AS id")
    assert read(spark.table("above")) == [(2,)]

    spark.sql("DROP VIEW above")
    spark.sql("DROP VIEW below")


def test_only_a_write_to_the_path_that_was_read_refreshes_a_cache(spark, path):
    spark.range(1).write.parquet(f"{path}/day=1")
    new = spark.range(2).join(spark.read.parquet(path), "id", "anti").cache()

    new.write.parquet(f"{path}/day=1", "append")
    assert read(new) == [(1,)]

    new.withColumn("day", F.lit(2)).write.parquet(path, "append", "day")
    assert read(new) == []
    new.unpersist()


def test_a_cached_view_follows_a_function_that_is_registered_again(spark):
    spark.udf.register("label", lambda: "old")
    spark.sql("CREATE TEMPORARY VIEW labelled AS SELECT label()")
    spark.sql("CACHE TABLE labelled")

    spark.udf.register("label", lambda: "new")
    assert read(spark.table("labelled")) == [("new",)]
    spark.sql("DROP VIEW labelled")


def test_a_read_with_options_neither_uses_nor_fills_the_cache_of_its_table(spark, tmp_path):
    (tmp_path / "a.csv").write_text("a\nb\n")
    spark.sql(f"CREATE TABLE letters (letter STRING) USING csv LOCATION '{tmp_path}'")
    spark.sql("CACHE LAZY TABLE letters")

    for _ in range(2):
        assert read(spark.read.option("header", True).table("letters")) == [("b",)]
        assert read(spark.table("letters")) == [("a",), ("b",)]
    spark.sql("DROP TABLE letters")


def test_cache_table_as_follows_a_view_that_is_replaced_below_it(spark):
    spark.range(1).createOrReplaceTempView("batch")
    spark.sql("CACHE TABLE hot AS SELECT id FROM batch")

    spark.range(2).createOrReplaceTempView("batch")
    assert read(spark.table("hot")) == [(0,), (1,)]
    spark.sql("DROP VIEW hot")


def test_a_filter_names_a_column_that_a_cached_global_view_has_left_out(spark):
    rows = spark.range(2).selectExpr("id * 2 AS twice")
    rows.createOrReplaceGlobalTempView("doubled")
    spark.catalog.cacheTable("global_temp.doubled")

    assert rows.storageLevel.useMemory
    assert read(rows.where("id > 0")) == [(2,)]
    spark.catalog.dropGlobalTempView("doubled")


def test_uncaching_a_table_reaches_the_caches_above_it(spark):
    spark.range(1).write.saveAsTable("base")
    rows = spark.table("base").where("id >= 0").cache()

    spark.catalog.uncacheTable("base")
    assert not rows.storageLevel.useMemory
    spark.sql("DROP TABLE base")


def test_refreshing_a_sql_view_lists_the_files_below_it_again(spark, tmp_path):
    (tmp_path / "a.csv").write_text("a")
    spark.read.csv(str(tmp_path)).createOrReplaceTempView("landed")
    spark.sql("CREATE OR REPLACE TEMPORARY VIEW cleaned AS SELECT * FROM landed")

    (tmp_path / "b.csv").write_text("b")
    spark.catalog.refreshTable("cleaned")
    assert read(spark.table("cleaned")) == [("a",), ("b",)]


@pytest.mark.parametrize("create", ["CACHE TABLE pair", "CREATE TEMPORARY VIEW pair (x, y)"])
def test_a_sql_view_keeps_its_columns(spark, create):
    spark.sql("SELECT 1 AS a, 2 AS b").createOrReplaceTempView("source")
    spark.sql(f"{create} AS SELECT * FROM source")

    spark.sql("SELECT 20 AS b, 0 AS c, 10 AS a").createOrReplaceTempView("source")
    assert read(spark.table("pair")) == [(10, 20)]

    spark.sql("SELECT 0 AS b, 10 AS a, 20 AS b").createOrReplaceTempView("source")
    with pytest.raises(AnalysisException, match="INCOMPATIBLE_VIEW_SCHEMA_CHANGE"):
        read(spark.table("pair"))
    spark.sql("DROP VIEW pair")


def test_a_sql_view_may_hide_the_table_that_it_reads(spark):
    spark.range(1).write.saveAsTable("hidden")
    spark.sql("CACHE TABLE hidden AS SELECT id + 1 FROM hidden")
    assert read(spark.table("hidden")) == [(1,)]

    spark.sql("DROP VIEW hidden")
    spark.sql("DROP TABLE hidden")
