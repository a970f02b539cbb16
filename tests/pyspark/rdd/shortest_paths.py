from pyspark import SparkContext

sc = SparkContext.getOrCreate()
roads = [("a", ("b", 4)), ("a", ("c", 1)), ("c", ("b", 2)), ("b", ("d", 5)), ("c", ("d", 9)), ("x", ("a", 1))]
edges = sc.parallelize(roads).partitionBy(2).cache()
distances = sc.parallelize([("a", 0)])
while True:
    improved = sc.accumulator(0)

    def best(sides, improved=improved):
        old, new = (min(side, default=float("inf")) for side in sides)
        improved.add(int(new < old))
        return min(old, new)

    offers = edges.join(distances, 2).map(lambda road: (road[1][0][0], road[1][0][1] + road[1][1]))
    older, distances = distances, distances.cogroup(offers, 2).mapValues(best).cache()
    print(distances.count(), "reached,", improved.value, "improved")
    older.unpersist()
    if improved.value == 0:
        break
print(distances.collect(), improved.value)
