"""Prints what the driver and a task find of `--files words.txt --py-files helper.py --archives data.zip#data`, and of $TEAM."""

import os
from pathlib import Path

from pyspark import SparkFiles
from pyspark.sql import SparkSession
from pyspark.sql import functions as F


def look(_=None):
    import helper

    words = Path(SparkFiles.get("words.txt")).read_text()
    return f"{helper.NAME} {words} {Path('data/large.bin').stat().st_size} {os.environ.get('TEAM')}"


spark = SparkSession.builder.getOrCreate()
print("task:", spark.range(1).select(F.udf(look)("id")).first()[0])
print("driver:", Path(SparkFiles.get("words.txt")).read_text(), os.environ.get("TEAM"))
