"""Stateful streaming queries, batch by batch. Each is stopped after its second file, and goes on from its checkpoint."""

import json
import os
import sys
import tempfile
import time

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.config("spark.sql.shuffle.partitions", "1").getOrCreate()

# Key, second of the event, amount. Some rows are late by one batch, some by two.
EVENTS = [
    [("a", 101, 1), ("b", 104, 2), ("a", 112, 3), ("a", 101, 1), (None, 108, None)],
    [("a", 103, 4), ("b", 131, 5), ("c", None, 6)],
    [("a", 109, 7), ("b", 126, 8), ("a", 127, 9), ("b", 131, 5), ("a", 134, 2)],
    [("b", 119, 10), ("a", 170, 11), ("b", 135, 12)],
]
CLICKS = [
    [("a", 105, 10), ("d", 106, 20)],
    [("b", 114, 30), ("a", 130, 40), (None, 129, 45)],
    [("b", 133, 50), ("a", 100, 60)],
    [("c", 200, 70)],
]
STARTED = time.time() - 100


def run(title, mode, query, feeds=(EVENTS,)):
    print(f"== {title}, {mode}")
    home = tempfile.mkdtemp(dir=sys.argv[1])
    streams = []
    for number in range(len(feeds)):
        os.mkdir(f"{home}/{number}")
        reader = spark.readStream.schema("k string, s long, v int").option("maxFilesPerTrigger", 1)
        streams.append(reader.json(f"{home}/{number}").select("k", F.timestamp_seconds("s").alias("t"), "v"))
    result = query(*streams)

    def show(batch, number):
        texts = [F.col(f"`{name}`").cast("string") for name in batch.columns]
        rows = [" ".join(map(str, row)).replace("1970-01-01 00:", "") for row in batch.select(texts).collect()]
        print(f"batch {number}:", " | ".join(rows if "sorted" in title else sorted(rows)))

    for files in ((0, 1), (2, 3)):
        for number, feed in enumerate(feeds):
            for at in files:
                with open(f"{home}/{number}/{at}.json", "w") as file:
                    file.writelines(json.dumps(dict(zip("ksv", row))) + "\n" for row in feed[at])
                os.utime(file.name, (STARTED + at, STARTED + at))
        writer = result.writeStream.outputMode(mode).foreachBatch(show).trigger(availableNow=True)
        running = writer.start(checkpointLocation=f"{home}/checkpoint")
        running.awaitTermination()
        for progress in running.recentProgress:
            state = [(one.numRowsTotal, one.numRowsDroppedByWatermark) for one in progress.stateOperators]
            print(
                f"  {progress.batchId}: watermark {progress.eventTime.get('watermark', '')[14:19]}, state and late {state}"
            )


def marked(stream):
    return stream.withWatermark("t", "5 seconds")


def windows(stream):
    return marked(stream).groupBy(F.window("t", "10 seconds"), "k").agg(F.count("*"), F.sum("v"))


def functions(stream):
    return stream.groupBy("k").agg(
        F.avg("v"),
        F.min("t"),
        F.max(F.col("v") / 2),
        F.round(F.stddev("v"), 6),
        F.sum(F.col("v").cast("decimal(10,2)")),
        F.sum(F.col("v").cast("long")),
        F.sort_array(F.collect_set("v")),
        F.collect_list("v"),
        F.first("v"),
        F.last("v"),
        F.max_by("v", "t"),
        F.approx_count_distinct("v"),
        F.percentile_approx("v", 0.5),
        F.expr("count(*) FILTER (WHERE v > 3)"),
    )


def in_sql(stream):
    marked(stream).createOrReplaceTempView("events")
    return spark.sql("""
        WITH large AS (SELECT * FROM events)
        SELECT window.start, count(*) AS n FROM large GROUP BY window(t, '20 seconds', '10 seconds') HAVING n > 1""")


def twice(stream):
    counts = marked(stream).groupBy(F.window("t", "10 seconds"), "k").count()
    return counts.groupBy(F.window(F.window_time("window"), "30 seconds")).agg(F.sum("count"))


def sessions(stream):
    return marked(stream).groupBy(F.session_window("t", "8 seconds"), "k").agg(F.count("*"), F.sum("v"))


def joined(kind, condition="k = k2 AND t2 >= t AND t2 <= t + INTERVAL 10 SECONDS"):
    return lambda left, right: marked(left).join(marked(right).toDF("k2", "t2", "v2"), F.expr(condition), kind)


names = spark.createDataFrame([("a", "Ann"), ("b", "Bob")], "k string, name string")

run("windows", "append", windows)
run("windows", "update", windows)
run("windows", "complete", windows)
run("functions", "update", functions)
run("no keys", "update", lambda stream: stream.where("v > 6").agg(F.count("*"), F.max("v")))
run("sorted", "complete", lambda s: s.join(names, "k", "left").groupBy("name").sum("v").sort(F.desc("sum(v)")).limit(2))
run("sliding windows in SQL", "append", in_sql)
run("windows of windows", "append", twice)
run("sessions", "append", sessions)
run("sessions", "complete", sessions)
run("duplicates", "append", lambda stream: stream.dropDuplicates(["k"]))
run("duplicates by time", "append", lambda stream: marked(stream).distinct())
run("duplicates within the watermark", "append", lambda stream: marked(stream).dropDuplicatesWithinWatermark(["k"]))
run(
    "union",
    "append",
    lambda a, b: marked(a).union(marked(b)).groupBy(F.window("t", "10 seconds")).count(),
    (EVENTS, CLICKS),
)
run("inner join", "append", lambda a, b: a.join(b.toDF("k", "t2", "v2"), "k").select("k", "v", "v2"), (EVENTS, CLICKS))
for kind in ("left", "full", "left_semi"):
    run(f"{kind} join", "append", joined(kind), (EVENTS, CLICKS))
run(
    "right join of windows",
    "append",
    lambda *sides: (
        marked(sides[0])
        .select("k", "v", F.window("t", "10 seconds"))
        .join(
            marked(sides[1]).select("k", F.col("v").alias("v2"), F.window("t", "10 seconds")), ["k", "window"], "right"
        )
    ),
    (EVENTS, CLICKS),
)

run(
    "windows after a join",
    "append",
    lambda a, b: joined("left")(a.dropna(subset="t"), b).select("t").groupBy(F.window("t", "10 seconds")).count(),
    (EVENTS, CLICKS),
)

run("limit", "append", lambda stream: stream.where("v > 1").limit(7))
run("limit before groups", "complete", lambda stream: stream.limit(10).groupBy("k").count())
