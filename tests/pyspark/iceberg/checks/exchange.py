"""Spark with Iceberg's connector and Firesteel hand tables to each other: exchange.py WAREHOUSE (make|change|show)…

What `show` prints must not depend on which engine has run the steps before it, nor on which runs it.
"""

import io
import itertools
import os
import sys

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import SparkSession

warehouse, *steps = sys.argv[1:]
spark = (
    SparkSession.builder.config("spark.sql.shuffle.partitions", "1")
    .config("spark.sql.catalog.lake", "org.apache.iceberg.spark.SparkCatalog")
    .config("spark.sql.catalog.lake.type", "hadoop")
    .config("spark.sql.catalog.lake.warehouse", warehouse)
    .config("spark.sql.catalog.lake.cache-enabled", "false")
    .getOrCreate()
)
is_spark = "connect" not in type(spark).__module__

ON_READ = ", ".join(f"'write.{verb}.mode' = 'merge-on-read'" for verb in ["delete", "update", "merge"])
TABLES = {
    "plain": "PARTITIONED BY (p, bucket(2, id)) TBLPROPERTIES ('commit.manifest.min-count-to-merge' = 3)",
    "positions": f"PARTITIONED BY (p, years(s.at)) TBLPROPERTIES ({ON_READ}, 'write.delete.granularity' = 'partition')",
    "equality": f"PARTITIONED BY (p) TBLPROPERTIES ({ON_READ}, 'write.metadata.compression-codec' = 'gzip')",
    "vectors": f"TBLPROPERTIES ({ON_READ}, 'format-version' = {3 if is_spark else 2})",
    "upgraded": f"PARTITIONED BY (truncate(100, m)) TBLPROPERTIES ('format-version' = {1 if is_spark else 2})",
}
ROWS = """SELECT int(id) AS id, if(id % 50 = 7, NULL, concat('n', id)) AS name, CAST(id / 200 - 1 AS DECIMAL(7, 2)) AS m,
    named_struct('x', id, 'at', timestamp_micros(id * 1001), 'l', array(map('k', id))) AS s,
    CASE id % 2 WHEN 0 THEN 'a b/c%20=é:+' END AS p FROM range({}, {}, 1, 1)"""


def delete_by_value(table, column, values, only_null_partition):
    """Spark's SQL writes no equality deletes, so this takes Iceberg's Java API, as Flink does."""
    if not is_spark:
        equal = " OR ".join(f"{column} <=> {'NULL' if value is None else repr(value)}" for value in values)
        spark.sql(f"DELETE FROM {table} WHERE ({equal}) AND {'p IS NULL' if only_null_partition else 'true'}")
        return
    iceberg, gateway = spark._jvm.org.apache.iceberg, spark.sparkContext._gateway
    loaded = iceberg.spark.Spark3Util.loadIcebergTable(spark._jsparkSession, table)
    ids = gateway.new_array(gateway.jvm.int, 1)
    ids[0] = loaded.schema().findField(column).fieldId()
    field = pa.field(column, pa.int32() if column == "id" else pa.string(), metadata={"PARQUET:field_id": str(ids[0])})
    content, path = io.BytesIO(), f"{loaded.location()}/data/by-{column}.parquet"
    pq.write_table(pa.table([values], schema=pa.schema([field])), content)
    file = loaded.io().newOutputFile(path).create()
    file.write(bytearray(content.getvalue()))
    file.close()
    deletes = iceberg.FileMetadata.deleteFileBuilder(loaded.spec()).ofEqualityDeletes(ids).withPath(path)
    deletes = deletes.withFileSizeInBytes(content.tell()).withRecordCount(len(values))
    if only_null_partition:
        deletes = deletes.withPartitionPath("p=__HIVE_DEFAULT_PARTITION__")
    loaded.newRowDelta().addDeletes(deletes.build()).commit()


def make(name, table):
    spark.sql(f"CREATE TABLE {table} USING iceberg {TABLES[name]} AS {ROWS.format(0, 300)}")
    spark.sql(f"DELETE FROM {table} WHERE id % 10 = 3")
    spark.sql(f"UPDATE {table} SET name = 'changed' WHERE id IN (4, 298)")
    if name == "equality":
        delete_by_value(table, "name", ["n10", "n11", None], True)
        spark.sql(f"ALTER TABLE {table} DROP PARTITION FIELD p")
        delete_by_value(table, "id", [20, 21], False)
        spark.sql(f"INSERT INTO {table} {ROWS.format(20, 21)}")
    if name == "upgraded":
        spark.sql(f"ALTER TABLE {table} SET TBLPROPERTIES ('format-version' = 2)")
    spark.sql(f"ALTER TABLE {table} RENAME COLUMN name TO `full name`")
    spark.sql(f"ALTER TABLE {table} ALTER COLUMN id TYPE BIGINT")
    spark.sql(f"ALTER TABLE {table} ALTER COLUMN m TYPE DECIMAL(20, 2)")
    if name != "upgraded":
        spark.sql(f"DELETE FROM {table} WHERE id BETWEEN 100 AND 120 AND p IS NULL")


def change(name, table):
    if name == "vectors":
        return
    spark.sql(f"INSERT INTO {table} {ROWS.format(300, 310)}")
    spark.sql(f"""MERGE INTO {table} t USING ({ROWS.format(290, 320)}) s ON t.id = s.id AND s.p IS NULL
        WHEN MATCHED THEN UPDATE SET t.`full name` = 'merged'
        WHEN NOT MATCHED AND s.id >= 310 THEN INSERT (id, p) VALUES (s.id, s.p)""")
    spark.sql(f"DELETE FROM {table} WHERE id = 5")
    spark.sql(f"ALTER TABLE {table} ADD COLUMN s.more ARRAY<STRING>")
    if name == "plain":
        spark.sql(f"CALL lake.system.rewrite_data_files(table => 'db.{name}', options => map('min-input-files', '2'))")
        spark.sql(f"CALL lake.system.expire_snapshots('db.{name}', TIMESTAMP '2200-01-01', 2)")


def show(name, table):
    first = spark.table(f"{table}.snapshots").orderBy("committed_at").first().snapshot_id
    for version in ["", f"VERSION AS OF {first}"]:
        rows = spark.sql(f"SELECT * FROM {table} {version}")
        digest = rows.selectExpr("sum(xxhash64(to_json(struct(*))) % 1000003)").first()[0]
        counts = sorted(map(tuple, rows.groupBy("p").count().collect()), key=str)
        print(name, rows.columns, rows.count(), counts, digest)
    for holds in [
        "s.at BETWEEN timestamp_micros(2002) AND timestamp_micros(12012)",
        "id IN (7, 20, 21, 57, 299, 305)",
        "m = -0.85 AND p IS NOT NULL",
        "`full name` < 'n1' OR `full name` IS NULL",
    ]:
        print(sorted(row.id for row in spark.table(table).where(holds).collect()))


chosen = os.environ["EXCHANGE_TABLES"].split(",") if "EXCHANGE_TABLES" in os.environ else TABLES
for step, name in itertools.product(steps, chosen):
    {"make": make, "change": change, "show": show}[step](name, f"lake.db.{name}")
