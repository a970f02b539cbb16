"""Spark with Delta's connector and Firesteel hand tables to each other: exchange.py DIRECTORY (make|change|show)…

What `show` prints must not depend on which engine has run the steps before it, nor on which runs it.
"""

import itertools
import sys

from pyspark.sql import SparkSession

PROPERTIES = {
    "plain": "delta.checkpointInterval = 3",
    "deletion_vectors": "delta.enableDeletionVectors = true, delta.enableChangeDataFeed = true, delta.checkpointInterval = 4",
    "mapped": "delta.columnMapping.mode = 'id', delta.checkpointInterval = 4",
}
ROWS = """SELECT id, concat('n', id) AS name, named_struct('x', id, 'at', timestamp_micros(id * 1001)) AS s,
    CASE id % 2 WHEN 0 THEN 'a b/c%20=é:+' END AS p FROM range({}, {}, 1, 1)"""

spark = SparkSession.builder.config("spark.sql.shuffle.partitions", "1").getOrCreate()
directory, *steps = sys.argv[1:]
for step, (name, properties) in itertools.product(steps, PROPERTIES.items()):
    table = f"delta.`{directory}/{name}`"
    if step == "make":
        spark.sql(
            f"CREATE TABLE {table} USING delta PARTITIONED BY (p) TBLPROPERTIES ({properties}) AS {ROWS.format(0, 300)}"
        )
        spark.sql(f"DELETE FROM {table} WHERE id % 10 = 3")
        spark.sql(f"UPDATE {table} SET name = 'changed' WHERE id IN (4, 298)")
        if name == "mapped":
            spark.sql(f"ALTER TABLE {table} RENAME COLUMN name TO `full name`")
        spark.sql(f"DELETE FROM {table} WHERE id BETWEEN 100 AND 120 AND p IS NULL")
    elif step == "change":
        text = spark.table(table).columns[1]
        spark.sql(f"INSERT INTO {table} {ROWS.format(300, 310)}")
        spark.sql(f"""MERGE INTO {table} t USING ({ROWS.format(290, 320)}) s ON t.id = s.id AND s.p IS NULL
            WHEN MATCHED THEN UPDATE SET t.`{text}` = 'merged' WHEN NOT MATCHED AND s.id >= 310 THEN INSERT (id, p) VALUES (s.id, s.p)""")
        spark.sql(f"DELETE FROM {table} WHERE id = 5")
        spark.sql(f"OPTIMIZE {table} WHERE p IS NULL")
    else:
        for version in ["", "VERSION AS OF 1"]:
            rows = spark.sql(f"SELECT * FROM {table} {version}")
            summary = (
                rows.groupBy("p").agg({"*": "count"}).collect(),
                rows.selectExpr("sum(xxhash64(*) % 1000003)").collect(),
            )
            print(name, rows.columns, rows.count(), sorted(map(tuple, summary[0]), key=str), summary[1][0][0])
        print(
            sorted(
                row.id
                for row in spark.table(table)
                .where("s.at BETWEEN timestamp_micros(2002) AND timestamp_micros(6006)")
                .collect()
            )
        )
        if name == "deletion_vectors":
            feed = (
                spark.read.format("delta").options(readChangeFeed=True, startingVersion=0).load(f"{directory}/{name}")
            )
            print(sorted(map(tuple, feed.groupBy("_commit_version", "_change_type").sum("id").collect())))
