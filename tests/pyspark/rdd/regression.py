import math
from dataclasses import dataclass

from pyspark import SparkContext, StorageLevel


@dataclass
class Example:
    label: int
    features: tuple


def gradient(weights, example):
    error = 1 / (1 + math.exp(-sum(w * x for w, x in zip(weights, example.features)))) - example.label
    return [error * x for x in example.features]


def plus(a, b):
    return [x + y for x, y in zip(a, b)]


sc = SparkContext.getOrCreate()
examples = sc.range(400, numSlices=9).map(lambda n: Example(int(n % 7 + n % 5 > 5), (1, n % 7 - 3, n % 5 - 2)))
train, test = examples.persist(StorageLevel.MEMORY_AND_DISK).randomSplit([3, 1], seed=11)
weights, size = [0.0] * 3, train.count()
for _ in range(4):
    shared = sc.broadcast(weights)
    total = train.treeAggregate([0.0] * 3, lambda sums, one, w=shared: plus(sums, gradient(w.value, one)), plus)
    weights = [w - g / size for w, g in zip(weights, total)]
    shared.unpersist()
right = test.filter(lambda one: abs(gradient(weights, one)[0]) < 0.5).count()
print(size, [round(w, 5) for w in weights], right, "of", test.count())
print(test.first(), isinstance(test.first(), Example), examples.getStorageLevel())
