"""For `bench streams`: the mean CPU time of a batch of 1,000 rows, in milliseconds.

usage: small_batches.py DIRECTORY     Each line that it prints is a figure.
"""

import json
import sys
import tempfile
import time
from typing import NamedTuple

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.streaming import StreamingQuery
from stopwatch import drivers_cpu_seconds, timed

FIRST_BATCH = 10
LAST_BATCH = 140

spark = SparkSession.builder.getOrCreate()


class Case(NamedTuple):
    rows: DataFrame
    mode: str = "append"
    sink: str = "noop"


def source() -> DataFrame:
    return spark.readStream.format("rate-micro-batch").option("rowsPerBatch", 1000).load()


def cases() -> dict[str, Case]:
    counts = source().groupBy(F.col("value") % 100).count()
    distinct = source().dropDuplicates(["value"])

    left = source()
    right = source().toDF("sent", "other")
    is_near = F.expr("value = other AND sent BETWEEN timestamp AND timestamp + INTERVAL 5 SECONDS")
    near = left.withWatermark("timestamp", "5 seconds").join(right.withWatermark("sent", "5 seconds"), is_near)

    return {
        "filter": Case(source().where("value % 2 = 0")),
        "count, update mode": Case(counts, "update"),
        "count, complete mode": Case(counts, "complete"),
        "deduplication": Case(distinct),
        "deduplication into Parquet": Case(distinct, sink="parquet"),
        "join": Case(left.join(right, F.expr("value = other"))),
        "join with a watermark": Case(near),
    }


def wait_for_batch(query: StreamingQuery, batch: int) -> int:
    """Returns the last batch that has ended, which may be a later one."""
    while not (progress := query.lastProgress) or progress["batchId"] < batch:
        assert query.isActive, query.exception()
        time.sleep(0.05)
    return int(progress["batchId"])


def measure(case: Case, directory: str) -> float:
    path = None if case.sink == "noop" else f"{directory}/rows"
    query = case.rows.writeStream.start(path, case.sink, case.mode, checkpointLocation=f"{directory}/checkpoint")
    first = wait_for_batch(query, FIRST_BATCH)

    before = drivers_cpu_seconds()
    last, times = timed(lambda: wait_for_batch(query, LAST_BATCH))
    seconds = float(times["engine"] + drivers_cpu_seconds() - before)

    query.stop()
    return 1000 * seconds / (last - first)


for name, case in cases().items():
    print(json.dumps({"name": name, "value": measure(case, tempfile.mkdtemp(dir=sys.argv[1]))}), flush=True)
