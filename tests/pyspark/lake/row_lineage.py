"""Delta's row tracking and Iceberg 3: row_lineage.py DIRECTORY (make|change|check)…

Either engine makes and changes the tables. Only Spark reads the ids, so it checks them.
"""

import sys

from pyspark.sql import SparkSession

home, *steps = sys.argv[1:]
spark = (
    SparkSession.builder.config("spark.sql.shuffle.partitions", "1")
    .config("spark.sql.catalog.lake", "org.apache.iceberg.spark.SparkCatalog")
    .config("spark.sql.catalog.lake.type", "hadoop")
    .config("spark.sql.catalog.lake.warehouse", home)
    .getOrCreate()
)
ON_READ = ", ".join(f"'write.{verb}.mode' = 'merge-on-read'" for verb in ["delete", "update", "merge"])
TRACKED = "delta.enableRowTracking = true, delta.checkpointInterval = 3"
TABLES = {
    f"delta.`{home}/copied`": f"{TRACKED}, delta.enableChangeDataFeed = true",
    f"delta.`{home}/vectors`": f"{TRACKED}, delta.enableDeletionVectors = true, delta.columnMapping.mode = 'id'",
    "lake.db.copied": "'format-version' = 3",
    "lake.db.vectors": f"'format-version' = 3, {ON_READ}",
}
ROWS = "SELECT id, 0 AS v, id % 3 AS p FROM range({}, {}, 1, 1)"


def make(table, lake):
    rest = f"PARTITIONED BY (p) TBLPROPERTIES ({TABLES[table]})"
    spark.sql(f"CREATE TABLE {table} USING {lake} {rest} AS {ROWS.format(0, 30)}")
    spark.sql(f"DELETE FROM {table} WHERE id < 3")


def change(table, lake):
    spark.sql(f"UPDATE {table} SET v = 1 WHERE id = 3")
    spark.sql(f"INSERT INTO {table} {ROWS.format(30, 31)}")
    compaction = f"CALL lake.system.rewrite_data_files(table => '{table}', where => 'p = 0', options => map('min-input-files', '2'))"
    spark.sql(f"OPTIMIZE {table} WHERE p = 0" if lake == "delta" else compaction)
    spark.sql(f"""MERGE INTO {table} t USING VALUES 4, 6, 7, 31 s (id) ON t.id = s.id WHEN MATCHED AND s.id = 7 THEN DELETE
        WHEN MATCHED THEN UPDATE SET v = 1 WHEN NOT MATCHED THEN INSERT (id, v, p) VALUES (s.id, 0, 1)""")


def check(table, lake):
    columns, first = "_metadata.row_id, _metadata.row_commit_version", 0
    if lake == "iceberg":
        columns = "_row_id, _last_updated_sequence_number"
        first = spark.table(f"{table}.snapshots").orderBy("committed_at").first().snapshot_id
    before, now = (
        {key: lineage for key, *lineage in spark.sql(f"SELECT id, {columns} FROM {table} {version}").collect()}
        for version in [f"VERSION AS OF {first}", ""]
    )

    assert now.keys() == set(range(3, 32)) - {7}, (table, now)
    assert len({row_id for row_id, _ in (before | now).values()} - {None}) == 32, (table, now)
    for key in now.keys() & before.keys():
        row_id, version = before[key]
        assert now[key] == [row_id, version + {3: 2, 4: 5, 6: 5}.get(key, 0)], (table, key, before, now)


for step in steps:
    for table in TABLES:
        {"make": make, "change": change, "check": check}[step](table, "delta" if "`" in table else "iceberg")
