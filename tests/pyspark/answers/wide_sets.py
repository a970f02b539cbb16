"""Rows that differ only in the last of many columns."""

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
last = ["nullif(id % 3, 0) AS n", "array(string(id % 2), NULL) AS a", "NULL AS nothing", "double('NaN') * id AS d"]


def rows(count):
    return spark.range(count).selectExpr(*(f"id DIV 50000 + {at} AS c{at}" for at in range(20)), *last)


for count in (0, 20, 60000):
    wide = rows(count)
    for result in (wide.exceptAll(rows(8)), wide.intersectAll(rows(8)), wide.dropDuplicates(wide.columns[1:])):
        print(sorted(map(tuple, result.groupBy("n", "a").count().collect()), key=str))
