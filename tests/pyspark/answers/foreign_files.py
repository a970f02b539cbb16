"""Files that a table has not written: they lack columns with a default, and their names have any characters."""

import sys
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
directory = Path(sys.argv[1])


def put(kind, table, columns, name):
    """As a program does that knows nothing of the table."""
    made = directory / "made"
    spark.sql(f"SELECT {columns}").coalesce(1).write.mode("overwrite").format(kind).save(str(made))
    target = directory / table / name
    target.parent.mkdir(parents=True, exist_ok=True)
    next(made.glob("part-*")).rename(target)


def show(table):
    spark.sql(f"REFRESH TABLE {table}")
    print(table, [tuple(row) for row in spark.table(table).orderBy("id").collect()])
    print(spark.table(table).where("n = 5").count(), spark.table(table).where("n IS NULL").count())


for kind in ["parquet", "orc", "csv"]:
    table = f"added_{kind}"
    spark.sql(f"CREATE TABLE {table} (id INT) USING {kind} LOCATION '{directory / table}'")
    spark.sql(f"INSERT INTO {table} VALUES (1)")
    spark.sql(f"ALTER TABLE {table} ADD COLUMN n INT DEFAULT 5")
    spark.sql(f"ALTER TABLE {table} ALTER COLUMN n SET DEFAULT 6")
    put(kind, table, "2 AS id", f"a b.{kind}")
    put(kind, table, "3 AS id, 8 AS n", f"whole.{kind}")
    spark.sql("SELECT 4 AS id").write.mode("append").format(kind).save(str(directory / table))
    if kind != "csv":
        put(kind, table, "5 AS id, CAST(NULL AS INT) AS n", f"null.{kind}")
    show(table)

put("parquet", "created", "1 AS id", "old.parquet")
put("parquet", "created", "2 AS id, CAST(NULL AS INT) AS n", "new.parquet")
spark.sql(f"CREATE TABLE created (id INT, n INT DEFAULT 5) USING parquet LOCATION '{directory / 'created'}'")
show("created")

for name in ["b b.csv", "100%.csv", "ü+(1),=&.csv", "a#b.csv"]:
    put("csv", "names/in here", "1 AS id", name)
files = spark.read.csv(str(directory / "names/in here"))
for row in sorted(files.select("_metadata.file_name", "_metadata.file_path", F.input_file_name()).collect()):
    print([text.replace(str(directory), "") for text in row])
print(sorted(path.replace(str(directory), "") for path in files.inputFiles()))
