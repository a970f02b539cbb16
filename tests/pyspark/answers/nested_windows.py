"""A window over a window's column, and maps whose structs order their fields differently."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
directory = sys.argv[1]


def events(*minutes):
    return spark.sql(f"SELECT timestamp_seconds(60 * col) AS at FROM explode(array{minutes})").coalesce(1)


def hours(rows):
    tens = rows.groupBy(F.window("at", "10 minutes")).count()
    sums = tens.groupBy(F.window("window", "1 hour")).agg(F.sum("count").alias("n"), F.count("*").alias("tens"))
    return sums.select(F.col("window.start").cast("long").alias("start"), "n", "tens")


print(hours(events(1, 2, 15, 59, 60, 61)).orderBy("start").collect())

for minutes in [(1, 2, 15), (59, 61), (200, 201)]:
    events(*minutes).write.mode("append").parquet(f"{directory}/in")
    stream = spark.readStream.schema("at TIMESTAMP").parquet(f"{directory}/in").withWatermark("at", "5 minutes")
    writer = hours(stream).writeStream.option("checkpointLocation", f"{directory}/checkpoint")
    writer.trigger(availableNow=True).start(f"{directory}/out").awaitTermination()
    print(spark.read.parquet(f"{directory}/out").orderBy("start").collect())

left = spark.sql("SELECT 1 AS id, map('k', named_struct('a', 1, 'b', 2), 'n', NULL) AS m")
right = spark.sql("SELECT map('k', named_struct('b', 3, 'a', 4)) AS m, 2 AS id UNION ALL SELECT NULL, 3")
for both in [left.unionByName(right), right.unionByName(left, allowMissingColumns=True)]:
    print(both.dtypes, both.selectExpr("id", "CAST(m AS STRING) AS m").orderBy("id").collect())
