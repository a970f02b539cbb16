"""Revenue by region, from a join and an aggregate. It makes its own sample data, and writes no file."""

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.appName("Orders").getOrCreate()

shops = spark.createDataFrame([(0, "north"), (1, "north"), (2, "south"), (3, "west")], "shop long, region string")
orders = spark.range(100_000).selectExpr("id % 4 AS shop", "id * 37 % 500 AS amount")

large_orders = orders.where(orders.amount > 100).join(shops, "shop")
totals = large_orders.groupBy("region").agg(F.count("*").alias("orders"), F.sum("amount").alias("revenue"))
totals.orderBy(F.desc("revenue")).show()
