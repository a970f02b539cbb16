"""DataFrames with more columns than DataFusion's own rules are given."""

import sys
import zlib

from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
names = [f"c{k}" for k in range(260)]
values = [f"nullif((id * {k}) % 7, 3) AS {name}" for k, name in enumerate(names)]
spark.range(6).selectExpr("id", *values).write.parquet(f"{sys.argv[1]}/wide")
wide = spark.read.parquet(f"{sys.argv[1]}/wide")


def show(what, frame):
    rows = sorted(repr(tuple(row)) for row in frame.collect())
    print(what, len(frame.columns), len(rows), zlib.crc32("".join(rows).encode()))


show("a few", wide.where("c5 > 1.5").select("c259", "id"))
show("the first", wide.where("c1 > 0").orderBy(F.desc("id")).limit(2))
show("sums", wide.groupBy(F.col("id") % 2).agg(*map(F.sum, names)))
totals = wide.agg(*(F.count(name).alias(name) for name in names))
show("one of many totals", totals.select("c9"))
long_sum = " + ".join(f"coalesce({name}, 0)" for name in names[:80])
filtered = [f"sum({long_sum}) FILTER (WHERE id > 1) AS total", f"median({long_sum}) FILTER (WHERE id > 1) AS middle"]
show("a long sum under FILTER", wide.selectExpr(*filtered))
fails_for_zero = f"60 div id + {long_sum}"
guarded = [f"{name}({fails_for_zero}) FILTER (WHERE id <> 0) AS {name}" for name in ("sum", "median", "mode")]
show("a long sum that FILTER guards", wide.groupBy("c1").agg(*map(F.expr, guarded)).fillna(0))
show("a long sum that CASE guards", wide.selectExpr(f"CASE WHEN {long_sum} > 0 THEN {fails_for_zero} END AS n"))
by_subquery = f"sum({long_sum}) FILTER (WHERE id > (SELECT min(id) FROM range(1, 3)))"
show("a long sum whose FILTER has a subquery", spark.sql(f"SELECT {by_subquery} FROM {{wide}}", wide=wide))
by_key = [f"{name}(id, id / 10 + {long_sum}) FILTER (WHERE id <> 0)" for name in ("max_by", "min_by")]
show("a long key under FILTER", wide.selectExpr(*by_key))
long_filter = "id > 0 AND " + " + ".join(["id"] * 28) + " > 30"
show("a long FILTER", wide.selectExpr(f"median(60 div id) FILTER (WHERE {long_filter})"))
# Each has a dividend of its own: Spark would compute a shared part for all rows.
too_long = [f"{dividend} div id + " + " + ".join(["id"] * 60) for dividend in range(60, 64)]
show("a longer FILTER", wide.selectExpr(f"median(id) FILTER (WHERE id <> 0 AND {too_long[0]} > 150)"))
conditions = {
    "a": f"id <> 0 AND {too_long[0]} > 150",
    "b": f"id = 0 OR {too_long[1]} > 150",
    "c": f"id <> 0 AND (c1 = 2 OR {too_long[2]} > 200) AND {too_long[3]} < 300",
    "d": f"c1 > 1 AND {long_sum} > 170",
}
show("long sums beside AND and OR", wide.select("id", *(F.expr(text).alias(name) for name, text in conditions.items())))
show("a long WHERE", wide.where(conditions["c"]).select("id"))
ids = " + ".join(["id"] * 48)
under_null = f"CASE WHEN nullif(id, 0) > 0 THEN 60 div id > 25 OR {ids} > 200 END"
show("a long OR under a condition that is NULL", wide.selectExpr(f"{ids} AS total", f"{under_null} AS holds"))
for condition in [f"coalesce({ids}, 0) > 50", f"id > (SELECT min(id) FROM range(1, 3)) AND {ids} > 50"]:
    for beside in [f"sum({ids})", f"sum(c2) FILTER (WHERE {ids} > 100)"]:
        query = f"SELECT sum(id) FILTER (WHERE {condition}), {beside} FROM {{wide}}"
        show("a long sum that two aggregates share", spark.sql(query, wide=wide))
branches = [
    f"if(id > 0, {too_long[0]}, 0)",
    f"CASE WHEN id = 0 THEN 1 WHEN {too_long[1]} > 200 THEN 2 WHEN c1 > 1 THEN {ids} ELSE {too_long[2]} END",
    f"coalesce(nullif(id > 0, true)::long, {too_long[3]})",
]
show("long sums in branches", wide.select(*(F.expr(text).alias(f"b{at}") for at, text in enumerate(branches))))
# The first is NULL for some rows, and the last would fail for the row that the one before it takes.
many = ["c1 > 4", *(f"id = {k}" for k in range(100, 400)), "id = 0", "50 div id = 25"]
whens = " ".join(f"WHEN {condition} THEN {at}" for at, condition in enumerate(many))
firsts = ", ".join(f"if({condition}, {at}, NULL)" for at, condition in enumerate(many))
branches = {
    "otherwise": f"CASE {whens} ELSE {too_long[0]} END",
    "last": f"CASE {whens} WHEN c1 < 2 THEN {too_long[1]} END",
    "first": f"coalesce({firsts}, {too_long[2]})",
}
show("long sums after many branches", wide.select("id", *(F.expr(text).alias(name) for name, text in branches.items())))
show("a long sum in its own FILTER", wide.selectExpr(f"sum({ids}) FILTER (WHERE coalesce({ids}, 0) > 50)"))
after_subquery = f"CASE WHEN id = 0 THEN 1 WHEN id > (SELECT max(id) FROM range(3)) THEN {too_long[0]} END"
show("a long sum that a subquery guards", spark.sql(f"SELECT {after_subquery} FROM {{wide}}", wide=wide))
nested = "id"
for k in range(24):
    nested = f"if(id <> {k + 50}, {nested}, 0)"
show("nested conditions below a median", wide.selectExpr(f"median({nested})"))
show("distinct", wide.drop("id").fillna(0).distinct())
show("a join", wide.join(spark.range(3).withColumn("one", F.lit(1)), "id", "left"))
show("a window", wide.withColumn("rank", F.rank().over(Window.partitionBy("c7").orderBy("id"))))
show("a union", wide.union(wide.withColumn("c2", F.col("c2").cast("double"))))
print(totals.count(), wide.count())
