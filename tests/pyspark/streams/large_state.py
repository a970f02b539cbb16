"""large_state.py DIRECTORY CHECKPOINTS KEYS: a deduplication, a count and a join end as the batch query does.

It goes on where it was killed. Each query holds KEYS keys in the end.
"""

import sys
from itertools import pairwise
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
HOME, CHECKPOINTS, KEYS = sys.argv[1], sys.argv[2], int(sys.argv[3])
# The last third of the rows repeats keys. The last batch is small.
ENDS = [0, *(KEYS * part // 4 for part in range(1, 7)), KEYS * 3 // 2 + 10]


def write_input():
    Path(HOME, "in").mkdir(parents=True, exist_ok=True)
    for number, ends in enumerate(pairwise(ENDS)):
        target = Path(HOME, f"in/{number}.parquet")
        if not target.exists():
            rows = spark.range(*ends).selectExpr("id", f"md5(string(id % {KEYS})) AS key")
            rows.coalesce(1).write.parquet(f"{HOME}/new", "overwrite")
            next(Path(HOME, "new").glob("*.parquet")).rename(target)


def streamed(name, query, mode):
    source = spark.readStream.schema("id long, key string").load(f"{HOME}/in", maxFilesPerTrigger=1)
    writer = query(source).writeStream.outputMode(mode).trigger(availableNow=True)
    writer = writer.foreachBatch(lambda rows, number: rows.write.parquet(f"{HOME}/{name}/batch={number}", "overwrite"))
    running = writer.start(checkpointLocation=f"{CHECKPOINTS}/{name}")
    running.awaitTermination()

    assert running.lastProgress["stateOperators"][0]["numRowsTotal"] >= KEYS
    return spark.read.parquet(f"{HOME}/{name}").drop("batch")


def assert_same(found, expected):
    digests = [rows.agg(F.count("*"), F.sum(F.hash(*rows.columns))).first() for rows in (found, expected)]
    assert digests[0] == digests[1], digests


def joined(rows):
    return rows.where(f"id < {KEYS}").join(rows.where("id % 5 = 0").toDF("other", "key"), "key")


def counted(rows):
    return rows.groupBy("key").count()


write_input()
whole = spark.read.parquet(f"{HOME}/in")
assert_same(streamed("first", lambda rows: rows.dropDuplicates(["key"]), "append"), whole.where(f"id < {KEYS}"))
assert_same(streamed("counts", counted, "update").groupBy("key").agg(F.max("count").alias("count")), counted(whole))
assert_same(streamed("pairs", joined, "append"), joined(whole))
print("all alike")
