import os
import re
import sys
from operator import add

from pyspark import SparkConf, SparkContext

book = os.path.join(sys.argv[1], "book.txt")
with open(book, "w", encoding="utf-8") as file:
    file.write("The river ran past the mill, and the mill stood by the river.\n\n" * 3)
    file.write("A miller's café served bread; bread was all it served.\nThe end")

sc = SparkContext(conf=SparkConf().setMaster("local[2]").setAppName("WordCount"))
lines = sc.textFile(book)
counts = lines.flatMap(lambda line: re.findall(r"[\w']+", line.lower())).map(lambda word: (word, 1)).reduceByKey(add)
print(lines.count(), lines.getNumPartitions(), counts.collect())
for word, count in counts.sortBy(lambda pair: (-pair[1], pair[0])).take(5):
    print(f"{word}\t{count}")

out = os.path.join(sys.argv[1], "counts")
counts.saveAsTextFile(out)
for name in sorted(name for name in os.listdir(out) if not name.startswith(".")):
    with open(os.path.join(out, name), encoding="utf-8") as file:
        print(name, file.read().splitlines())
sc.stop()
