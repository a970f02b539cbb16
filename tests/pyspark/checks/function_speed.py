"""function_speed.py ROWS: for each kind of function, a line of JSON for each run. Runs on Spark, too."""

import json
import sys

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from stopwatch import timed

RUNS = 7

spark = SparkSession.builder.getOrCreate()


def times_of(rows, value, added):
    row, times = timed(spark.range(rows).select(F.sum(value)).first)
    assert row[0] == rows * (rows - 1) // 2 + rows * added
    return times


def with_pandas(values: pd.Series) -> pd.Series:
    return values + 1


def with_arrow(values: pa.Array) -> pa.Array:
    return pc.add(values, 1)


kinds = [("plain", F.udf(lambda value: value + 1, "long"), 1), ("pandas", F.pandas_udf(with_pandas, "long"), 4)]
for name, function, factor in [*kinds, ("Arrow", F.arrow_udf(with_arrow, "long"), 12)]:
    rows = int(sys.argv[1]) * factor
    # Processes start and compilers warm up in a run that does not count.
    times_of(rows, function("id"), 1)
    for _ in range(RUNS):
        # The machine's speed drifts, so the three take turns.
        called, expression = times_of(rows, function("id"), 1), times_of(rows, F.col("id") + 1, 1)
        others = {"expression": expression["engine"], "bare": times_of(rows, F.col("id"), 0)["engine"]}
        print(json.dumps({"name": name, "rows": rows, **called, **others}))
