"""A UDF below a shuffle. With the argument `fail` it raises afterwards."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.appName("orders").getOrCreate()
bucket = F.udf(lambda number: number % 3, "long")
totals = spark.range(30_000).repartition(6).groupBy(bucket("id").alias("bucket")).agg(F.sum("id"))
print("totals", sorted(tuple(row) for row in totals.collect()))
print("master", spark.sparkContext.master, "id", spark.sparkContext.applicationId)

if "fail" in sys.argv:
    raise ValueError("the books do not balance")
spark.stop()
