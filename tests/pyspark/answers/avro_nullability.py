"""Without a schema, `to_avro` writes no union for a value that a filter or a constant keeps from being NULL."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import to_avro

spark = SparkSession.builder.getOrCreate()
path = f"{sys.argv[1]}/events"
rows = [(1, "a", 7, (3,)), (None, None, None, None)]
spark.createDataFrame(rows, "id INT, name STRING, n INT, s STRUCT<x: INT>").coalesce(1).write.parquet(path)
df = spark.read.parquet(path)
whole = F.struct("id", "name")


def show(label, frame, value=whole):
    print(label, sorted(str(row[0]) for row in frame.select(F.hex(to_avro(value))).collect()))


show("no filter", df)
for condition in [
    "id IS NOT NULL",
    "id > 0",
    "id = 1 AND name = 'a'",
    "id > 0 OR name = 'a'",
    "id <=> 1",
    "id IN (1, 2)",
    "id IN (1)",
    "id != 2",
    "id BETWEEN 0 AND 5",
    "id + n > 0",
    "coalesce(id, 0) > 0",
    "NOT (id IS NULL)",
    "NOT (id > 5 OR name = 'b')",
    "name LIKE 'a%'",
    "name RLIKE 'a'",
    "length(trim(name)) > 0",
    "upper(name) = 'A'",
    "CAST(id AS STRING) = '1'",
    "n > 0",
]:
    show(condition, df.where(condition))

kept = df.where("id > 0")
show("dropna", df.dropna())
show("dropna of one", df.dropna(subset=["id"]))
show("a column", kept, F.col("id"))
show("a star", kept, F.struct("*"))
show("computed", kept, F.struct(F.col("id") + 1, F.col("id").cast("string")))
show("two filters", kept.where("name = 'a'"))
show("renamed", kept.select(F.col("id").alias("k"), "name"), F.struct("k", "name"))
show("a field", df.where("s.x > 0"), F.struct("s", F.col("s.x")))
show("an alias", kept.alias("t"))
show("sorted", kept.orderBy("id"))
show("limited", kept.limit(5))
show("repartitioned", kept.repartition(2))
show("distinct", kept.distinct())
show("joined", df.join(df.select("id", F.col("n").alias("m")), "id"))
show("constants", kept, F.struct(F.lit("5").cast("int"), F.to_date(F.lit("2024-01-02")), F.lit(6) / 2))
show("a constant", kept, F.lit("5").cast("int"))
show("a constant column", df.withColumn("c", F.lit("5").cast("int")), F.struct("c"))
show("a constant NULL", kept, F.struct(F.lit(None).cast("int")))
