from pyspark import SparkContext

sc = SparkContext.getOrCreate()
readings = sc.parallelize([("north" if n % 3 else "south", n * 17 % 41 - 8.5) for n in range(300)], 4)
degrees = readings.values()
stats = degrees.stats()
print(stats.count(), round(stats.mean(), 6), round(float(stats.stdev()), 6), round(degrees.sampleVariance(), 6))
print(degrees.histogram(4), degrees.histogram([-10, 0, 25, 30]))
ranked = degrees.sortBy(lambda value: value).zipWithIndex().map(lambda pair: pair[::-1])
print("median", ranked.lookup(degrees.count() // 2))
print(degrees.sample(False, 0.03, seed=4).collect(), degrees.sample(True, 0.02, seed=4).collect())
print(readings.sampleByKey(False, {"north": 0.02, "south": 0.05}, seed=1).collect())
print(degrees.takeSample(True, 4, seed=2), degrees.aggregate([], lambda a, x: [*a, x][:1], lambda a, b: a + b))
