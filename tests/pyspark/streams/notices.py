"""Queries that leave rows out, as Spark allows. Who runs this script reads the notices: notices.py DIRECTORY"""

import sys

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
home = sys.argv[1]


def append():
    spark.range(1).write.save(f"{home}/source", "delta", "append")


def copy(checkpoint, sink, **options):
    writer = spark.readStream.options(**options).load(f"{home}/source", "delta").writeStream.trigger(availableNow=True)
    writer.start(f"{home}/{sink}", "delta", checkpointLocation=f"{home}/{checkpoint}").awaitTermination()


append()
copy("moved", "first")
append()
copy("moved", "second")

copy("next", "from_next", startingVersion=2)
copy("beyond", "from_beyond", startingVersion=9)
