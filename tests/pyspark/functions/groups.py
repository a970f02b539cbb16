"""Functions of partitions, of groups and of windows."""

from collections.abc import Iterator
from typing import Any

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
from pyspark import TaskContext
from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
rows = [("a", 1, 1.0), ("a", 2, 3.0), ("b", 1, 5.0), ("a", 4, 8.0), (None, 1, 2.0), ("b", 3, None), (None, 3, 4.0)]
sales = spark.createDataFrame(rows, "shop string, day int, amount double")
shops = spark.createDataFrame([("a", "Aachen"), ("c", "Celle"), (None, "nowhere")], "shop string, town string")


def large(frames):
    for frame in frames:
        yield frame[frame.amount > 2].assign(double=lambda rows: rows.amount * 2)[["double", "shop"]]


sales.mapInPandas(large, "shop string, double double").orderBy("double").show()
sales.orderBy(F.desc("amount")).mapInArrow(lambda batches: batches, sales.schema).show()
print(sales.mapInArrow(lambda batches: iter([]), "x int").count())


def summed(batches):
    ids = [number for batch in batches for number in batch.column("id").to_pylist()]
    yield pa.RecordBatch.from_pylist([{"partition": TaskContext.get().partitionId(), "ids": ids}])


spark.range(0, 10, 1, 3).mapInArrow(summed, "partition long, ids array<long>").show()
dealt = spark.range(10).repartitionById(4, (F.col("id") % 4).cast("int")).sortWithinPartitions(F.desc("id"))
dealt.mapInArrow(summed, "partition long, ids array<long>").withColumn("same", F.spark_partition_id()).show()
spark.range(0, 4, 1, 2).select("id", F.udf(lambda: TaskContext.get().partitionId(), "int")().alias("in")).show()


def centred(frame):
    return frame.assign(amount=frame.amount - frame.amount.mean())


def days(key: tuple[Any, ...], frames: Iterator[pd.DataFrame]) -> Iterator[pd.DataFrame]:
    yield pd.DataFrame([(key[0], key[1], sum(map(len, frames)))])


def best(key, table):
    return pa.table({"shop": pa.array([key[0].as_py()], pa.string()), "best": [pc.max(table["amount"]).as_py()]})


sales.groupBy("shop").applyInPandas(centred, sales.schema).orderBy("shop", "day").show()
by_two = sales.groupBy("shop", F.col("day") > 1)
by_two.applyInPandas(days, "shop string, late boolean, days long").orderBy("shop", "late").show()
sales.groupBy("shop").applyInArrow(best, "shop string, best double").orderBy("shop").show()
sales.groupBy().applyInPandas(lambda frame: frame[["amount"]].sum().to_frame().T, "amount double").show()
print(sales.filter("day > 9").groupBy("shop").applyInPandas(centred, sales.schema).collect())


def both(key, left, right):
    return pd.DataFrame([(key[0], len(left), ",".join(right.town), " ".join([*left, *right]))])


pairs = sales.groupBy("shop").cogroup(shops.groupBy("shop"))
pairs.applyInPandas(both, "shop string, sales int, town string, columns string").orderBy("shop").show(truncate=False)
counts = pairs.applyInArrow(lambda a, b: pa.table({"a": [a.num_rows], "b": [b.num_rows]}), "a long, b long")
counts.orderBy("a", "b").show()


@F.pandas_udf("double")
def mean(values: pd.Series) -> float:
    return values.mean()


@F.pandas_udf("double")
def weighted(values: pd.Series, weights: pd.Series) -> float:
    return (values * weights).sum() / weights.sum()


@F.arrow_udf("long")
def size(values: pa.Array) -> int:
    return len(values)


sales.groupBy("shop").agg(mean("amount"), weighted("amount", weights="day").alias("w") + 1).orderBy("shop").show()
sales.select(size("day")).show()
spark.udf.register("pandas_mean", mean)
sales.createOrReplaceTempView("sales")
spark.sql("SELECT day, pandas_mean(amount) m FROM sales GROUP BY day HAVING m > 3 ORDER BY day").show()

by_shop = Window.partitionBy("shop")
in_time = by_shop.orderBy("day")
sales.select(
    "shop",
    "day",
    mean("amount").over(by_shop).alias("shop's"),
    mean("amount").over(in_time).alias("so far"),
    mean("amount").over(in_time.rowsBetween(-1, 0)).alias("last two"),
).filter("day < 4").orderBy("shop", "day").show()
sales.select(
    "shop",
    "day",
    size("amount").over(in_time.rangeBetween(1, 2)).alias("next days"),
    size("amount").over(Window.orderBy("day")).alias("all so far"),
).orderBy("shop", "day").show()

many = spark.range(700_000).withColumn("key", F.col("id") % 50)
spans = many.groupBy("key").applyInPandas(lambda f: pd.DataFrame([(len(f), f.id.max() - f.id.min())]), "n long, s long")
spans.groupBy("n", "s").count().show()
many.groupBy("key").agg(mean("id").alias("m")).agg(F.sum("m"), F.count("*")).show()
many.select((F.col("id") - mean("id").over(Window.partitionBy("key"))).alias("d")).agg(F.max("d"), F.sum("d")).show()
many.mapInArrow(lambda batches: (b.filter(pc.equal(b["key"], 7)) for b in batches), many.schema).agg(F.sum("id")).show()
