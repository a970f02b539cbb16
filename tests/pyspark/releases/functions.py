"""A function of each kind. A line of output begins with the first release of PySpark that has the kind."""

import datetime
import decimal
import os
from collections.abc import Iterator

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
import pyspark
from pyspark import TaskContext
from pyspark.errors import PythonException
from pyspark.ml.linalg import Vectors, VectorUDT
from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F
from pyspark.sql.types import StructType

spark = SparkSession.builder.config("spark.sql.shuffle.partitions", 2).getOrCreate()
# Releases differ in how they take a group of several batches.
spark.conf.set("spark.sql.execution.arrow.maxRecordsPerBatch", 1)
df = spark.createDataFrame([("a", 1), ("a", 2), ("b", 4)], "k string, v long")
other = spark.createDataFrame([("a", 10), ("c", 30)], "k string, v long")
groups, window = df.groupBy("k"), Window.partitionBy("k")
running = window.orderBy("v").rowsBetween(Window.unboundedPreceding, 0)


def kind(release):
    def run(case):
        if pyspark.__version__ >= release:
            print(release, case.__name__, sorted(map(tuple, case().collect()), key=repr))

    return run


@kind("4.0")
def plain():
    pickled = F.udf(lambda k, v: k * v, useArrow=False)
    over_arrow = F.udf(lambda v, by: v * by, "long", useArrow=True)
    return df.select(pickled("k", "v"), over_arrow("v", by=F.lit(3)), F.udf(lambda: 7, "int")())


@kind("3.5")
def accumulated():
    total = spark.sparkContext.accumulator(0)
    df.select(F.udf(lambda v: total.add(v))("v")).collect()
    return spark.range(total.value, 8)


@kind("3.5")
def vectors():
    made = df.select(F.udf(lambda v: Vectors.dense(v, 1), VectorUDT())("v").alias("v"))
    return made.select(F.udf(lambda v: float(v[0]), "double")("v"))


@kind("4.0")
def types():
    schema = "struct<t:timestamp, d:date, n:decimal(5,2), l:array<int>, m:map<string,double>>"
    value = (datetime.datetime(2026, 3, 1, 12, 30), datetime.date(2026, 3, 1), decimal.Decimal("1.50"), [1], {"x": 0.5})
    rows = spark.createDataFrame([(value,)], f"s {schema}")
    return rows.select(*(F.udf(lambda s: s, schema, useArrow=arrow)("s") for arrow in (False, True)))


@kind("3.5")
def same_pyspark_in_tasks():
    version = pyspark.__version__

    @F.udf("boolean")
    def look():
        from pyspark import SparkFiles

        files, task = SparkFiles.getRootDirectory(), TaskContext.get()
        return pyspark.__version__ == version and os.path.isdir(files) and task.partitionId() >= 0

    return spark.range(1).select(look())


