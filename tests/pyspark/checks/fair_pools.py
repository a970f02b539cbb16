"""fair_pools.py DIRECTORY: a short job in a pool of its own does not wait for the end of a long one."""

import sys
import threading
import time
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

FILES = 60
home = sys.argv[1]
builder = SparkSession.builder.config("spark.scheduler.mode", "FAIR").config("firesteel.execution.mode", "staged")
spark = builder.config("firesteel.staged.bytesPerTask", "10k").getOrCreate()
Path(home, "rows").mkdir()
for number in range(FILES):
    Path(home, "rows", f"{number}.txt").write_text(f"{number:>5000}")


@F.udf
def work(text):
    Path(home, f"long-{int(text)}").touch()
    if not Path(home, "short").exists():
        time.sleep(0.5)


def begun():
    return len(list(Path(home).glob("long-*")))


long = threading.Thread(target=lambda: spark.read.text(f"{home}/rows").select(work("value")).collect())
long.start()
while long.is_alive() and not begun():
    long.join(0.02)

spark.sparkContext.setLocalProperty("spark.scheduler.pool", "short")
assert spark.range(10).count() == 10
before = begun()
Path(home, "short").touch()
long.join()
assert 0 < before < FILES - 10, before
print("the short job came first")
