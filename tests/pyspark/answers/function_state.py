"""Each partition has its own copy of what a function has captured, and that copy sees all of its rows."""

import heapq
import random
import types
from collections.abc import Iterator

import pandas as pd
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()


def in_list():
    seen = [0]

    def count(_):
        seen[0] += 1
        return seen[0]

    return count


def in_closure():
    seen = 0

    def count(_):
        nonlocal seen
        seen += 1
        return seen

    return count


def in_object():
    class Counter:
        seen = 0

        def __call__(self, _):
            self.seen += 1
            return self.seen

    return Counter()


def in_iterator():
    numbers = iter(range(1, 10**9))
    return lambda _: next(numbers)


rows = spark.range(0, 6000, 1, 3)


def in_namespace():
    state = types.SimpleNamespace(n=0)

    def count(_):
        state.n += 1
        return state.n

    return count


def in_class():
    class Counter:
        n = 0

    def count(_):
        Counter.n += 1
        return Counter.n

    return count


def in_base_class():
    class Base:
        __slots__ = ("n",)

        def step(self):
            self.n = getattr(self, "n", 0) + 1
            return self.n

    counter = type("Counter", (Base,), {})()
    return lambda _: counter.step()


def in_heap():
    heap = []
    return lambda n: heapq.heappush(heap, n) or len(heap)


layouts = {"one": rows.coalesce(1), "dealt": rows.repartition(5, F.expr("id % 5")), "scanned": rows}
for layout, frame in layouts.items():
    for make in (in_list, in_closure, in_object, in_iterator):
        counted = frame.select(F.spark_partition_id().alias("p"), F.udf(make(), "long")("id").alias("n"))
        print(layout, make.__name__, tuple(counted.agg(F.count_distinct("p", "n"), F.max("n")).first()))

keyed = rows.repartition(4, "id")
kept = {
    "union": rows.union(rows).union(rows.repartition(2, "id")),
    "union of the same keys": keyed.union(keyed),
    "broadcast": keyed.join(F.broadcast(spark.range(7).toDF("day")), F.expr("id % 7 = day")),
}
for name, frame in kept.items():
    counted = frame.select(F.spark_partition_id().alias("p"), F.udf(in_list(), "long")("id").alias("n"))
    print(name, tuple(counted.agg(F.count_distinct("p", "n"), F.max("n"), F.max("p")).first()))


def is_sorted(frames):
    ids = pd.concat([pd.DataFrame({"id": []}), *frames]).id
    yield pd.DataFrame({"n": [len(ids)], "is_sorted": [ids.is_monotonic_decreasing]})


first, second = (rows.where("id < 60").repartition(count, "id").sortWithinPartitions(F.desc("id")) for count in (3, 2))
print(
    "sorted union",
    sorted(map(tuple, first.union(second).mapInPandas(is_sorted, "n long, is_sorted boolean").collect())),
)
joined = first.join(F.broadcast(spark.range(50)), "id")
print("sorted join", sorted(row.n for row in joined.mapInPandas(is_sorted, "n long, is_sorted boolean").collect()))

for make in (in_namespace, in_class, in_base_class, in_heap):
    print(
        make.__name__,
        rows.select(F.udf(make(), "long")("id").alias("n")).agg(F.max("n"), F.count_distinct("n")).first(),
    )


@F.pandas_udf("long")
def numbered(batches: Iterator[pd.Series]) -> Iterator[pd.Series]:
    seen = 0
    for batch in batches:
        yield pd.Series(range(seen + 1, seen + 1 + len(batch)))
        seen += len(batch)


print("batches", rows.select(numbered("id").alias("n")).agg(F.max("n")).first()[0])

chance = random.Random(7)
drawn = layouts["one"].select(F.udf(lambda _: chance.random(), "double")("id").alias("r"))
print("seeded", drawn.distinct().count())


def count_rows(frames):
    yield pd.DataFrame({"n": [sum(map(len, frames))]})


for frame in (
    spark.range(2, numPartitions=1).repartition(4),
    rows.repartition(6, F.expr("id % 2")),
    rows.where("id < 0").repartition(3, "id"),
):
    print("calls", sorted(row.n for row in frame.mapInPandas(count_rows, "n long").collect())[-1:], end=" ")
    print(frame.mapInPandas(count_rows, "n long").count())
