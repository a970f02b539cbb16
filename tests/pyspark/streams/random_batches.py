"""random_batches.py DIRECTORY SEEDS BATCHES: random batches, with restarts, end as one query over all rows does."""

import os
import random
import shutil
import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
BATCHES = int(sys.argv[3])
SCHEMA = "id int, k string, s int, x double"
RANGE = "k = k2 AND t2 BETWEEN t - INTERVAL 3 SECONDS AND t + INTERVAL 5 SECONDS AND (id + id2) % 3 > 0"


def joined(kind):
    def query(rows):
        other = rows.where("id % 2 = 0").select(*(F.col(name).alias(name + "2") for name in ("id", "k", "t")))
        return rows.join(other, F.expr(RANGE), kind)

    return query


# No row is later than the watermark's delay, so none is dropped.
QUERIES = [
    ("complete", lambda rows: rows.groupBy("k", "x").agg(F.count("*"), F.sum("id"), F.min("t"), F.median("id"))),
    (
        "complete",
        lambda rows: rows.groupBy(F.array("k")).agg(F.max("x"), F.max(F.struct("k", "id")), F.collect_set("k")),
    ),
    (
        "append",
        lambda rows: rows.groupBy(F.window("t", "9 seconds", "3 seconds"), "k").agg(F.avg("id"), F.countDistinct("x")),
    ),
    ("append", lambda rows: rows.groupBy("k", F.session_window("t", "4 seconds")).agg(F.count("x"), F.bit_xor("id"))),
    ("append", lambda rows: rows.select("k", "x").distinct().select("k", F.abs("x"))),
    *(("append", joined(kind)) for kind in ("inner", "full", "left_semi")),
]


def prepared(rows):
    timed = rows.withColumn("t", F.timestamp_seconds("s")).withWatermark("t", "21 seconds")
    # It reads the event time, so the row that it drops still moves the watermark.
    return timed.where("id >= 0 OR t IS NULL")


def texts(frame):
    return sorted(map(repr, frame.collect()))


def check(home, chance, mode, query):
    os.makedirs(f"{home}/in")
    stream, batches = query(prepared(spark.readStream.schema(SCHEMA).csv(f"{home}/in"))), {}
    writer = stream.writeStream.outputMode(mode).option("checkpointLocation", f"{home}/checkpoint")
    writer = writer.foreachBatch(lambda batch, number: batches.update({number: texts(batch)}))
    running, count = writer.start(), 0
    for number in range(BATCHES):
        with open(f"{home}/new", "w") as file:
            for count in range(count + 1, count + chance.randrange(2, 20)):  # noqa: B020
                key, value = chance.choice(["a", "b", "c", ""]), chance.choice(["0.0", "-0.0", "NaN", "1.5", ""])
                print(count, key, 100 + number * 10 + chance.randrange(20), value, sep=",", file=file)
            if number == BATCHES - 1:
                # Moves the watermark past all rows. Its even id passes the joins' filter.
                print("-2,,1000,", file=file)
        os.rename(file.name, f"{home}/in/{number}.csv")
        running.processAllAvailable()
        if chance.random() < 0.4:
            running.stop()
            if chance.random() < 0.5:
                os.remove(f"{home}/checkpoint/commits/{max(batches)}")
            running = writer.start()
    running.processAllAvailable()
    running.stop()
    found = batches[max(batches)] if mode == "complete" else sorted(row for rows in batches.values() for row in rows)
    expected = texts(query(prepared(spark.read.schema(SCHEMA).csv(f"{home}/in"))))
    assert found == expected, (home, set(found) ^ set(expected))
    shutil.rmtree(home)


for seed in range(int(sys.argv[2])):
    for number, (mode, query) in enumerate(QUERIES):
        check(f"{sys.argv[1]}/{seed}-{number}", random.Random(f"{seed} {number}"), mode, query)
print("all alike")
