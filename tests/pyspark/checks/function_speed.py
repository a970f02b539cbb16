"""function_speed.py ROWS: for each kind of function, a line of JSON with its best of three runs. Runs on Spark, too."""

import glob
import json
import os
import sys
import time

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()


def processor_seconds():
    """Of this application's executors, and of their Python processes. Zero on Spark."""
    application, processes = os.environ.get("FIRESTEEL_APPLICATION_ID", "none").encode(), {}
    for directory in glob.glob("/proc/[0-9]*"):
        try:
            with open(f"{directory}/cmdline", "rb") as command, open(f"{directory}/stat") as stat:
                processes[directory[6:]] = command.read(), stat.read().rpartition(") ")[2].split()
        except OSError:
            pass
    ticks = [0, 0]
    for command, numbers in processes.values():
        is_python, parent = b"firesteel.worker" in command, numbers[1]
        while b"firesteel.worker" in command and parent in processes:
            command, parent = processes[parent][0], processes[parent][1][1]
        if b"executor" in command and application in command:
            ticks[is_python] += sum(map(int, numbers[11:15]))
    return [count / os.sysconf("SC_CLK_TCK") for count in ticks]


def measured(rows, value, expected):
    before, begin = processor_seconds(), time.perf_counter()
    assert spark.range(rows).select(F.sum(value)).first()[0] == expected
    return [time.perf_counter() - begin, *(now - then for now, then in zip(processor_seconds(), before))]


def with_pandas(values: pd.Series) -> pd.Series:
    return values + 1


def with_arrow(values: pa.Array) -> pa.Array:
    return pc.add(values, 1)


kinds = [("plain", F.udf(lambda value: value + 1, "long"), 1), ("pandas", F.pandas_udf(with_pandas, "long"), 4)]
for name, function, times in [*kinds, ("Arrow", F.arrow_udf(with_arrow, "long"), 4)]:
    rows = int(sys.argv[1]) * times
    runs = [[measured(rows, f, rows * (rows + 1) // 2) for _ in range(3)] for f in (function("id"), F.col("id") + 1)]
    (seconds, engine, python), (_, without, _) = map(min, runs)
    print(json.dumps({"name": name, "rows": rows, "seconds": seconds, "engine": engine - without, "python": python}))
