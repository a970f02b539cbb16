from pyspark import SparkContext

sc = SparkContext.getOrCreate()


def sizes(rdd):
    return rdd.mapPartitions(lambda elements: [sum(1 for _ in elements)]).collect()


for length, count in [(10, 4), (7, 3), (2, 5), (5000, 3)]:
    print(sizes(sc.parallelize(list(range(length)), count)), sizes(sc.parallelize(range(length), count)))
numbers = sc.range(100, numSlices=5)
print([sizes(numbers.repartition(count)) for count in (3, 4, 7)])
print(numbers.repartition(4).glom().first())
print(sizes(numbers.coalesce(3)), sizes(numbers.coalesce(9)), sizes(numbers + numbers.coalesce(2)))
print(sizes(numbers.sortBy(lambda n: n * n % 101, numPartitions=4)))
keys = sc.parallelize(["a", "b", 3, -4, 2.5, None, ("a", 1), (None, ("b",)), True], 2).map(lambda key: (key, 0))
print(keys.partitionBy(4).keys().glom().collect())
print(numbers.keyBy(lambda n: n).partitionBy(3, lambda key: key // 40).glom().map(len).collect())
print(sc.parallelize("abcde", 3).zipWithUniqueId().collect(), sc.runJob(numbers, lambda own: [max(own)], [3, 0]))
