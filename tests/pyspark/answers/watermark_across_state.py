"""A row that a filter drops does not move the watermark, although the filter stands behind a stateful operator."""

import json
import os
import sys
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.config("spark.sql.shuffle.partitions", "1").getOrCreate()
base = Path(sys.argv[1])
(base / "in").mkdir()
for number in range(3):
    events = [{"at": "2024-01-01 10:00:00", "id": number, "kind": "real", "size": 1}]
    events += [{"at": "2099-01-01 10:00:00", "id": 9, "kind": "test"}] * (number == 0)
    file = base / "in" / f"{number}.json"
    file.write_text("\n".join(map(json.dumps, events)))
    os.utime(file, (1_700_000_000 + number, 1_700_000_000 + number))


def events():
    reader = spark.readStream.schema("at timestamp, id int, kind string, size int").option("maxFilesPerTrigger", 1)
    return reader.json(str(base / "in")).withWatermark("at", "10 minutes")


def counts(rows):
    return rows.groupBy(F.window("at", "1 hour"), "kind").count()


def pairs():
    return events().alias("l").join(events().alias("r"), F.expr("l.id = r.id AND l.at = r.at"))


kinds = spark.createDataFrame([("real",)], "kind string")
queries = {
    "key": ("update", lambda: counts(events()).where("kind = 'real'")),
    "computed_key": (
        "update",
        lambda: counts(events()).select(F.upper("kind").alias("k"), "count").where("k = 'REAL'"),
    ),
    "result": ("update", lambda: counts(events()).where("count > 0")),
    "table": ("update", lambda: counts(events()).join(kinds, "kind")),
    "udf": ("update", lambda: counts(events()).where(F.udf(lambda kind: kind == "real", "boolean")("kind"))),
    "udf_of_result": ("update", lambda: counts(events()).where(F.udf(lambda n: n > 0, "boolean")("count"))),
    "filtered_table": ("update", lambda: counts(events()).join(kinds.where("kind = 'real'"), "kind")),
    "filtered_table_first": ("update", lambda: counts(events().join(kinds.where("kind = 'real'"), "kind"))),
    "unused_random": ("update", lambda: counts(events().withColumn("r", F.rand()).where("kind = 'real'"))),
    "implied": ("update", lambda: counts(events().where("abs(size) + unix_seconds(at) > 0"))),
    "join": ("append", lambda: pairs().where("l.kind = 'real'").select("l.id")),
    "duplicates": ("append", lambda: events().dropDuplicates(["id", "at"]).where("kind = 'real'")),
}
for name, (mode, query) in queries.items():
    writer = query().writeStream.outputMode(mode).format("memory").queryName(name + "_rows")
    running = writer.option("checkpointLocation", str(base / name)).trigger(availableNow=True).start()
    running.awaitTermination()
    print(name, spark.table(name + "_rows").count(), running.lastProgress["eventTime"]["watermark"])
