"""long_stream.py CHECKPOINT: runs 1,000 batches with state, and prints what the script and its driver hold meanwhile."""

import os
import re
import sys
from pathlib import Path

from pyspark import SparkContext
from pyspark.streaming import StreamingContext

ssc = StreamingContext(SparkContext(), 0.001)
ssc.checkpoint(sys.argv[1])
pairs = ssc.queueStream([[("a", 1)]], default=[("a", 1)])
marks = {300, 1000}


def look(rdd):
    ((_, batches),) = rdd.collect()
    if batches in marks:
        statuses = [Path(f"/proc/{pid}/status").read_text() for pid in (os.getpid(), os.getppid())]
        print(*(int(re.search(r"RssAnon:\s+(\d+)", status)[1]) >> 10 for status in statuses))
    if batches == max(marks):
        ssc.stop(stopSparkContext=False)


pairs.updateStateByKey(lambda new, old: sum(new) + (old or 0), 1).foreachRDD(look)
ssc.start()
ssc.awaitTermination()
