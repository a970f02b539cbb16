"""Each batch makes a DataFrame and a view, and refreshes a broadcast. Prints the driver's MiB early and late."""

import os
import re
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.streaming import StreamingContext

spark = SparkSession.builder.getOrCreate()
sc = spark.sparkContext
ssc = StreamingContext(sc, 0.001)
batches, marks = 0, {20, 60}


def process(_):
    global batches
    batches += 1
    lookup = sc.broadcast(os.urandom(20 << 20))
    assert sc.range(1, numSlices=1).map(lambda _: len(lookup.value)).first() == 20 << 20
    lookup.destroy()

    words = sc.parallelize([(os.urandom(2500).hex(), batches) for _ in range(1000)], 1).partitionBy(1)
    words.toDF(["word", "batch"]).createOrReplaceTempView("first" if batches == 1 else "words")
    assert spark.table("first" if batches == 1 else "words").count() == 1000
    if batches in marks:
        print(int(re.search(r"RssAnon:\s+(\d+)", Path(f"/proc/{os.getppid()}/status").read_text())[1]) >> 10)
    if batches == max(marks):
        ssc.stop(stopSparkContext=False)


ssc.queueStream([]).foreachRDD(process)
ssc.start()
ssc.awaitTermination()
print(*spark.sql("SELECT (SELECT sum(batch) FROM first), (SELECT sum(batch) FROM words)").first())
