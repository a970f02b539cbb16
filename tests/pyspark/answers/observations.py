"""`observe` sees the rows that the action reads."""

import os
import sys

from pyspark.sql import Observation, SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
df = spark.range(0, 1000, 1, 1).withColumn("k", F.col("id") % 3)
target = os.path.join(sys.argv[1], "out")


def show(name, action, frame=df, metrics=None):
    observation = Observation()
    action(frame.observe(observation, *(metrics or [F.count("*").alias("n"), F.max("id").alias("last")])))
    print(name, observation.get)


show("all", lambda rows: rows.collect())
show("limit", lambda rows: rows.limit(2).collect())
show("head", lambda rows: rows.select((F.col("k") + 1).alias("x")).head(3))
show("show", lambda rows: rows.select("k").show(1))
show("written", lambda rows: rows.limit(5).write.mode("overwrite").parquet(target))
show("sorted before", lambda rows: rows.limit(2).collect(), df.orderBy(F.desc("id")))
show("sorted after", lambda rows: rows.orderBy(F.desc("id")).limit(2).collect())
show("filter", lambda rows: rows.where("id = 7").collect())
show("groups", lambda rows: rows.groupBy("k").count().limit(1).collect())
show("join", lambda rows: rows.join(spark.range(2), "id").collect())
show("offset", lambda rows: rows.offset(3).collect())
show("twice", lambda rows: rows.union(rows).count())
show("no rows", lambda rows: rows.collect(), df.where("id + 1 < 0"))

kinds = [
    F.avg("id").alias("mean"),
    F.sum(F.col("id").cast("decimal(10,2)")).alias("sum"),
    (F.count_if(F.col("k") == 1) * 2 + F.min("id")).alias("mixed"),
    F.sort_array(F.collect_set("k")).alias("set"),
    F.round(F.stddev("id"), 6).alias("deviation"),
    F.first("k").alias("first"),
    F.max(F.col("id").cast("string")).alias("text"),
    F.approx_count_distinct("k").alias("distinct"),
    F.lit(1).alias("one"),
]
show("kinds", lambda rows: rows.limit(7).collect(), metrics=kinds)
show("kinds of all", lambda rows: rows.write.format("noop").mode("append").save(), metrics=kinds)
show("long list", lambda rows: rows.count(), spark.range(600_000), [F.size(F.collect_list("id")).alias("n")])
