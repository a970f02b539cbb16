"""Runs each line of standard input as a statement, and prints its rows in one line."""

import sys

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
for statement in sys.stdin:
    print(";".join(",".join(map(str, row)) for row in spark.sql(statement).collect()), flush=True)
