"""The change data feed as a stream."""

import sys

from pyspark.errors import PySparkException, StreamingQueryException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()


def drain(name, **options):
    def show(batch, _):
        print(name, sorted(map(tuple, batch.drop("_commit_timestamp").collect())))

    writer = spark.readStream.options(readChangeFeed=True, **options).table("t").writeStream.foreachBatch(show)
    writer.trigger(availableNow=True).start(checkpointLocation=f"{sys.argv[1]}/{name}").awaitTermination()


properties = "delta.enableChangeDataFeed = true, delta.enableDeletionVectors = true"
spark.sql(f"CREATE TABLE t (id INT, p INT) USING delta PARTITIONED BY (p) TBLPROPERTIES ({properties})")
spark.sql("INSERT INTO t SELECT id, id % 2 FROM range(0, 6, 1, 1)")
spark.sql("DELETE FROM t WHERE id = 0")
drain("snapshot")

spark.sql("UPDATE t SET id = 7 WHERE id = 1")
spark.sql("DELETE FROM t WHERE p = 0")
drain("snapshot")
drain("history", startingVersion=2)

spark.sql("ALTER TABLE t SET TBLPROPERTIES (delta.enableDeletionVectors = false)")
spark.sql("""MERGE INTO t USING (SELECT 3 id, 1 p) s ON t.id = s.id
             WHEN MATCHED AND t.p <> s.p THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *""")
spark.sql("INSERT INTO t VALUES (8, 0)")
drain("history", startingVersion=2)

location = spark.sql("DESCRIBE DETAIL t").first().location
spark.sql("SELECT 1 id, 1 q").write.save(location, "delta", "overwrite", overwriteSchema=True)
try:
    drain("replaced", startingVersion=0)
except StreamingQueryException as error:
    print("DELTA_SCHEMA_CHANGED" in str(error))

spark.sql("DROP TABLE t")
properties += ", delta.columnMapping.mode = 'name'"
spark.sql(f"CREATE TABLE t (id INT, n INT) USING delta TBLPROPERTIES ({properties})")
spark.sql("INSERT INTO t VALUES (1, 1)")
spark.sql("SELECT 2 id, 2 n").write.save(location, "delta", "overwrite", overwriteSchema=True)
feed = spark.read.options(readChangeFeed=True, startingVersion=0)
print(sorted(map(tuple, feed.table("t").select("id", "n", "_change_type").collect())))

spark.sql("ALTER TABLE t DROP COLUMN id")
spark.sql("ALTER TABLE t ADD COLUMN id INT")
try:
    feed.table("t").collect()
except PySparkException as error:
    print("DELTA_CHANGE_DATA_FEED_INCOMPATIBLE" in str(error))
