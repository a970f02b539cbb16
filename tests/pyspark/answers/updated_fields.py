"""`withField` and `dropFields`: long chains, nested fields, NULL, and fields of one name."""

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
rows = [(1, (1, "x", (2, 3))), (2, (4, None, None)), (3, None)]
df = spark.createDataFrame(rows, "id int, r struct<a: int, b: string, n: struct<c: int, d: int>>")
r = F.col("r")


def show(name, column, frame=df):
    result = frame.select("id", column.alias("v"))
    print(name, result.schema["v"].dataType.simpleString())
    print(result.select("id", F.to_json("v")).orderBy("id").collect()[0][1])
    print([row.v for row in result.orderBy("id").collect()][1:])


flat = nested = r
for number in range(10):
    flat = flat.withField(f"f{number % 4}", F.col("id") + number)
for number in range(3):
    nested = nested.withField(f"n.f{number % 4}", r["a"] + number)
show("flat", flat)
show("nested", nested)

show("replaced", r.withField("B", F.lit(1.5)).withField("N.C", F.array("id")))
show("dropped", r.dropFields("a", "n.c", "absent", "n.absent"))
show("null", r.withField("a", F.lit(None).cast("date")).withField("z", F.lit(None)).dropFields("z"))
show("constant", F.struct(F.lit(1).alias("a")).withField("b", F.col("id")).withField("c", F.lit("x")))
show("no rows", r.withField("n.e", F.lit(0)), df.where("id > 9").union(df.where("id = 1")))

twice = F.struct(F.lit(1).alias("a"), F.lit(2).alias("b"), F.col("id").alias("a"))
print(df.select(twice.withField("a", F.lit(9)).cast("string")).first()[0])
print(df.select(twice.dropFields("a").cast("string")).first()[0])

sparse = spark.range(4).selectExpr("id", "IF(id = 2, NULL, struct(id AS a)) AS r").localCheckpoint()
print(sparse.select(F.col("r").withField("b", F.expr("10 div (id - 2)")).cast("string").alias("r")).collect())
print(sparse.select(F.col("r").withField("`q.w`", F.lit(1)).withField("`q.w`", F.lit(2)).alias("r")).dtypes)
