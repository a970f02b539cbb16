"""Names its files by relative paths, and asks for a setting."""

from pyspark.sql import SparkSession

spark = SparkSession.builder.appName("First").getOrCreate()
rows = [("north", 120), ("south", 80), ("north", 300), ("west", 101)]
spark.createDataFrame(rows, ["region", "order amount"]).write.mode("overwrite").csv("orders.csv", header=True)
df = spark.read.csv("orders.csv", header=True, inferSchema=True)
df.groupBy("region").sum("order amount").orderBy("sum(order amount)", ascending=False).show()
print(spark.conf.get("spark.sql.shuffle.partitions"))
