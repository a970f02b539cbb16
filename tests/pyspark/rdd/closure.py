from pyspark import SparkContext

sc = SparkContext.getOrCreate()
paths = sc.parallelize([(1, 2), (2, 3), (3, 4), (4, 5), (7, 8), (8, 7)], 2).cache()
backwards = paths.map(lambda edge: (edge[1], edge[0]))
before, now = 0, paths.count()
while now != before:
    longer = paths.join(backwards, 2).map(lambda found: (found[1][1], found[1][0]))
    paths = paths.union(longer).distinct(2).cache()
    before, now = now, paths.count()
    print("paths:", now)
print(paths.collect())
