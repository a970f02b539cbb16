"""After DELETE, REORG and VACUUM, no file of the table has the row."""

import sys
from pathlib import Path

import pyarrow.parquet as pq
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
path = Path(sys.argv[1]) / "t"


def report(title):
    files = [file for file in path.rglob("*.parquet") if "_delta_log" not in file.parts]
    holders = [file for file in files if 555 in pq.ParquetFile(file).read()["id"].to_pylist()]
    places = sorted({file.relative_to(path).parts[0] for file in holders})
    print(title, spark.table("t").count(), places)


def reorg(statement):
    try:
        metrics = spark.sql(statement).first().metrics
        print(statement, "rewrites", "some" if metrics.numFilesRemoved else "no", "files")
    except Exception as error:  # noqa: BLE001 (classic PySpark raises Py4J's)
        print(statement, "fails")
        print(statement, str(error)[:300], file=sys.stderr)


spark.sql(
    f"CREATE TABLE t (id BIGINT, email STRING, p BIGINT) USING delta PARTITIONED BY (p) LOCATION '{path}' "
    "TBLPROPERTIES (delta.enableChangeDataFeed = true, delta.enableDeletionVectors = true)"
)
for start in [0, 600]:
    spark.range(start, start + 600, 1, 1).selectExpr("id", "concat('user', id)", "id % 2").write.insertInto("t")
reorg("REORG TABLE t APPLY (PURGE)")
spark.sql("DELETE FROM t WHERE id IN (554, 555)")
spark.conf.set("spark.databricks.delta.retentionDurationCheck.enabled", "false")
spark.sql("VACUUM t RETAIN 0 HOURS")
report("after the first VACUUM")

reorg("REORG TABLE t WHERE id = 555 APPLY (PURGE)")
reorg("REORG TABLE t WHERE p = 0 APPLY (PURGE)")
reorg("REORG TABLE t APPLY (PURGE)")
print([row.operation for row in spark.sql("DESCRIBE HISTORY t LIMIT 1").collect() if "VACUUM" not in row.operation])
spark.sql("VACUUM t RETAIN 0 HOURS")
report("after the second VACUUM")

spark.sql("ALTER TABLE t SET TBLPROPERTIES (delta.enableDeletionVectors = false)")
spark.sql("DELETE FROM t WHERE id = 1")
spark.sql("VACUUM t RETAIN 1 HOURS")
print("change files within the retention", any((path / "_change_data").rglob("*.parquet")))
spark.sql("VACUUM t RETAIN 0 HOURS")
print("change files after it", any((path / "_change_data").rglob("*.parquet")))

spark.sql("ALTER TABLE t SET TBLPROPERTIES (delta.columnMapping.mode = 'name')")
spark.sql("ALTER TABLE t DROP COLUMN email")
reorg("REORG TABLE t APPLY (PURGE)")
reorg("REORG TABLE t APPLY (PURGE)")
spark.sql("VACUUM t RETAIN 0 HOURS")
print({"email" in pq.ParquetFile(file).schema.names for file in path.rglob("part-*.parquet")})
