"""Raw order events become three Delta tables: medallion.py EVENTS.json DIRECTORY

Events may repeat and come late. Each has order_id, region, amount and changed_at.
"""

import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

events_path, lake = sys.argv[1:]
spark = SparkSession.builder.appName("Bronze, silver and gold").getOrCreate()
columns = "order_id BIGINT, region STRING, amount DECIMAL(12, 2), changed_at TIMESTAMP"

# Bronze keeps every event as it came.
events = spark.read.schema(columns).json(events_path)
events.withColumn("loaded_at", F.current_timestamp()).write.format("delta").mode("append").save(f"{lake}/bronze")

# Silver has the newest event of each order.
events.createOrReplaceTempView("events")
spark.sql(f"CREATE TABLE IF NOT EXISTS delta.`{lake}/silver` ({columns}) USING delta")
spark.sql(f"""
    MERGE INTO delta.`{lake}/silver` AS orders
    USING (SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY order_id ORDER BY changed_at DESC) AS age FROM events)
           WHERE age = 1) AS newest
    ON orders.order_id = newest.order_id
    WHEN MATCHED AND newest.changed_at > orders.changed_at THEN UPDATE SET *
    WHEN NOT MATCHED THEN INSERT *""")

# Gold is what a dashboard reads.
orders = spark.read.format("delta").load(f"{lake}/silver")
revenue = orders.groupBy("region").agg(F.count("*").alias("orders"), F.sum("amount").alias("revenue"))
revenue.write.format("delta").mode("overwrite").save(f"{lake}/gold")
spark.read.format("delta").load(f"{lake}/gold").orderBy("region").show()
