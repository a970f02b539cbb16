"""Generated and identity columns. Spark leaves gaps between identities, so only their count is shown."""

import re

from delta.tables import DeltaTable, IdentityGenerator
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
builder = DeltaTable.create(spark).tableName("t").addColumn("n", "int").property("delta.enableChangeDataFeed", "true")
builder.addColumn("twice", "int", generatedAlwaysAs="n * 2").partitionedBy("twice")
builder.addColumn("id", "long", generatedAlwaysAs=IdentityGenerator(-1, -3)).execute()

for statement in [
    "INSERT INTO t (n) VALUES (1), (2), (NULL)",
    "INSERT INTO t (n, twice) VALUES (3, 6)",
    "INSERT INTO t (n, twice) VALUES (4, 9)",
    "INSERT INTO t (n, id) VALUES (4, 9)",
    "INSERT INTO t (n) SELECT 1 WHERE false",
    "UPDATE t SET n = 5 WHERE n = 1",
    "UPDATE t SET twice = 0 WHERE n = 5",
    "UPDATE t SET id = 0",
    (
        "MERGE INTO t USING (SELECT * FROM range(5, 8)) s ON n = s.id "
        "WHEN MATCHED THEN UPDATE SET n = 9 WHEN NOT MATCHED THEN INSERT (n) VALUES (s.id)"
    ),
    "INSERT INTO t (n) VALUES (10)",
    "RESTORE t TO VERSION AS OF 1",
    "INSERT INTO t (n) VALUES (11)",
]:
    try:
        spark.sql(statement)
        print(statement, [tuple(row) for row in spark.sql("SELECT n, twice FROM t ORDER BY n").collect()])
    except Exception as error:  # noqa: BLE001
        print(statement, re.search(r"DELTA_\w+", str(error))[0])

spark.sql("SELECT count(DISTINCT id), collect_set(id % 3) FROM table_changes('t', 0)").show()
