"""promises.py DIRECTORY: what docs/guide/rdd.md promises where Spark does otherwise, or cannot be asked."""

import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from operator import add

from pyspark import InheritableThread, SparkContext
from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
sc, directory = spark.sparkContext, sys.argv[1]
numbers = sc.range(100, numSlices=4)


def refused(action, *words):
    try:
        action()
    except Exception as error:  # noqa: BLE001
        text = f"{type(error).__name__}: {error}"
        assert all(word in text for word in words), text
    else:
        raise AssertionError(f"no error with {words}")


# An accumulator counts a shuffle's input and a cached RDD once, and other steps with each action.
seen = sc.accumulator(0)
counted = numbers.map(lambda n: seen.add(1) or n)
sums = counted.keyBy(lambda n: n % 3).reduceByKey(add)
assert (sums.count(), sums.sortByKey().keys().collect(), seen.value) == (3, [0, 1, 2], 100)
assert (counted.count(), sum(counted.toLocalIterator()), seen.value) == (100, 4950, 300)
assert (counted.cache().zip(counted).count(), counted.sum(), seen.value) == (100, 4950, 400)
assert (counted.unpersist().take(2), seen.value) == ([0, 1], 402)
frame = counted.map(lambda n: (n,)).toDF("n int")
assert (frame.count(), frame.count(), seen.value) == (100, 100, 502)

# Broadcast variables work in functions of DataFrames too.
large = sc.broadcast(list(range(200_000)))
assert spark.range(2).select(F.udf(lambda n: large.value[n - 1], "int")("id")).collect() == [(199_999,), (0,)]
large.destroy()
refused(numbers.map(lambda n: large.value[n]).collect, "destroy()")

# More elements than a request holds, one that is larger than a batch, and DataFrames that are read by several tasks.
texts = [f"{n:01000}" for n in range(20_000)] + ["x" * 3_000_000]
assert sc.parallelize(texts, 3).coalesce(2).collect() == texts
wide = spark.range(600_000)
assert wide.rdd.map(lambda row: row.id).sum() == 599_999 * 300_000
descending = wide.where("id % 50 = 0").orderBy(F.desc("id")).rdd.map(lambda row: row.id)
assert descending.collect() == list(range(599_950, -1, -50))
assert spark.range(0, 7, 1, 3).rdd.glom().map(len).collect() == [2, 2, 3]
assert spark.range(2).repartition(5).selectExpr("id + 1").rdd.glom().count() == 5
assert [row.n for row in numbers.map(lambda n: (n,)).toDF(["n"]).collect()] == list(range(100))
ranked = spark.range(0, 600_000, 1, 1).select(F.rank().over(Window.partitionBy(F.col("id") % 100).orderBy("id")))
assert ranked.rdd.count() == 600_000
assert spark.range(3).select().rdd.count() == 3
assert spark.createDataFrame(sc.emptyRDD(), "n int").collect() == list(sc.emptyRDD().toLocalIterator()) == []

viewed = numbers.map(lambda n: (n,)).cache()
viewed.toDF("n int").createTempView("viewed")
assert (viewed.unpersist().count(), spark.table("viewed").count()) == (100, 100)

with ThreadPoolExecutor(3) as threads:
    shared = numbers.repartition(3).cache()
    assert list(threads.map(lambda by: shared.map(lambda n: n * by).sum(), range(3))) == [0, 4950, 9900]

# A lineage that is deeper than Python frees at once.
deep = sc.parallelize([(1, 0)], 1)
for _ in range(40):
    deep = deep.join(deep, 1).map(lambda pair: (1, pair[1][0] + 1))
assert deep.collect() == [(1, 40)]
del deep


def sleep_in_a_group():
    sc.setJobGroup("sleepers, all", "sleeps")
    refused(lambda: sc.range(1, numSlices=1).foreach(lambda _: time.sleep(600)), "OPERATION_CANCELED")
    cancelled.append(True)


cancelled, sleeper = [], InheritableThread(target=sleep_in_a_group)
sleeper.start()
while sleeper.is_alive():
    sc.cancelJobGroup("sleepers, all")
    sleeper.join(0.1)
assert cancelled

# A save that fails leaves nothing, and none overwrites.
out = os.path.join(directory, "out")
refused(lambda: numbers.map(lambda n: 1 // (n - 99)).saveAsTextFile(out), "ZeroDivisionError")
assert not os.path.exists(out)
numbers.saveAsTextFile(os.path.relpath(out))
refused(lambda: numbers.saveAsTextFile(out), "FileExistsError", out)
assert sc.textFile(out).map(int).collect() == list(range(100))
assert sc.textFile(f"file://{out},file://{out}").getNumPartitions() == 8
refused(sc.textFile(f"{out}-typo").count, "FileNotFoundError", "out-typo")
refused(sc.pickleFile(out).count, "not a SequenceFile")

refused(lambda: numbers.zip(numbers.filter(bool)).count(), "same number of elements")
refused(lambda: numbers.map(lambda n: 1 // (n - 99)).pipe("cat").count(), "ZeroDivisionError")
refused(lambda: numbers.saveAsHadoopFile(out), "not offered", "Parquet")
refused(lambda: sc.newAPIHadoopFile(out), "not offered", "Parquet")
refused(lambda: sc._jsc.sc().listenerBus(), "no JVM", "listenerBus")
refused(lambda: sc._jvm.org.apache.hadoop.io.Text(), "no JVM", "org.apache.hadoop")
assert SparkContext.getOrCreate() is sc
print("all promises kept")
