"""troubles.py DIRECTORY KINDS TROUBLE…: functions meet each trouble once, and their queries still have the right sum.

KINDS of them meet each trouble, and the next trouble goes on with the following ones.
"""

import ctypes
import os
import subprocess
import sys
import time
from collections.abc import Iterator

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
from pyspark.errors import PythonException
from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F
from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition

ROWS = 20_000
spark = SparkSession.builder.getOrCreate()
directory = sys.argv[1]


def leak():
    held = []
    while True:
        held.append(b"x" * (4 << 20))


def fork():
    """One child goes on as if it were the function, one stays, one leaves the group."""
    if os.fork() == 0:
        return
    subprocess.Popen(["sleep", "600"])
    if os.fork() == 0:
        os.setsid()
        time.sleep(600)


def hold():
    open(os.path.join(directory, "held"), "w").close()
    time.sleep(600)


def disconnect():
    raise ConnectionResetError("this time")


TROUBLES = {
    "hold": hold,
    "exit": lambda: os._exit(3),
    "signal": lambda: ctypes.string_at(0),
    "disconnect": disconnect,
    "leak": leak,
    "fork": fork,
    "print": lambda: (print("said by a function"), os.write(1, b"\xff" * 100_000)),
    "raise": lambda: {}["key"],
}


def kinds(meet):
    """DataFrames whose column `n` has the sum of twice the ids."""
    rows = spark.range(0, ROWS, 1, 4).withColumn("key", F.col("id") % 4)

    def twice(values):
        meet(values)
        return values * 2

    def arrow(values: pa.Array) -> pa.Array:
        meet(values.to_numpy())
        return pc.multiply(values, 2)

    def iterator(batches: Iterator[pd.Series]) -> Iterator[pd.Series]:
        return map(twice, batches)

    def total(values: pd.Series) -> int:
        return twice(values).sum()

    def frame(rows):
        return pd.DataFrame({"n": twice(rows.id)})

    def table(rows):
        return pa.table({"n": arrow(rows["id"])})

    class Twice:
        def eval(self, value):
            yield (twice(value),)

    class Reader(DataSourceReader):
        def partitions(self):
            return [InputPartition(first) for first in range(4)]

        def read(self, partition):
            return ((twice(number),) for number in range(partition.value, ROWS, 4))

    class Source(DataSource):
        def reader(self, schema):
            return Reader()

    for function in (F.udf(twice, "long"), F.udf(twice, "long", useArrow=False), F.arrow_udf(arrow, "long")):
        yield rows.select(function("id").alias("n"))
    for function in (twice, iterator):
        yield rows.select(F.pandas_udf(function, "long")("id").alias("n"))
    yield rows.groupBy("key").agg(F.pandas_udf(total, "long")("id").alias("n"))
    over = F.pandas_udf(total, "long")("id").over(Window.partitionBy("key"))
    yield rows.select("key", over.alias("n")).distinct()
    yield rows.mapInPandas(lambda frames: map(frame, frames), "n long")
    yield rows.mapInArrow(lambda batches: (table(batch).to_batches()[0] for batch in batches), "n long")
    yield rows.groupBy("key").applyInPandas(frame, "n long")
    yield rows.groupBy("key").cogroup(rows.groupBy("key")).applyInArrow(lambda _, other: table(other), "n long")
    yield rows.lateralJoin(F.udtf(Twice, returnType="n long")(F.col("id").outer()))
    spark.dataSource.register(Source)
    yield spark.read.format("Source").schema("n long").load()


count = int(sys.argv[2])
for number, name in enumerate(sys.argv[3:]):
    mark = os.path.join(directory, "met")

    def meet(ids, trouble=TROUBLES[name], mark=mark):
        """At the last row, when others have been answered."""
        if (ids if isinstance(ids, int) else ids.max()) == ROWS - 1 and not os.path.exists(mark):
            open(mark, "w").close()
            trouble()

    answers = []
    every_kind = list(kinds(meet))
    for step in range(number * count, (number + 1) * count):
        # Neighbours are alike, so each step leaves out two.
        kind = every_kind[3 * step % len(every_kind)]
        try:
            answers.append(kind.agg(F.sum("n")).first()[0] == ROWS * (ROWS - 1))
        except PythonException as error:
            answers.append("KeyError" if "'key'" in str(error) and "in meet" in str(error) else str(error))
        os.remove(mark)
    print(name, len(answers), *set(answers))
