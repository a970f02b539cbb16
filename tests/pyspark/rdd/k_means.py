import numpy as np
from pyspark import SparkContext

sc = SparkContext.getOrCreate()
chance = np.random.RandomState(3)
points = sc.parallelize(np.vstack([chance.normal(center, 0.7, (60, 2)) for center in (0, 4, 9)]), 3).cache()
centers = points.takeSample(False, 3, seed=5)
for iteration in range(20):
    nearest = points.map(lambda point: (int(np.argmin([np.sum((point - c) ** 2) for c in centers])), (point, 1)))
    sums = nearest.reduceByKey(lambda a, b: (a[0] + b[0], a[1] + b[1]))
    moved = sums.mapValues(lambda total: total[0] / total[1]).collect()
    distance = sum(np.sum((centers[index] - point) ** 2) for index, point in moved)
    for index, point in moved:
        centers[index] = point
    if distance < 0.01:
        break
print(iteration, [np.round(center, 3).tolist() for center in centers])
