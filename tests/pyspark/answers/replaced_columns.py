"""`df.a` means the column of `df`, also after a step that has replaced it or has only handed it on."""

from pyspark.errors import AnalysisException
from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
df = spark.createDataFrame([(1, "x"), (2, "y")], "a int, k string")
other = spark.createDataFrame([("x", 7), ("y", 8)], "k string, b int")
steps = {
    "withColumn": lambda: df.withColumn("a", df.a * 10),
    "withColumn of itself": lambda: df.withColumn("a", df.a),
    "withColumn of another": lambda: df.withColumn("c", df.a * 10),
    "withColumns": lambda: df.withColumns({"a": F.lit(5), "c": F.lit(6)}),
    "alias": lambda: df.select((df.a * 10).alias("a"), "k"),
    "alias of itself": lambda: df.select(df.a.alias("a"), "k"),
    "cast": lambda: df.select(df.a.cast("long"), "k"),
    "select": lambda: df.select("k", "A"),
    "select by column": lambda: df.select(df.k, F.col("a")),
    "star": lambda: df.select("*"),
    "selectExpr": lambda: df.selectExpr("a", "k"),
    "selectExpr with alias": lambda: df.selectExpr("a * 10 AS a", "k"),
    "renamed there and back": lambda: df.withColumnRenamed("a", "c").withColumnRenamed("c", "a"),
    "another renamed": lambda: df.withColumnRenamed("k", "c"),
    "fillna": lambda: df.fillna(0),
    "fillna of another": lambda: df.fillna("none"),
    "replace of another": lambda: df.replace("x", "z"),
    "dropna": lambda: df.dropna(),
    "table alias": lambda: df.alias("t"),
    "distinct": lambda: df.distinct(),
    "dropDuplicates": lambda: df.dropDuplicates(["k"]),
    "groupBy": lambda: df.groupBy("a").count(),
    "groupBy by column": lambda: df.groupBy(df.a, df.k).agg(F.count("*")),
    "aggregate": lambda: df.groupBy("k").agg(F.sum(df.a * 10).alias("a")),
    "union": lambda: df.union(df.where("a = 1")),
    "unionByName": lambda: df.unionByName(df.select("k", "a")),
    "unionByName with missing columns": lambda: df.unionByName(other, allowMissingColumns=True),
    "intersect": lambda: df.intersect(df.where("a = 1")),
    "subtract": lambda: df.subtract(df.where("a = 1")),
    "exceptAll": lambda: df.exceptAll(df.where("a = 1")),
    "join": lambda: df.join(other, "k"),
    "full join": lambda: df.join(other, "k", "full"),
    "right join": lambda: other.join(df, "k", "right"),
    "join by a": lambda: df.join(other.selectExpr("b - 6 AS a"), "a"),
    "explode": lambda: df.select("a", F.explode(F.array("k"))),
    "window": lambda: df.withColumn("n", F.row_number().over(Window.orderBy("k"))),
    "sort and limit": lambda: df.orderBy("k").limit(2).repartition(2),
    "unpivot": lambda: df.unpivot("a", "k", "name", "value"),
    "cache": lambda: df.select("a").cache(),
    "to": lambda: df.to(df.schema),
}
uses = {
    "agg": lambda frame: frame.agg(F.sum(df.a)).first()[0],
    "filter": lambda frame: frame.where(df.a == 1).count(),
}
for name, step in steps.items():
    answers = []
    for use in uses.values():
        try:
            answers.append(use(step()))
        except AnalysisException:
            answers.append("refused")
    print(name, answers)
