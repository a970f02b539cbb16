"""Which type the names of partition directories get."""

import sys
from pathlib import Path

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()

cases = [
    ["5."],
    ["5.", ".5"],
    ["1.0E10", "7"],
    ["1.5E1", "3000000000"],
    ["1.25E1", "2"],
    ["-1E3"],
    ["9" * 19, "1"],
    ["1E40"],
    ["."],
]
for number, values in enumerate(cases):
    table = Path(sys.argv[1], f"types{number}")
    for value in values:
        spark.range(1).write.csv(str(table / f"p={value}"))
    frame = spark.read.csv(str(table)).select("p")
    print(values, frame.dtypes, sorted(row[0] for row in frame.selectExpr("string(p)").collect()))
