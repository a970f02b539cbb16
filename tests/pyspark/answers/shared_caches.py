"""Caches that a write of another session, or the `REFRESH` of a view, reaches."""

import os
import sys

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
path = os.path.join(sys.argv[1], "rows")
spark.range(1).write.parquet(path)
other = spark.newSession()

cached = spark.read.parquet(path).cache()
print(cached.count())
other.range(1).write.mode("append").parquet(path)
print("path", cached.count())

spark.sql("CREATE TABLE shared USING parquet AS SELECT 1 id")
spark.sql("CACHE TABLE shared")
other.sql("INSERT INTO shared VALUES (2)")
print("table", spark.table("shared").count())

spark.sql("CREATE VIEW above AS SELECT * FROM shared")
location = spark.sql("DESCRIBE EXTENDED shared").where("col_name = 'Location'").first()[1].removeprefix("file:")
os.remove(next(os.path.join(location, name) for name in sorted(os.listdir(location)) if name.endswith(".parquet")))
spark.sql("REFRESH TABLE above")
try:
    print("refreshed", spark.table("shared").count(), spark.table("above").count())
except PySparkException as error:
    print("refreshed", error.getCondition())
