"""gated.py DIRECTORY: says that it runs, waits for the file `go`, and fails if that says so."""

import os
import sys
import time
from pathlib import Path

from pyspark.sql import SparkSession

directory = Path(sys.argv[1])
spark = SparkSession.builder.getOrCreate()
with open(directory / "runs", "a") as runs:
    print(os.environ.get("REGION"), file=runs)
while not (directory / "go").exists():
    time.sleep(0.05)

if (directory / "go").read_text() == "fail":
    raise ValueError("the books do not balance")
print("total", spark.range(10).groupBy().sum().first()[0])
