"""Prints each batch of DStreams over a queue. expected/dstreams.txt has what Spark prints."""

import sys
from collections import defaultdict
from operator import add, sub

from pyspark import SparkContext
from pyspark.streaming import StreamingContext

BATCHES = 8

sc = SparkContext(appName="dstreams")
ssc = StreamingContext(sc, 0.5)
ssc.checkpoint(sys.argv[1])
lines = ssc.queueStream([sc.parallelize(batch, 2) for batch in (["a b", "a"], ["b c"], [], ["c c a"], ["d"], ["a d"])])
words = lines.flatMap(str.split)
pairs = words.map(lambda word: (word, 1))
lengths = ssc.queueStream([[("a", "x")]], default=[("d", "y")])
streams = {
    "count": words.count(),
    "joined": pairs.reduceByKey(add).fullOuterJoin(lengths),
    "union": ssc.union(lines.map(str.upper), words).countByValue(),
    "window": words.window(1.5, 1),
    "inverse": pairs.reduceByKeyAndWindow(add, sub, 2.5, 0.5, filterFunc=lambda pair: pair[1]),
    "state": pairs.updateStateByKey(lambda new, old: sum(new) + (old or 0) if new != [1, 1] else None, 2, [("z", 9)]),
}

found = defaultdict(list)


def record(name):
    def batch(rdd):
        if len(found["state"]) < BATCHES:
            found[name].append(sorted(rdd.collect()))

    return batch


for name, stream in streams.items():
    stream.foreachRDD(record(name))
ssc.start()
while len(found["state"]) < BATCHES:
    ssc.awaitTerminationOrTimeout(0.05)
ssc.stop(stopSparkContext=False)
for name in streams:
    print(name, *found[name], sep="\n  ")
