"""recoverable.py INPUT CHECKPOINT [queue]: prints the words' totals and their counts in a window, every third batch."""

import json
import sys

from pyspark import SparkContext
from pyspark.streaming import StreamingContext


def create():
    print("created", flush=True)
    ssc = StreamingContext(SparkContext(appName="totals"), 0.5)
    lines = ssc.queueStream([["a"]]) if sys.argv[3:] else ssc.textFileStream(sys.argv[1])
    totals = (
        lines.window(1.5, 1.5).map(lambda word: (word, 1)).updateStateByKey(lambda new, old: sum(new) + (old or 0), 2)
    )
    recent = lines.window(3, 1.5).transform(lambda rdd: rdd.map(lambda word: (word, 1)))
    totals.leftOuterJoin(recent.groupByKey(1).mapValues(len), 2).foreachRDD(
        lambda rdd: print(json.dumps(dict(rdd.collect()), sort_keys=True), flush=True)
    )
    return ssc


ssc = StreamingContext.getOrCreate(sys.argv[2], create)
ssc.start()
ssc.awaitTermination()
