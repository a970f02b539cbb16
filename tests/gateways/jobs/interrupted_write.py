"""interrupted_write.py URL make|replace|count"""

import sys

from pyspark.sql import SparkSession

_, url, step = sys.argv
spark = SparkSession.builder.getOrCreate()
if step == "count":
    print(spark.read.jdbc(url, "numbers").count())
else:
    spark.range(3 if step == "make" else 5_000_000).write.jdbc(url, "numbers", "overwrite")
