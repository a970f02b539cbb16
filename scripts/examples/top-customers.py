"""The customers who ordered most in 1995. Relative paths start from the directory in which submit is run."""

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.appName("Top customers").getOrCreate()
orders = spark.read.parquet("orders/").where(F.year("o_orderdate") == 1995)
customers = spark.read.parquet("customer/")
spent = orders.join(customers, orders.o_custkey == customers.c_custkey).groupBy("c_name").sum("o_totalprice")
spent.orderBy("sum(o_totalprice)", ascending=False).show(3)
