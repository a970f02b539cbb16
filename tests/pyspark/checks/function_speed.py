"""function_speed.py ROWS: for each kind of function, a line of JSON with its best of three runs. Runs on Spark, too."""

import json
import sys

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from stopwatch import timed

spark = SparkSession.builder.getOrCreate()


def best(rows, value):
    runs = [timed(spark.range(rows).select(F.sum(value)).first) for _ in range(3)]
    assert all(row[0] == rows * (rows + 1) // 2 for row, _ in runs)
    return min((times for _, times in runs), key=lambda times: times["seconds"])


def with_pandas(values: pd.Series) -> pd.Series:
    return values + 1


def with_arrow(values: pa.Array) -> pa.Array:
    return pc.add(values, 1)


kinds = [("plain", F.udf(lambda value: value + 1, "long"), 1), ("pandas", F.pandas_udf(with_pandas, "long"), 4)]
for name, function, times in [*kinds, ("Arrow", F.arrow_udf(with_arrow, "long"), 4)]:
    rows = int(sys.argv[1]) * times
    called, without = best(rows, function("id")), best(rows, F.col("id") + 1)
    print(json.dumps({"name": name, "rows": rows, **called, "without": without["engine"]}))
