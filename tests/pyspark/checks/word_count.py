"""word_count.py FILE: counts words through RDDs; the second line has the times from the first job to the answer.

Run it with `submit`, and with the Python of a full PySpark.
"""

import json
import sys
from operator import add

from pyspark import SparkContext
from stopwatch import timed

sc = SparkContext(appName="WordCount")
sc.setLogLevel("ERROR")


def count():
    counts = sc.textFile(sys.argv[1]).flatMap(lambda line: line.split()).map(lambda word: (word, 1)).reduceByKey(add)
    commonest = counts.takeOrdered(3, key=lambda pair: (-pair[1], pair[0]))
    return f"{counts.count()} different words, most often {commonest}"


found, times = timed(count)
print(found)
print(json.dumps(times))
sc.stop()
