import os
import sys

from pyspark import SparkContext, SparkFiles, TaskContext

with open(os.path.join(sys.argv[1], "stop_words.txt"), "w") as file:
    file.write("the\nof\n")
with open(os.path.join(sys.argv[1], "stemming.py"), "w") as file:
    file.write("from pyspark import RDD, SparkContext\n\ndef stem(word):\n    return word.removesuffix('s')\n")

sc = SparkContext.getOrCreate()
sc.addFile(os.path.join(sys.argv[1], "stop_words.txt"))
sc.addPyFile(os.path.join(sys.argv[1], "stemming.py"))
codes = sc.broadcast({str(n): n for n in range(100_000)})


def cleaned(words):
    from stemming import stem

    with open(SparkFiles.get("stop_words.txt")) as file:
        stop = file.read().split()
    return [(TaskContext.get().partitionId(), stem(word)) for word in words if word not in stop]


words = sc.parallelize(["the", "lords", "of", "the", "rings", "99999"], 3)
print(words.mapPartitions(cleaned).collect())
print(words.map(lambda word: codes.value.get(word)).collect(), len(codes.value))
print(words.pipe("tr a-z A-Z").collect())
