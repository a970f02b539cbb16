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

# NULL and the empty string share a directory, to which a task therefore comes twice.
rows = [(1, None, 1), (2, None, 2), (3, "", 1), (4, "", 2)]
shared = str(Path(sys.argv[1], "shared"))
spark.createDataFrame(rows, "id int, a string, b int").coalesce(1).write.partitionBy("a", "b").parquet(shared)
print(sorted(map(tuple, spark.read.parquet(shared).select("id", "b").collect())))
