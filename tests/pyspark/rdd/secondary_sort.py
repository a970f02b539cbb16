from itertools import groupby

from pyspark import SparkContext
from pyspark.rdd import portable_hash

sc = SparkContext.getOrCreate()
readings = [(f"station {n % 5}", n * 37 % 29, n * 13 % 40 - 5) for n in range(40)]
keyed = sc.parallelize(readings, 4).map(lambda reading: (reading[:2], reading[2]))
ordered = keyed.repartitionAndSortWithinPartitions(3, partitionFunc=lambda key: portable_hash(key[0]))


def series(index, pairs):
    for station, own in groupby(pairs, key=lambda pair: pair[0][0]):
        yield index, station, [degrees for _, degrees in own]


for row in ordered.mapPartitionsWithIndex(series).collect():
    print(row)
print(keyed.sortByKey(ascending=False, numPartitions=3).keys().glom().map(lambda keys: (keys[0], len(keys))).collect())
