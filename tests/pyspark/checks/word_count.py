"""word_count.py FILE: counts words through RDDs, and prints the seconds from the first job to the answer.

Run it with `submit`, and with the Python of a full PySpark, where it takes two cores.
"""

import sys
import time
from operator import add

from pyspark import SparkContext

sc = SparkContext("local[2]", "WordCount")
sc.setLogLevel("ERROR")
start = time.monotonic()
counts = sc.textFile(sys.argv[1]).flatMap(lambda line: line.split()).map(lambda word: (word, 1)).reduceByKey(add)
commonest = counts.takeOrdered(3, key=lambda pair: (-pair[1], pair[0]))
print(f"{counts.count()} different words, most often {commonest}")
print(f"{time.monotonic() - start:.1f} s")
sc.stop()
