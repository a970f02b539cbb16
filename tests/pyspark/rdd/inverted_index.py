import math
import os
import sys

from pyspark import SparkContext

TEXTS = {"a": "red fish blue fish", "b": "one red boat\none old boat", "c": "the old man and the blue sea"}
for name, text in TEXTS.items():
    with open(os.path.join(sys.argv[1], f"{name}.txt"), "w") as file:
        file.write(text)

sc = SparkContext.getOrCreate()
documents = sc.wholeTextFiles(sys.argv[1]).map(lambda file: (os.path.basename(file[0]), file[1].split()))
total = documents.count()
terms = documents.flatMapValues(lambda words: words).map(lambda pair: (pair[::-1], 1)).foldByKey(0, lambda a, b: a + b)
by_word = terms.map(lambda term: (term[0][0], (term[0][1], term[1])))
index = by_word.aggregateByKey(set(), lambda names, own: names | {own[0]}, set.union)
for word, names in index.mapValues(sorted).sortByKey().collect():
    print(word, names)
rarity = index.mapValues(lambda names: math.log(total / len(names)))
scores = by_word.join(rarity).map(lambda row: (round(row[1][0][1] * row[1][1], 4), row[0], row[1][0][0]))
print(scores.top(4))
