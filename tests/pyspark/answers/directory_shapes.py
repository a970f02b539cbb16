"""Which directories below a path are one table, and calls that get two paths."""

import os
import sys
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
base = Path(sys.argv[1])


def attempt(name, action):
    try:
        print(name, action())
    except PySparkException as error:
        print(name, "error", error.getCondition())
    except Exception as error:  # noqa: BLE001
        # Classic PySpark passes a failed listing on as an error of Py4J's.
        print(name, "error", str(error).partition("[")[2].partition("]")[0])


def table(name, *directories):
    for directory in directories:
        (base / name / directory).mkdir(parents=True, exist_ok=True)
        (base / name / directory / "rows.json").write_text(f'{{"at": "{directory}"}}\n')
    return str(base / name)


def rows(frame):
    return frame.columns, sorted(map(tuple, frame.collect()))


layouts = {
    "plain": ["day=1", "day=2", "old"],
    "copy": ["day=1", "backup/day=1"],
    "years": ["2023/day=1", "2024/day=1"],
    "nested": ["export/day=1", "export/day=2"],
    "own": [".", "day=1"],
    "own_and_nested": [".", "export/day=1"],
    "below": ["day=1/a", "day=1/b", "day=2"],
    "between": ["x=1/sub/y=1", "x=1/sub/y=2"],
    "two_between": ["x=1/sub/y=1", "x=2/sub/y=2"],
    "hidden": ["day=1", "_old", ".old"],
    "no_partitions": [".", "old"],
}
for name, directories in layouts.items():
    path = table(name, *directories)
    attempt(name, lambda path=path: rows(spark.read.json(path)))
    attempt(" recursive", lambda path=path: spark.read.option("recursiveFileLookup", True).json(path).count())

attempt("letter case", lambda: rows(spark.read.json(table("cases", "day=1", "DAY=2")).select("day")))

lenient = spark.read.option("ignoreInvalidPartitionPaths", True)
attempt("ignored", lambda: rows(lenient.json(str(base / "plain"))))
attempt("ignored copy", lambda: rows(lenient.json(str(base / "copy"))))

a, b = table("a", "."), table("b", "x=1")
out = str(base / "out")
attempt("read", lambda: rows(spark.read.option("path", a).json(b)))
attempt("load", lambda: rows(spark.read.format("json").option("PATH", a).load(b)))
attempt("paths", lambda: rows(spark.read.option("paths", f'["{a}"]').json(b)))
attempt("option alone", lambda: rows(spark.read.format("json").option("path", a).load()))
attempt("write", lambda: spark.range(1).write.option("path", out).json(out + "2"))
attempt("stream", lambda: spark.readStream.schema("at string").option("path", a).json(b).isStreaming)
writer = spark.readStream.schema("at string").json(a).writeStream.format("json").trigger(availableNow=True)
attempt("sink", lambda: writer.option("checkpointLocation", out + "3").option("path", out).start(out + "4").stop())
declared = f"CREATE TABLE twice USING json OPTIONS (path '{a}') LOCATION '{b}'"
attempt("table", lambda: spark.sql(declared).count())
print(sorted(name for name in os.listdir(base) if name.startswith("out")))
