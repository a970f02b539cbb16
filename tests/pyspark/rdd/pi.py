import random
from operator import add

from pyspark import SparkContext


def throw(index, darts):
    chance = random.Random(index)
    yield sum(chance.random() ** 2 + chance.random() ** 2 <= 1 for _ in darts)


with SparkContext.getOrCreate() as sc:
    darts = 100_000
    print("Pi is roughly", 4 * sc.parallelize(range(darts), 7).mapPartitionsWithIndex(throw).reduce(add) / darts)