@kind("3.5")
def raising():
    try:
        df.select(F.udf(lambda v: v // 0, "long")("v")).collect()
    except PythonException as error:
        return spark.range(1).select(F.lit("ZeroDivisionError" in str(error)))


@kind("3.5")
def pandas_scalar():
    @F.pandas_udf("k string, twice long")
    def both(k: pd.Series, v: pd.Series) -> pd.DataFrame:
        return pd.DataFrame({"k": k.str.upper(), "twice": v * 2})

    @F.pandas_udf("long")
    def plus_one(batches: Iterator[pd.Series]) -> Iterator[pd.Series]:
        return (v + 1 for v in batches)

    return df.select(both("k", "v"), plus_one("v"))


@F.pandas_udf("double")
def mean(v: pd.Series) -> float:
    return v.mean()


@kind("3.5")
def pandas_aggregate():
    return groups.agg(mean("v"))


@kind("3.5")
def pandas_window():
    return df.select("v", mean("v").over(window), mean("v").over(running))


@kind("3.5")
def map_in_pandas():
    return df.mapInPandas(lambda frames: (frame[frame.v > 1] for frame in frames), df.schema)


@kind("3.5")
def map_in_arrow():
    return df.mapInArrow(lambda batches: (batch.filter(pc.less(batch["v"], 4)) for batch in batches), df.schema)


@kind("3.5")
def apply_in_pandas():
    return groups.applyInPandas(lambda key, frame: pd.DataFrame({"v": [frame.v.sum()], "k": [key[0]]}), df.schema)


@kind("4.0")
def apply_in_arrow():
    return groups.applyInArrow(lambda table: table.sort_by("v").slice(0, 1), df.schema)


@kind("3.5")
def cogroup_in_pandas():
    def sizes(key, left, right):
        return pd.DataFrame([(key[0], len(left), len(right))])

    return groups.cogroup(other.groupBy("k")).applyInPandas(sizes, "k string, l long, r long")


@kind("4.0")
def cogroup_in_arrow():
    both = groups.cogroup(other.groupBy("k"))
    return both.applyInArrow(lambda left, right: pa.concat_tables([left, right]), df.schema)


class Count:
    def eval(self, n):
        yield from ((i,) for i in range(n))


@kind("3.5")
def table_function():
    spark.udtf.register("counted", F.udtf(Count, returnType="i int", useArrow=False))
    return spark.sql("SELECT * FROM range(1, 3), LATERAL counted(id)")


@kind("3.5")
def table_function_over_arrow():
    return F.udtf(Count, returnType="i int", useArrow=True)(F.lit(2))


@kind("4.0")
def table_function_that_analyzes():
    from pyspark.sql.udtf import AnalyzeResult

    @F.udtf
    class Echo:
        @staticmethod
        def analyze(value):
            return AnalyzeResult(StructType().add("echo", value.dataType))

        def eval(self, value):
            yield (value,)

    return Echo(F.lit("x")).select("echo")


@kind("4.0")
def table_function_of_a_table():
    @F.udtf(returnType="total long")
    class Total:
        total = 0

        def eval(self, row):
            self.total += row.v

        def terminate(self):
            yield (self.total,)

    return Total(df.asTable().partitionBy("k"))


@kind("4.0")
def data_source():
    from pyspark.sql.datasource import DataSource, DataSourceReader, InputPartition

    class Reader(DataSourceReader):
        def partitions(self):
            return [InputPartition(1), InputPartition(2)]

        def read(self, partition):
            yield (partition.value,)

    class Numbers(DataSource):
        def schema(self):
            return "n int"

        def reader(self, schema):
            return Reader()

    spark.dataSource.register(Numbers)
    return spark.read.format("Numbers").load()


@kind("4.1")
def arrow_scalar():
    @F.arrow_udf("long")
    def twice(v: pa.Array) -> pa.Array:
        return pc.multiply(v, 2)

    @F.arrow_udf("long")
    def plus_one(batches: Iterator[pa.Array]) -> Iterator[pa.Array]:
        return (pc.add(v, 1) for v in batches)

    return df.select(twice("v"), plus_one("v"))


def total(v: pa.Array) -> int:
    return pc.sum(v).as_py()


@kind("4.1")
def arrow_aggregate():
    return groups.agg(F.arrow_udf(total, "long")("v"))


@kind("4.1")
def arrow_window():
    return df.select("v", F.arrow_udf(total, "long")("v").over(running))


@kind("4.1")
def apply_in_pandas_by_batches():
    def rows(frames: Iterator[pd.DataFrame]) -> Iterator[pd.DataFrame]:
        yield pd.DataFrame({"n": [sum(map(len, frames))]})

    return groups.applyInPandas(rows, "n long")


@kind("4.1")
def apply_in_arrow_by_batches():
    def rows(batches: Iterator[pa.RecordBatch]) -> Iterator[pa.RecordBatch]:
        yield pa.record_batch({"n": [sum(map(len, batches))]})

    return groups.applyInArrow(rows, "n long")


@kind("4.1")
def arrow_table_function():
    @F.arrow_udtf(returnType="v long")
    class Twice:
        def eval(self, batch):
            yield pa.table({"v": pc.multiply(batch["v"], 2)})

    return Twice(df.asTable())


@kind("4.2")
def aggregates_by_batches():
    @F.pandas_udf("long")
    def largest(batches: Iterator[pd.Series]) -> int:
        return max(v.max() for v in batches)

    @F.arrow_udf("long")
    def summed(batches: Iterator[pa.Array]) -> int:
        return sum(map(total, batches))

    return groups.agg(largest("v")).union(groups.agg(summed("v")))
