"""A row that a Python filter or `explode` drops does not move the watermark."""

import json
import os
import sys
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
base = Path(sys.argv[1])
(base / "in").mkdir()
for number in range(3):
    events = [{"at": "2024-01-01 10:00:00", "items": [1], "kind": "good"}]
    events += [{"at": "2099-01-01 10:00:00", "items": [], "kind": "bad"}] * (number == 0)
    file = base / "in" / f"{number}.json"
    file.write_text("\n".join(map(json.dumps, events)))
    os.utime(file, (1_700_000_000 + number, 1_700_000_000 + number))

is_good = F.udf(lambda kind: kind == "good", "boolean")
is_early = F.udf(lambda at: at.year < 2050, "boolean")
steps = {
    "explode": lambda rows: rows.select("at", F.explode("items")),
    "posexplode": lambda rows: rows.select("at", F.posexplode("items")),
    "python": lambda rows: rows.where(is_good("kind")),
    "python_column": lambda rows: rows.where("at IS NOT NULL").withColumn("ok", is_good("kind")).where("ok"),
    "python_after_explode": lambda rows: rows.select("at", "kind", F.explode_outer("items")).where(is_good("kind")),
    "python_of_time": lambda rows: rows.where(is_early("at")),
}
for name, step in steps.items():
    reader = spark.readStream.schema("at timestamp, items array<int>, kind string").option("maxFilesPerTrigger", 1)
    events = reader.json(str(base / "in")).withWatermark("at", "10 minutes")
    counts = step(events).groupBy(F.window("at", "1 hour")).count()
    writer = counts.writeStream.outputMode("update").format("memory").queryName(name)
    writer.option("checkpointLocation", str(base / name)).trigger(availableNow=True).start().awaitTermination()
    print(name, spark.table(name).agg(F.max("count")).first()[0])
