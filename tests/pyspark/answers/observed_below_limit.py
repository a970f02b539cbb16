"""An `observe` sees the rows up to the last one that a limit needs."""

import sys

from pyspark.sql import Observation, SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
queries = {
    "write": lambda rows: rows.where("id % 2 = 0").limit(5).write.parquet(f"{sys.argv[1]}/t"),
    "collect": lambda rows: rows.where("id % 3 = 2").select(F.col("id") + 1).limit(4).collect(),
    "two filters": lambda rows: rows.where("id > 10").withColumn("odd", F.col("id") % 2 == 1).where("odd").first(),
    "show": lambda rows: rows.where("id % 10 = 0").select(F.lit(0)).show(2),
    "too few": lambda rows: rows.where("id < 3").limit(5).collect(),
    "offset": lambda rows: rows.offset(7).limit(5).collect(),
    "sorted": lambda rows: rows.where("id % 2 = 0").orderBy(F.desc("id")).limit(5).collect(),
    "grouped": lambda rows: rows.where("id % 2 = 0").groupBy(F.expr("id % 4")).count().limit(1).collect(),
}
for name, query in queries.items():
    observation = Observation()
    query(spark.range(0, 1000, 1, 1).observe(observation, F.count("*").alias("rows"), F.sum("id").alias("sum")))
    print(name, observation.get)

# Rows of many batches.
observation = Observation()
many = spark.range(0, 1_000_000, 1, 1).observe(observation, F.count("*").alias("rows"))
print([row.id for row in many.offset(70_000).limit(3).collect()], observation.get)
