"""For `bench streams`: what a batch of 1,000 rows costs beside little state and beside much.

usage: state_speed.py DIRECTORY KEYS...     Each line that it prints is a figure.
"""

import json
import os
import random
import shutil
import statistics
import sys
from collections.abc import Callable
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.sql import DataFrame, SparkSession
from stopwatch import drivers_cpu_seconds, timed

HOME = Path(sys.argv[1])
WARM_UP_BATCHES = 20
BATCHES = 60
LOADED_AT_ONCE = 5_000_000
ROCKSDB = {
    "providerClass": "org.apache.spark.sql.execution.streaming.state.RocksDBStateStoreProvider",
    "rocksdb.changelogCheckpointing.enabled": "true",
}
# The join's right side has only rows of the small batches.
QUERIES: dict[str, tuple[str, Callable[[DataFrame], DataFrame]]] = {
    "deduplication": ("append", lambda rows: rows.dropDuplicates(["key"])),
    "count": ("update", lambda rows: rows.groupBy("key").count()),
    "join": ("append", lambda rows: rows.where("id >= 0").join(rows.where("id < 0").toDF("other", "key"), "key")),
}

spark = SparkSession.builder.config("spark.sql.shuffle.partitions", 2).getOrCreate()
if "FIRESTEEL_APPLICATION_ID" not in os.environ:
    for setting, value in ROCKSDB.items():
        spark.conf.set(f"spark.sql.streaming.stateStore.{setting}", value)


def measure(name: str, keys: int) -> dict[str, float]:
    mode, query = QUERIES[name]
    (HOME / "in").mkdir(parents=True)
    rows = spark.readStream.schema("id long").parquet(f"{HOME}/in").selectExpr("id", "md5(string(abs(id))) AS key")
    options = {"format": "noop", "outputMode": mode, "checkpointLocation": f"{HOME}/checkpoint"}

    def cpu_seconds(ids: range | list[int], process: Callable[[], object]) -> float:
        def batch() -> None:
            (HOME / "new").rename(HOME / f"in/{len(os.listdir(HOME / 'in'))}.parquet")
            process()

        pq.write_table(pa.table({"id": pa.array(ids, pa.int64())}), HOME / "new")
        before = drivers_cpu_seconds()
        return timed(batch)[1]["engine"] + drivers_cpu_seconds() - before

    # A query that ends waits for its compaction, which so counts as loading.
    loader = query(rows).writeStream.trigger(availableNow=True)
    parts = [range(keys)[first : first + LOADED_AT_ONCE] for first in range(0, keys, LOADED_AT_ONCE)]
    load = sum(cpu_seconds(part, lambda: loader.start(**options).awaitTermination()) for part in parts)
    running = query(rows).writeStream.start(**options)

    # A tenth of the keys are new.
    chance = random.Random(0)
    ids = range(-keys * 11 // 10, keys * 11 // 10)
    times = [
        cpu_seconds(chance.sample(ids, 1000), running.processAllAvailable) for _ in range(WARM_UP_BATCHES + BATCHES)
    ]

    running.stop()
    shutil.rmtree(HOME)
    return {"load": load, "median": 1000 * statistics.median(times[-BATCHES:]), "mean": 1000 * statistics.mean(times)}


for name in QUERIES:
    for keys in sys.argv[2:]:
        for figure, cost in measure(name, int(keys)).items():
            print(json.dumps({"name": f"{name} {keys} {figure}", "value": cost}), flush=True)
