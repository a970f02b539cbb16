"""The classes of delta-spark 3 and 4."""

from pathlib import Path

import pytest
from delta.tables import DeltaTable, IdentityGenerator
from pyspark.errors import AnalysisException
from pyspark.sql import Observation
from pyspark.sql import functions as F


def test_a_table_is_changed_and_restored(spark, path):
    with pytest.raises(AnalysisException, match="not a Delta table"):
        DeltaTable.forPath(spark, path)
    spark.range(3).withColumn("n", F.lit(0)).write.format("delta").option("replaceWhere", "id >= 0").save(path)
    assert spark.read.parquet(path).count() == 3

    table = DeltaTable.forPath(spark, path)
    assert type(table) is DeltaTable
    table.delete("id = 0")
    table.update(F.col("id") == 1, {"n": "n + 1"})
    source = spark.range(2, 4).withColumn("n", F.lit(7))
    merge = table.alias("t").merge(source, F.col("t.id") == source.id)
    merge.whenMatchedUpdate(set={"t.n": source.n}).whenNotMatchedInsertAll().execute()
    assert sorted(table.toDF().collect()) == [(1, 1), (2, 7), (3, 7)]
    assert [row.operation for row in table.history(2).collect()] == ["MERGE", "UPDATE"]

    table.restoreToVersion(1)
    assert table.toDF().count() == 2


def test_the_builder_makes_generated_columns(spark):
    builder = DeltaTable.create(spark).tableName("built").addColumns(spark.range(1).schema).partitionedBy("odd")
    builder.addColumn("key", "long", generatedAlwaysAs=IdentityGenerator(10, 5))
    builder.addColumn("odd", "long", generatedAlwaysAs="id % 2").execute()
    for _ in range(2):
        spark.range(100).repartition(3).write.format("delta").mode("append").saveAsTable("built")

    rows = DeltaTable.forName(spark, "built").toDF().collect()
    assert len({row.key for row in rows}) == 200
    assert all(row.odd == row.id % 2 and row.key % 5 == 0 and row.key >= 10 for row in rows)


def test_converted_files_are_listed_in_manifests(spark, path):
    spark.range(2).withColumn("p", F.col("id")).write.partitionBy("p").parquet(path)
    table = DeltaTable.convertToDelta(spark, f"parquet.`{path}`", "p long")
    table.generate("symlink_format_manifest")
    table.delete("p = 0")
    table.generate("symlink_format_manifest")

    (manifest,) = Path(path).glob("_symlink_format_manifest/*/manifest")
    assert (manifest.parent.name, spark.read.parquet(manifest.read_text().strip()).collect()) == ("p=1", [(1,)])


def test_a_column_that_is_not_null_is_read_as_such(spark, path):
    table = (
        DeltaTable.create(spark).location(path).addColumn("a", "int", nullable=False).addColumn("b", "int").execute()
    )
    assert [field.nullable for field in table.toDF().schema] == [False, True]


def test_a_conversion_takes_the_files_of_every_directory(spark, path):
    spark.range(1).write.parquet(path)
    spark.range(1, 2).write.parquet(f"{path}/below")
    assert sorted(DeltaTable.convertToDelta(spark, f"parquet.`{path}`").toDF().collect()) == [(0,), (1,)]


def test_a_table_stays_the_same_after_use(spark):
    spark.sql("CREATE DATABASE elsewhere")
    for name in ("twin", "elsewhere.twin"):
        spark.range(2).write.format("delta").saveAsTable(name)

    table = DeltaTable.forName(spark, "twin")
    spark.sql("USE elsewhere")
    table.delete()
    spark.sql("USE default")
    assert [spark.table(name).count() for name in ("twin", "elsewhere.twin")] == [0, 2]


def test_a_converted_table_keeps_its_properties(spark):
    spark.sql("CREATE TABLE ledger USING parquet TBLPROPERTIES ('delta.appendOnly' = 'true') AS SELECT 1 AS n")
    spark.sql("CONVERT TO DELTA ledger")
    with pytest.raises(Exception, match="APPEND_ONLY"):
        spark.sql("DELETE FROM ledger")


def test_a_table_gets_its_columns_later_and_casts_what_is_inserted(spark):
    spark.sql("CREATE TABLE blank USING delta")
    spark.range(1).write.format("delta").mode("append").option("mergeSchema", True).saveAsTable("blank")
    spark.sql("INSERT INTO blank VALUES ('7')")
    with pytest.raises(Exception, match="CAST_INVALID_INPUT"):
        spark.sql("INSERT INTO blank VALUES ('x')")

    assert sorted(spark.table("blank").collect()) == [(0,), (7,)]


def test_a_cache_follows_a_path_that_had_no_rows(spark, path):
    spark.range(0).write.format("delta").save(path)
    rows = spark.read.format("delta").load(path).cache()
    assert rows.count() == 0

    spark.range(2).write.format("delta").mode("append").save(path)
    assert rows.count() == 2


def test_a_merge_reports_the_observation_of_its_source(spark, path):
    spark.range(1).write.format("delta").save(path)
    observation = Observation()
    source = spark.range(3).observe(observation, F.count("*").alias("rows")).alias("new")

    DeltaTable.forPath(spark, path).alias("old").merge(source, "old.id = new.id").whenNotMatchedInsertAll().execute()
    assert observation.get == {"rows": 3}
