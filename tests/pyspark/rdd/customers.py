from pyspark import SparkContext

sc = SparkContext.getOrCreate()
customers = sc.parallelize([(1, "Ada"), (2, "Ben"), (3, "Cleo"), (None, "nobody")], 2)
orders = sc.parallelize([(1, 30.0), (3, 12.5), (1, 7.25), (9, 99.0), (None, 1.0)], 3)
returns = sc.parallelize([(3, "broken")])
print(customers.join(orders).glom().collect())
print(customers.leftOuterJoin(orders).mapValues(lambda two: (two[0], two[1] or 0)).collect())
print(customers.rightOuterJoin(orders, 2).collect())
print(customers.fullOuterJoin(orders).filter(lambda row: None in row[1]).collect())
print([(key, [list(side) for side in sides]) for key, sides in customers.groupWith(orders, returns).collect()])
print(dict(orders.countByKey()))

large = sc.emptyRDD()
for least in (10, 20, 50):
    large = large.union(orders.filter(lambda order: order[1] > least).map(lambda order: (least, order[1])))  # noqa: B023
print(large.getNumPartitions(), large.collect())
