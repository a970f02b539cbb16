"""Five streaming queries of which 6de757f and 71c85b1 have each left a checkpoint.

Each gives its expected output only with the stored offsets, watermark and state.
"""

import json
import os
from collections.abc import Callable
from datetime import datetime, timedelta
from typing import NamedTuple

import pandas as pd
from deployment import SHOP
from pyspark.sql import functions as F

SCHEMA = "id long, k string, v long, at timestamp"
FILES = SHOP / "streams/files"
# id, key, value, minutes after ten o'clock. The stored watermark is 10:14.
# 5 comes again, 9 is late, and the last two move the watermark past all others.
EVENTS = [
    (7, "a", 100, 23),
    (5, "b", 1, 22),
    (8, "d", 4, 26),
    (9, "a", 1000, 3),
    (10, "y", 0, 120),
    (11, "z", 0, 120),
]


def add_events(spark):
    ten = datetime.fromisoformat("2026-01-05 10:00")
    events = [(*event[:3], ten + timedelta(minutes=event[3])) for event in EVENTS]

    records = [dict(zip(("id", "k", "v", "at"), event, strict=True)) for event in events]
    (FILES / "2.json").write_text("".join(json.dumps(record, default=datetime.isoformat) + "\n" for record in records))
    # The source ignores files that are much older than its newest.
    modified = (FILES / "1.json").stat().st_mtime + 1
    os.utime(FILES / "2.json", (modified, modified))

    for lake in ("delta", "iceberg", "paimon"):
        spark.createDataFrame(events, SCHEMA).write.insertInto(f"events_{lake}")


def with_watermark(events):
    return events.withWatermark("at", "10 minutes")


def totals(events):
    return events.groupBy("k").sum("v")


def sessions(events):
    counts = with_watermark(events).groupBy(F.session_window("at", "5 minutes").alias("s"), "k").count()
    return counts.selectExpr("k", "minute(s.start)", "minute(s.end)", "count")


def new_ids(events):
    return events.dropDuplicates(["id"]).select("id")


def pairs(events):
    left = with_watermark(events.where("id % 2 = 0")).alias("l")
    right = with_watermark(events.where("id % 2 = 1")).alias("r")
    condition = F.expr("l.k = r.k AND r.at BETWEEN l.at AND l.at + INTERVAL 5 MINUTES")
    return left.join(right, condition, "left").selectExpr("l.id AS even", "r.id AS odd")


def pandas_state(events):
    def add(key, frames, state):
        total, ids = state.get if state.exists else (0, [])
        if state.hasTimedOut:
            state.remove()
            yield pd.DataFrame({"k": [key[0]], "said": [f"{total} {sorted(map(int, ids))}"]})
        else:
            new = pd.concat(frames)
            state.update((total + int(new.v.sum()), [*ids, *new.id.tolist()]))
            state.setTimeoutTimestamp(int(new["at"].max().timestamp() + 1800) * 1000)

    schemas = ["k string, said string", "total long, ids array<long>"]
    return with_watermark(events).groupBy("k").applyInPandasWithState(add, *schemas, "append", "EventTimeTimeout")


class StoredQuery(NamedTuple):
    name: str
    source: str
    transform: Callable
    expected: list
    mode: str = "append"

    def __str__(self):
        return f"{self.name}-{self.source}"

    def resume(self, spark):
        if self.source == "files":
            events = spark.readStream.schema(SCHEMA).json(str(FILES))
        else:
            events = spark.readStream.table(f"events_{self.source}")

        found = []
        writer = self.transform(events).writeStream.outputMode(self.mode).trigger(availableNow=True)
        writer = writer.foreachBatch(lambda batch, _: found.extend(map(tuple, batch.collect())))
        writer.start(checkpointLocation=f"{SHOP}/streams/checkpoints/{self}").awaitTermination()
        return sorted(found)


QUERIES = [
    StoredQuery("totals", "files", totals, [("a", 1122), ("b", 22), ("d", 4), ("y", 0), ("z", 0)], "update"),
    StoredQuery(
        "sessions",
        "paimon",
        sessions,
        [("a", 21, 28, 2), ("b", 22, 27, 2), ("c", 24, 29, 1), ("d", 26, 31, 1), ("e", 21, 29, 2)],
    ),
    StoredQuery("dedup", "iceberg", new_ids, [(7,), (8,), (9,), (10,), (11,)]),
    StoredQuery("join", "delta", pairs, [(4, 7), (6, None), (8, None)]),
    StoredQuery(
        "pandas-state",
        "files",
        pandas_state,
        [("a", "122 [1, 3, 4, 7]"), ("b", "22 [2, 5, 5]"), ("c", "7654321 [6]"), ("d", "4 [8]"), ("e", "8 [12, 13]")],
    ),
]
