"""Iceberg tables from DataFrames: writes, earlier snapshots, and procedures."""

import datetime
import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.functions import partitioning

spark = (
    SparkSession.builder.config("spark.sql.catalog.frames", "org.apache.iceberg.spark.SparkCatalog")
    .config("spark.sql.catalog.frames.type", "hadoop")
    .config("spark.sql.catalog.frames.warehouse", sys.argv[1])
    .getOrCreate()
)
NAME = "frames.db.events"


def events(*rows):
    rows = [(id, kind, datetime.datetime(2026, 1, day, tzinfo=datetime.UTC)) for id, kind, day in rows]
    return spark.createDataFrame(rows, "id long, kind string, ts timestamp").coalesce(1)


def show(title, frame=None):
    frame = spark.table(NAME) if frame is None else frame
    print(title, frame.columns, sorted(row[:2] for row in frame.collect()))


def snapshots():
    return spark.table(f"{NAME}.snapshots").orderBy("committed_at").collect()


events((1, "a", 1), (2, "b", 1), (3, "a", 2)).writeTo(NAME).partitionedBy(partitioning.days("ts")).create()
events((4, "b", 3)).select("ts", "kind", "id").writeTo(NAME).option("snapshot-property.job", "second").append()
show("appended")
events((5, "c", 2)).writeTo(NAME).overwritePartitions()
show("one day replaced")
events((6, "d", 3)).writeTo(NAME).overwrite(F.col("ts") >= "2026-01-03")
show("by a condition")
events((7, "e", 1)).write.format("iceberg").mode("append").save(NAME)
events((8, "f", 1)).write.mode("append").saveAsTable(NAME)
events((9, "g", 1)).write.insertInto(NAME)
show("by the first API", spark.read.format("iceberg").load(NAME))
show("by its directory", spark.read.format("iceberg").load(f"{sys.argv[1]}/db/events"))
first, second, *_ = snapshots()
print([snapshot.operation for snapshot in snapshots()], second.summary["job"], second.parent_id == first.snapshot_id)

spark.sql(f"ALTER TABLE {NAME} RENAME COLUMN kind TO sort")
show("by id", spark.read.option("versionAsOf", first.snapshot_id).table(NAME))
show("by SQL", spark.sql(f"SELECT * FROM {NAME} VERSION AS OF {second.snapshot_id}"))
show("by time", spark.sql(f"SELECT * FROM {NAME} TIMESTAMP AS OF '{second.committed_at}'"))
show("by name", spark.table(f"{NAME}.snapshot_id_{first.snapshot_id}"))

done = spark.sql("CALL frames.system.rewrite_data_files(table => 'db.events', options => map('min-input-files', '2'))")
print(done.select("rewritten_data_files_count", "added_data_files_count").collect())
print(
    sorted(map(tuple, spark.table(f"{NAME}.partitions").select("partition.*", "record_count", "file_count").collect()))
)
newest = snapshots()[-1].snapshot_id
spark.sql(f"CALL frames.system.rollback_to_snapshot('db.events', {second.snapshot_id})")
show("rolled back")
spark.sql(f"CALL frames.system.set_current_snapshot('db.events', {newest})")
expired = spark.sql("CALL frames.system.expire_snapshots(table => 'db.events', older_than => TIMESTAMP '2200-01-01')")
print(expired.select("deleted_data_files_count", "deleted_manifest_lists_count").collect(), len(snapshots()))
show("after expiry")

spark.sql(f"ALTER TABLE {NAME} SET TBLPROPERTIES ('write.spark.accept-any-schema' = true)")
wider = events((10, "h", 1)).withColumnRenamed("kind", "sort").withColumn("tags", F.array(F.lit("x")))
wider.writeTo(NAME).option("mergeSchema", True).append()
print(sorted(map(tuple, spark.table(NAME).where("id > 8").select("id", "tags").collect())))
spark.range(2).selectExpr("id", "'x' AS other").write.mode("overwrite").saveAsTable(NAME)
show("replaced")
print(spark.catalog.tableExists(NAME), spark.catalog.tableExists("frames.db.none"))
print([table.name for table in spark.catalog.listTables("frames.db")])
