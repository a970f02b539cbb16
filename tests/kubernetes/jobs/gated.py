"""A job that waits for its test, by files in the given directory.

The first map tasks write their shuffle files. Later ones make `entered-*`, and wait for `go`. After that query the driver makes
`done`, waits for `end`, and runs it again.
"""

import os
import sys
import time
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

directory = Path(sys.argv[1])


def wait_for(name):
    while not (directory / name).exists():
        time.sleep(0.05)


def gate(number):
    if number >= 10_000 and number % 1000 == 0:
        (directory / f"entered-{os.environ['SPARK_EXECUTOR_ID']}").touch()
        wait_for("go")
    return number


def print_totals():
    rows = spark.read.csv(f"file://{directory}/ids.csv", "id long").select(F.udf(gate, "long")("id").alias("id"))
    print("totals", tuple(rows.agg(F.count("id"), F.countDistinct("id"), F.sum("id")).first()), flush=True)


(directory / "ids.csv").write_text("".join(f"{number}\n" for number in range(40_000)))
# The small file is read as a large one would be.
settings = {
    "spark.sql.files.openCostInBytes": "0",
    "firesteel.execution.mode": "staged",
    "firesteel.scan.bytesPerPartition": "10k",
    "firesteel.shuffle.inlineSize": "0",
}
spark = SparkSession.builder.config(map=settings).getOrCreate()
print_totals()
(directory / "done").touch()
wait_for("end")
print_totals()
