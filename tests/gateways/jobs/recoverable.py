"""recoverable.py INPUT CHECKPOINT [queue | store]: prints the words' totals and their counts in a window, every third batch."""

import json
import sys

from pyspark import SparkContext
from pyspark.sql import SparkSession
from pyspark.streaming import StreamingContext


def create():
    print("created", flush=True)
    ssc = StreamingContext(SparkContext(appName="totals"), 0.5)
    if "store" in sys.argv[3:]:
        ssc.sparkContext._jsc.hadoopConfiguration().set("fs.s3a.endpoint", "http://127.0.0.1:1")
        ssc.sparkContext._jsc.hadoopConfiguration().set("fs.s3a.secret.key", "hunter2")
        SparkSession(ssc.sparkContext).conf.set("spark.sql.catalog.lake.token", "hunter2")
    lines = ssc.queueStream([["a"]]) if "queue" in sys.argv[3:] else ssc.textFileStream(sys.argv[1])
    totals = (
        lines.window(1.5, 1.5).map(lambda word: (word, 1)).updateStateByKey(lambda new, old: sum(new) + (old or 0), 2)
    )
    recent = lines.window(3, 1.5).transform(lambda rdd: rdd.map(lambda word: (word, 1)))
    totals.leftOuterJoin(recent.groupByKey(1).mapValues(len), 2).foreachRDD(
        lambda rdd: print(json.dumps(dict(rdd.collect()), sort_keys=True), flush=True)
    )
    return ssc


ssc = StreamingContext.getOrCreate(sys.argv[2], create)
print("endpoint", ssc.sparkContext._jsc.hadoopConfiguration().get("fs.s3a.endpoint"), flush=True)
ssc.start()
ssc.awaitTermination()
