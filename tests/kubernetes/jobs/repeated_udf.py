"""Runs a UDF under a shuffle, again and again until the given file exists."""

import os
import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
user = F.udf(lambda _: os.getuid(), "long")
while not os.path.exists(sys.argv[1]):
    assert spark.range(20_000, numPartitions=4).groupBy(user("id")).count().collect() == [(185, 20_000)]
    print("right", flush=True)

print("team", os.environ["TEAM"])
try:
    open("/etc/firesteel/key.pem").close()
except OSError:
    print("the worker's key is hidden")
