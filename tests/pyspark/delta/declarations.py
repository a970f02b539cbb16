"""What a table declares holds in every statement, and in a table like it."""

import re

from delta.tables import DeltaTable, IdentityGenerator
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
builder = DeltaTable.create(spark).tableName("t").addColumn("n", "int").property("delta.enableChangeDataFeed", "true")
builder.addColumn("twice", "int", generatedAlwaysAs="n * 2")
builder.addColumn("id", "long", generatedAlwaysAs=IdentityGenerator(10, 5)).execute()


def run(table, columns, statements):
    for statement in statements:
        try:
            spark.sql(statement)
            print(statement, spark.sql(f"SELECT {columns} FROM {table} ORDER BY 1").toPandas().to_numpy().tolist())
        except Exception as error:  # noqa: BLE001
            print(statement, re.search(r"DELTA_\w+", str(error))[0])


def merge(clause):
    return f"MERGE INTO t USING (SELECT 1 AS k UNION ALL SELECT 7) s ON n = k {clause}"


run(
    "t",
    "concat(nvl(n, 0), ' ', nvl(twice, 0))",
    [
        "INSERT INTO t (n) VALUES (1), (2)",
        "UPDATE t SET twice = NULL WHERE n = 1",
        "UPDATE t SET n = 3, twice = NULL WHERE n = 1",
        "UPDATE t SET twice = NULL WHERE n = 100",
        "UPDATE t SET n = NULL, twice = NULL WHERE n = 2",
        "UPDATE t SET n = 4, twice = 8 WHERE n IS NULL",
        merge("WHEN MATCHED THEN UPDATE SET twice = NULL"),
        merge("WHEN NOT MATCHED THEN INSERT (n, twice) VALUES (k, NULL)"),
        merge("WHEN NOT MATCHED THEN INSERT (n, twice) VALUES (k, k * 2)"),
        "ALTER TABLE t ADD CONSTRAINT small CHECK (n < 50)",
    ],
)

spark.sql("CREATE TABLE alike LIKE t")
print(spark.sql("SHOW TBLPROPERTIES alike ('delta.enableChangeDataFeed')").first().value)
run(
    "alike",
    "n, twice, id % 5",
    [
        "INSERT INTO alike (n) VALUES (1)",
        "INSERT INTO alike (n, twice) VALUES (2, 5)",
        "INSERT INTO alike (n, id) VALUES (2, 5)",
        "INSERT INTO alike (n) VALUES (50)",
    ],
)
print("goes on:", spark.table("alike").first().id > 10)

spark.sql("""CREATE TABLE nested (n INT, s STRUCT<`a b`: INT NOT NULL, c: INT>) USING delta
    TBLPROPERTIES ('delta.columnMapping.mode' = 'name')""")
run(
    "nested",
    "n, s.`a b`",
    [
        "INSERT INTO nested VALUES (1, named_struct('a b', 1, 'c', 2))",
        "INSERT INTO nested VALUES (2, NULL)",
        "INSERT INTO nested (n) VALUES (3)",
        "UPDATE nested SET s = NULL",
        "UPDATE nested SET n = 4",
        "DELETE FROM nested WHERE n = 5",
    ],
)
