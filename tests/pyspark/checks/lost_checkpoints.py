"""Its checkpoints lose their files: it runs in the directory of a cluster whose executors remember no rows."""

import random
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
draw = F.udf(random.random, "double").asNondeterministic()
seeded = spark.range(50).withColumn("x", F.rand()).localCheckpoint()
drawn = spark.range(50).withColumn("x", draw()).localCheckpoint()
above = drawn.filter("id > 3").localCheckpoint()
before = sorted(seeded.collect())

for output in list(Path.cwd().glob("*/shuffle/app-*/**/*")):
    if output.is_file():
        output.write_bytes(b"")

assert sorted(seeded.collect()) == before
for frame in (drawn, above):
    try:
        frame.collect()
    except PySparkException as error:
        print("nondeterministic expressions would give others" in str(error))
