"""Prints the totals of the words in the files of `words` once it has some, and goes on from `dstreams` if that exists."""

import os
import threading

from pyspark import SparkContext
from pyspark.streaming import StreamingContext


def show(rdd):
    if totals := sorted(rdd.collect()):
        # The second batch with totals begins when the first is in the checkpoint.
        if os.environ.get("HAS_TOTALS"):
            print(totals, flush=True)
            os._exit(0)
        os.environ["HAS_TOTALS"] = "1"


def create():
    context = StreamingContext(SparkContext(), 1)
    words = context.textFileStream("words").map(lambda word: (word, 1))
    words.updateStateByKey(lambda new, old: sum(new) + (old or 0)).foreachRDD(show)
    return context


StreamingContext.getOrCreate("dstreams", create).start()
threading.Event().wait()
