"""Spark with Paimon's connector and Firesteel hand tables to each other: exchange.py WAREHOUSE (make|change|show)…

What `show` prints must not depend on which engine has run the steps before it, nor on which runs it.
"""

import itertools
import sys

from pyspark.sql import SparkSession

warehouse, *steps = sys.argv[1:]
spark = (
    SparkSession.builder.config("spark.sql.shuffle.partitions", "1")
    .config("spark.sql.catalog.lake", "org.apache.paimon.spark.SparkCatalog")
    .config("spark.sql.catalog.lake.warehouse", warehouse)
    .config("spark.sql.catalog.lake.cache-enabled", "false")
    .getOrCreate()
)
TABLES = {"plain": "", "partitioned": "PARTITIONED BY (p, d)"}
ROWS = """SELECT id, concat('name ', id) AS name, CAST(id / 200 - 1 AS DECIMAL(7, 2)) AS m, CAST(-id AS DECIMAL(30, 1)) AS big,
    timestamp_micros(id * 1001) AS at, tinyint(id % 100 - 50) AS y, named_struct('x', id, 'l', array(map('k', id))) AS s,
    CASE id % 3 WHEN 0 THEN 'a b/c%20=é:+{{}}' WHEN 1 THEN ' ' END AS p, date_add(DATE '1969-12-31', int(id > 150)) AS d
    FROM range({}, {}, 1, 1)"""

for step, (name, partitioning) in itertools.product(steps, TABLES.items()):
    table = f"lake.default.{name}"
    if step == "make":
        spark.sql(f"CREATE TABLE {table} {partitioning} AS {ROWS.format(0, 300)}")
        spark.sql(f"DELETE FROM {table} WHERE id % 10 = 3")
        spark.sql(f"ALTER TABLE {table} RENAME COLUMN name TO text")
        spark.sql(f"INSERT INTO {table} {ROWS.format(300, 310)}")
    elif step == "change":
        spark.sql(f"UPDATE {table} SET text = 'changed' WHERE id IN (4, 298)")
        # Enough for the manifests to be merged.
        for id in range(310, 342 if name == "plain" else 312):
            spark.sql(f"INSERT INTO {table} {ROWS.format(id, id + 1)}")
        spark.sql(f"DELETE FROM {table} WHERE id IN (5, 311)")
        spark.sql(f"ALTER TABLE {table} ADD COLUMN more ARRAY<STRING>")
        if name == "partitioned":
            spark.sql(f"CALL lake.sys.compact(table => 'default.{name}')")
    else:
        for version in ["", "VERSION AS OF 1"]:
            rows = spark.sql(f"SELECT * FROM {table} {version}")
            digest = rows.selectExpr("sum(xxhash64(to_json(struct(*))) % 1000003)").first()[0]
            counts = sorted(map(tuple, rows.groupBy("p").count().collect()), key=str)
            print(name, rows.columns, rows.count(), counts, digest)
        for holds in [
            "at BETWEEN timestamp_micros(309309) AND timestamp_micros(312312)",
            "big = -305 OR y = -50",
            "m = -0.85 AND d < DATE '1970-01-01' AND p > 'a'",
            "text > 'name 97' AND p IS NULL",
        ]:
            print(sorted(row.id for row in spark.table(table).where(holds).collect()))
