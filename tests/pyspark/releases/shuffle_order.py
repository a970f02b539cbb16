"""The order of few rows after a shuffle with `local[2]`, on which many unit tests rest."""

import sys

from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
cities = ["Rome", "Oslo", "Bern", "Rome", None, "Kiev", "Lima", "Oslo", "Baku", "Bern", "Doha"]
sales = spark.createDataFrame([(n, n * 5 % 7, city) for n, city in enumerate(cities)], "n int, shop long, city string")
shops = spark.createDataFrame([(6, "f"), (1, "a"), (9, "z"), (3, "c"), (1, "b"), (0, "o")], "shop long, name string")
sales.coalesce(1).write.parquet(f"{sys.argv[1]}/sales")
stored = spark.read.parquet(f"{sys.argv[1]}/sales")
place = F.row_number().over(Window.partitionBy("city").orderBy("n"))

GROUPS = {
    "count": lambda: sales.groupBy("city").count(),
    "two keys": lambda: sales.groupBy("city", F.col("n") % 2).sum("n"),
    "filtered": lambda: sales.where("n > 2").groupBy("shop").avg("n"),
    "no rows": lambda: sales.where("n < 0").groupBy("shop").count(),
    "distinct": lambda: sales.select("city").distinct(),
    "max of texts": lambda: sales.groupBy("shop").agg(F.max("city")),
    "first": lambda: sales.groupBy("city").agg(F.first("n")),
    "list": lambda: sales.groupBy("shop").agg(F.collect_list("city"), F.max("city")),
    "count distinct": lambda: sales.groupBy("shop").agg(F.countDistinct("city")),
    "file": lambda: stored.groupBy("city").count(),
    "twice": lambda: sales.groupBy("city").count().groupBy("count").agg(F.collect_list("city")),
    "after a window": lambda: sales.withColumn("place", place).groupBy("city").max("place"),
    "duplicates": lambda: sales.dropDuplicates(["shop"]),
    "duplicates beside numbers": lambda: sales.dropDuplicates(["city"]),
    "broadcast": lambda: sales.join(F.broadcast(shops), "shop").select("n", "name"),
    "joined file": lambda: shops.join(stored, "shop").select("n", "name"),
    "full": lambda: sales.join(shops, "shop", "full").select("n", "name"),
}
JOINS = {
    "inner": lambda: sales.join(shops, "shop").select("n", "name"),
    "left": lambda: sales.join(shops, "shop", "left").select("n", "name"),
    "right": lambda: sales.join(shops, "shop", "right").select("n", "name"),
    "semi": lambda: sales.join(shops, "shop", "semi").select("n"),
    "anti": lambda: sales.join(shops, "shop", "anti").select("n"),
    "expression": lambda: sales.join(shops, shops.shop == sales.n % 4).select("n", "name"),
    "joined groups": lambda: sales.join(shops, "shop").groupBy("shop").count(),
    "other groups": lambda: sales.join(shops, "shop").groupBy("city").count(),
    "left of groups": lambda: sales.groupBy("shop").count().join(shops, "shop", "left"),
}

# With few partitions, Spark's plan for a join depends on which side ends first.
for partitions, cases in [(200, GROUPS | JOINS), (4, GROUPS)]:
    spark.conf.set("spark.sql.shuffle.partitions", partitions)
    for name, case in cases.items():
        print(partitions, name, *(":".join(map(str, row)) for row in case().collect()))

print(*stored.selectExpr("sum(n / 7 + 0.1D)", "avg(n / 7 + 0.1D)", "sum(n / 7) FILTER (WHERE n < 0)").first())

# The filter still keeps the cast from failing.
spark.conf.set("spark.sql.ansi.enabled", True)
texts = spark.createDataFrame([("number", "1"), ("word", "x")], "kind string, text string")
print(*texts.selectExpr("kind", "int(text)").distinct().where("kind = 'number'").collect()[0])
