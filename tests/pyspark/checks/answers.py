"""A benchmark's queries through spark.sql, each as one line: answers.py DIRECTORY DATA QUERIES.json"""

import hashlib
import json
import sys
from pathlib import Path

from pyspark.errors import ArithmeticException
from pyspark.sql import SparkSession

spark = SparkSession.builder.config("spark.sql.shuffle.partitions", "2").getOrCreate()
for table in Path(sys.argv[2]).glob("[a-z]*"):
    # Small tables are read by one task. The empty branch makes them look large, and the optimizer drops it.
    rows = spark.read.parquet(str(table))
    rows.union(rows.crossJoin(spark.range(10**9).drop("id")).where("false")).createOrReplaceTempView(table.name)


def answer(frame, is_ordered):
    try:
        # The last digits of a double depend on the order of its sum.
        rows = [repr([f"{v:.9g}" if isinstance(v, float) else v for v in row]) for row in frame.collect()]
    except ArithmeticException as error:
        # A few queries divide by zero at this scale.
        spark.conf.set("spark.sql.ansi.enabled", False)
        return f"{error.getCondition()}, and without ANSI"
    digest = hashlib.sha256("".join(rows if is_ordered else sorted(rows)).encode()).hexdigest()[:16]
    return f"{len(rows)} rows, {digest}, {frame.schema.simpleString()}"


for query in json.loads(Path(sys.argv[3]).read_text()):
    for statement in query["sql"].replace("create view", "create temporary view").split(";"):
        frame = spark.sql(statement)
        if frame.columns:
            found = answer(frame, query["ordered"])
            if found.endswith("ANSI"):
                found += " " + answer(spark.sql(statement), query["ordered"])
                spark.conf.unset("spark.sql.ansi.enabled")
            print(f"q{query['number']}: {found}")
