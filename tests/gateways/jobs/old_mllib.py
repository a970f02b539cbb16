"""old_mllib.py [DIRECTORY]: as OnSpark.scala."""

import sys
import time
from pathlib import Path

from pyspark import SparkConf, SparkContext
from pyspark.mllib.regression import LabeledPoint
from pyspark.mllib.tree import DecisionTree

sc = SparkContext(conf=SparkConf().set("spark.executor.memory", "600m"))
points = sc.range(40, numSlices=2).map(lambda n: LabeledPoint(n >= 20, [n])).cache()
print("points", points.count())
for directory in map(Path, sys.argv[1:]):
    (directory / "waiting").touch()
    while not (directory / "go").exists():
        time.sleep(0.05)
tree = DecisionTree.trainClassifier(points, 2, {})
print("classes", tree.predict([3]), tree.predict([33]))
