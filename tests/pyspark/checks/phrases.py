"""Each line of a file, in SQL or Python, with its rows or its error: phrases.py DIRECTORY PHRASES [spread]

`;;` parts the steps of a line. They see the DataFrames and views `e` and `d`, and `O`, a path that is not there yet.
"""

import datetime as dt
import os
import re
import sys
import tempfile
from pathlib import Path

from pyspark import sql
from pyspark.errors import PySparkException
from pyspark.sql import functions as F

spark = sql.SparkSession.builder.config("spark.sql.shuffle.partitions", "4").getOrCreate()
staff = [
    (1, "Ann", "a", 10.5, dt.date(2024, 1, 5), None),
    (2, "Bob", "b", 20.0, dt.date(2024, 2, 6), 1),
    (3, "Cy", "a", None, dt.date(2023, 3, 7), 1),
    (4, "Di", None, 7.25, None, 2),
]
e = spark.createDataFrame(staff, "id int, name string, dep string, pay double, day date, boss int")
d = spark.createDataFrame([("a", "Alpha"), ("b", "Beta"), ("c", "Gamma")], ["dep", "title"])
if "spread" in sys.argv:
    # The same rows in four files, beside an empty branch that makes them look too large for one task.
    e.repartition(4).write.parquet(f"{sys.argv[1]}/e")
    e = spark.read.parquet(f"{sys.argv[1]}/e").union(e.crossJoin(spark.range(10**9).drop("id")).where("false"))
e.createOrReplaceTempView("e")
d.createOrReplaceTempView("d")


def shown(value):
    if not isinstance(value, sql.DataFrame):
        return repr(value)
    columns = [f"{f.name}:{f.dataType.simpleString()}{'' if f.nullable else '!'}" for f in value.schema]
    return f"{columns} {sorted(map(tuple, value.collect()), key=repr)}"


def answers(steps, path):
    def put(text):
        Path(path).write_text(text)
        return path

    if re.match("[A-Z]{3,} ", steps[0]):
        return [shown(spark.sql(step.replace("$O", path))) for step in steps]
    names = {"spark": spark, "q": spark.sql, "cat": spark.catalog, "R": spark.read, "F": F, "c": F.col, "W": sql.Window}
    names |= {"e": e, "d": d, "O": path, "put": put, "os": os, "dt": dt, "sql": sql}
    exec("\n".join(steps[:-1]), names)  # noqa: S102
    return [shown(eval(steps[-1], names))]


for number, line in enumerate(Path(sys.argv[2]).read_text().splitlines(), 1):
    try:
        found = " ".join(answers([step.strip() for step in line.split(";;")], tempfile.mkdtemp(dir=sys.argv[1]) + "/o"))
    except PySparkException as error:
        found = f"{type(error).__name__} {error.getCondition()}"
        print(number, error, file=sys.stderr)
    print(number, re.sub(r"\d+\.\d{10,}", lambda long: str(round(float(long[0]), 6)), found))
