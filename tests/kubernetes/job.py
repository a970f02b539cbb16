"""Runs a UDF under a shuffle, again and again for so many seconds."""

import os
import sys
import time

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
user = F.udf(lambda _: os.getuid(), "long")
end = time.monotonic() + float(sys.argv[1])
while True:
    assert spark.range(20_000, numPartitions=4).groupBy(user("id")).count().collect() == [(185, 20_000)]
    print("right", flush=True)
    if time.monotonic() > end:
        break

try:
    open("/etc/firesteel/key.pem").close()
except OSError:
    print("the worker's key is hidden")
