"""wall_clock.py [write]: prints the session's zone, and for which hour in UTC it takes a stored noon of ORC and of SQLite."""

import sqlite3
import sys
from pathlib import Path

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
if "write" in sys.argv:
    spark.sql("SELECT TIMESTAMP '2024-06-01 12:00:00' AS t").write.orc("noon.orc")
    sqlite3.connect("noon.db").executescript(
        "CREATE TABLE noon (t timestamp); INSERT INTO noon VALUES ('2024-06-01 12:00:00')"
    )

frames = [spark.read.orc("noon.orc"), spark.read.jdbc(f"jdbc:sqlite:{Path('noon.db').resolve()}", "noon")]
hours = [frame.selectExpr("unix_seconds(t) DIV 3600 % 24").first()[0] for frame in frames]
print(spark.conf.get("spark.sql.session.timeZone"), *hours)
