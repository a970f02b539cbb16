"""Prints the rows of these files that it can read, and adds a row where it can write: opens.py [sc://ADDRESS] FILE..."""

import sys
from contextlib import suppress
from pathlib import Path

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F


def opened(name):
    with suppress(OSError), open(name, "r+") as file:
        file.write("ben's\n" + file.read())
    try:
        return Path(name).read_text()
    except OSError:
        return ""


names = sys.argv[1:]
is_notebook = names[0].startswith("sc://")
spark = (SparkSession.builder.remote(names.pop(0)) if is_notebook else SparkSession.builder).getOrCreate()
with suppress(PySparkException):
    print(spark.table("hr.pay").collect())
for name in names:
    print(spark.range(1).select(F.udf(opened)(F.lit(name))).first())
    try:
        print(spark.read.text(name).collect())
    except Exception as error:  # noqa: BLE001  Spark's own has no common class with ours.
        print(error)
    if not is_notebook:
        print(opened(name))
spark.stop()
