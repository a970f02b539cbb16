"""notebook_wait.py ADDRESS CELL: a notebook of `bench wide-cluster`.

It says that it is ready, runs its cell after a line of input, prints the seconds that it took, and stays until the input ends.
"""

import os
import sys
import time

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

address, cell = sys.argv[1:]
LONG_SECONDS = 3600


def long_for_row(value):
    time.sleep(LONG_SECONDS)


def long_for_partition(batches):
    time.sleep(LONG_SECONDS)
    yield from batches


spark = SparkSession.builder.remote(address).appName(cell).getOrCreate()
# This starts the session's driver, and needs no executor.
assert spark.range(1).columns == ["id"]
print("ready", flush=True)
sys.stdin.readline()
began = time.monotonic()
if cell == "tiny":
    assert spark.range(1000).groupBy(F.col("id") % 7).count().count() == 7
else:
    rows = spark.read.text(os.path.abspath("rows"))
    if cell == "udf":
        rows.select(F.udf(long_for_row)("value")).collect()
    else:
        rows.mapInArrow(long_for_partition, rows.schema).collect()
print(time.monotonic() - began, flush=True)
sys.stdin.read()
