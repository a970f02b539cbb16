"""What RDDs take from PySpark: its pickler, its conversions of rows, and its plans for an exchange."""

import operator
import sys
from collections import namedtuple

from pyspark import SparkConf, SparkContext, StorageLevel
from pyspark.sql import Row, SparkSession

sc = SparkContext(conf=SparkConf().setAppName("Releases"))
spark = SparkSession(sc)
Pair = namedtuple("Pair", "word n")

print(sc.parallelize([1, 2, 3, 4, 5]).map(lambda x: x * x).collect())
print(sc.parallelize(range(6), 4).map(lambda x: (x, x)).partitionBy(3).keys().glom().map(sorted).collect())

sc.parallelize(["a b a", "c a b"], 2).saveAsTextFile(f"{sys.argv[1]}/lines")
weights, seen = sc.broadcast({"a": 10}), sc.accumulator(0)
words = sc.textFile(f"{sys.argv[1]}/lines").flatMap(str.split).persist(StorageLevel.MEMORY_ONLY)
words.foreach(lambda _: seen.add(1))
counts = words.map(lambda word: (word, weights.value.get(word, 1))).reduceByKey(operator.add)
print(seen.value, counts.sortByKey().collect())
print(sorted(counts.join(sc.parallelize([("a", "x"), ("z", "y")])).collect()))

frame = counts.map(lambda pair: Pair(*pair)).toDF()
print(frame.dtypes, sorted(frame.rdd.map(lambda row: row.word * 2).collect()))
print(spark.createDataFrame(sc.parallelize([Row(l=[1], m={"k": 0.5})])).rdd.first())
