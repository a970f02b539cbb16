"""killed.py DIRECTORY: three times a task makes a directory there, and waits for its executor's end."""

import os
import sys
import time
from operator import add

from pyspark import SparkContext

sc = SparkContext()
seen, merged, directory = sc.accumulator(0), sc.accumulator(0), sys.argv[1]


def stand_still_once(name):
    path = os.path.join(directory, name)
    if not os.path.exists(path):
        os.mkdir(path)
        time.sleep(600)


def before_the_shuffle(n):
    seen.add(n)
    if n == 7_500:
        stand_still_once("map")
    return n % 10, n


def after_the_shuffle(total):
    merged.add(1)
    if total % 10_000 == 2_000:
        stand_still_once("reduce")
    return total


sums = sc.range(10_000, numSlices=8).map(before_the_shuffle).reduceByKey(add, 4).mapValues(after_the_shuffle).cache()
print(sorted(sums.values().collect()), seen.value, merged.value)
print(sums.values().map(lambda total: stand_still_once("cached") or total).sum(), seen.value, merged.value)
