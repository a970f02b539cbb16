"""Its checkpoints lose their files: it runs in the directory of a cluster whose executors remember no rows."""

import random
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F


def drawing(frames):
    for frame in frames:
        yield frame.assign(id=random.getrandbits(60))


spark = SparkSession.builder.getOrCreate()
draw = F.udf(lambda: random.random(), "double").asNondeterministic()
numbers = spark.range(50)
drawn = numbers.withColumn("x", draw()).localCheckpoint()
same = [
    numbers.withColumn("x", F.rand()).localCheckpoint(),
    numbers.groupBy(F.col("id") % 7).agg(F.sum(F.col("id") / 10)).localCheckpoint(),
]
others = [drawn, drawn.filter("id > 3").localCheckpoint(), numbers.mapInPandas(drawing, "id long").localCheckpoint()]
cached, checkpointed = (numbers.rdd.map(lambda _: random.random()).cache() for _ in range(2))
checkpointed.checkpoint()
assert cached.count() == checkpointed.count() == 50
before = [sorted(frame.collect()) for frame in same]

for output in list(Path.cwd().glob("*/shuffle/app-*/**/*")):
    if output.is_file():
        output.write_bytes(b"")

assert [sorted(frame.collect()) for frame in same] == before
assert cached.count() == 50
for rows in (*others, checkpointed):
    try:
        rows.collect()
    except PySparkException as error:
        print("computing them again has given others" in str(error))
