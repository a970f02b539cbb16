"""Functions of rows: plain, over pandas, over Arrow; wherever an expression may stand."""

import datetime
import decimal
from collections.abc import Iterator

import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
from pyspark.errors import AnalysisException, PythonException
from pyspark.sql import Row, SparkSession, Window
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
people = spark.createDataFrame(
    [(1, "ann", 34, ["a", "b"]), (2, "bob", None, []), (3, None, 27, None), (4, "dee", 34, ["c"])],
    "id int, name string, age int, tags array<string>",
)


@F.udf("string")
def shout(name):
    return None if name is None else name.upper() + "!"


@F.udf("int")
def decade(age):
    return None if age is None else age // 10


@F.pandas_udf("double")
def half(age: pd.Series) -> pd.Series:
    return age / 2


@F.pandas_udf("long")
def running(batches: Iterator[tuple[pd.Series, pd.Series]]) -> Iterator[pd.Series]:
    for one, other in batches:
        yield one * 100 + other.fillna(0).astype("int64")


@F.pandas_udf("first string, size int")
def split(name: pd.Series) -> pd.DataFrame:
    return pd.DataFrame({"first": name.str[0], "size": name.str.len()})


@F.arrow_udf("long")
def plus(one: pa.Array, other: pa.Array) -> pa.Array:
    return pc.add(one, other).cast(pa.int64())


@F.arrow_udf("int")
def sizes(batches: Iterator[pa.Array]) -> Iterator[pa.Array]:
    return map(pc.list_value_length, batches)


all_kinds = people.select("id", shout("name"), half("age"), running("id", "age"), split("name"), sizes("tags"))
all_kinds.show()
all_kinds.printSchema()
people.select(shout(F.concat(shout("name"), F.lit("?"))).alias("twice"), plus(other=decade("age"), one="id")).show()
people.filter(decade("age") == 3).orderBy(shout("name").desc()).show()
people.groupBy(decade("age")).agg(F.sum(half("age")).alias("halves"), shout(F.max("name"))).orderBy("halves").show()
people.select("id", F.sum(half("age")).over(Window.partitionBy(decade("age"))).alias("sum")).orderBy("id").show()
people.select("id", F.explode(F.udf(lambda n: list(range(n)), "array<int>")("id"))).filter("id < 3").show()
people.select(F.udf(lambda: "nothing")().alias("none"), shout(F.lit("constant"))).distinct().show()

other = people.select(F.col("id").alias("key"), F.upper("name").alias("upper"))
people.join(other, shout("name") == F.concat("upper", F.lit("!")), "left").orderBy("id").show()
near = F.udf(lambda a, b: abs(a - b) == 1, "boolean")
people.join(other, near("id", "key") & (F.col("id") < 3)).select("id", "key").orderBy("id", "key").show()

spark.udf.register("shout", shout)
spark.udf.register("plus_one", lambda x: x + 1, "long")
people.createOrReplaceTempView("people")
spark.sql("SELECT SHOUT(name) AS name, plus_one(id) FROM people WHERE plus_one(id) > 2 ORDER BY plus_one(id)").show()
spark.sql("SELECT id FROM people WHERE id IN (SELECT plus_one(id) FROM people WHERE age = 34)").show()
print(spark.catalog.functionExists("plus_one"))

values = spark.createDataFrame(
    [
        (
            datetime.date(2026, 12, 24),
            datetime.datetime(2026, 12, 24, 18, 30),
            decimal.Decimal("1.25"),
            {"a": 1},
            Row(x=1, y="z"),
            b"\x01\x02",
            datetime.timedelta(hours=3),
        ),
        (None,) * 7,
    ],
    "day date, at timestamp, price decimal(5,2), m map<string,int>, s struct<x:int,y:string>, b binary, "
    "span interval day to second",
)
for use_arrow in (True, False):
    same = [F.udf(lambda v: v, f.dataType, useArrow=use_arrow)(f.name).alias(f.name) for f in values.schema]
    values.select(same).show(truncate=False)
    values.select([F.udf(lambda v: type(v).__name__, useArrow=use_arrow)(c).alias(c) for c in values.columns]).show()

# Without Arrow, a value of another type is NULL, and anything is a text.
results = {"int": 1.5, "double": 1, "string": [1, True, None], "tinyint": 300, "boolean": 1, "date": None}
results["decimal(3,1)"] = decimal.Decimal("1.25")
spark.range(1).select([F.udf(lambda v=v: v, to, useArrow=False)().alias(to) for to, v in results.items()]).show()

# What nobody reads is not computed, and a filter that stands before a function guards it.
inverse = F.udf(lambda n: 1 / n, "double")
print(spark.range(5).withColumn("a", inverse("id")).withColumn("b", inverse("a")).count())
print(spark.range(3).filter("id > 0").filter(inverse("id") < 1).collect())
try:
    spark.range(3).select(inverse("id")).collect()
except PythonException as error:
    print("ZeroDivisionError: division by zero" in str(error), "in <lambda>" in str(error))
try:
    spark.range(0, 9, 1, 1).select(F.pandas_udf(lambda s: s[:1], "long")("id")).collect()
except PythonException:
    print("too few rows")
try:
    people.select(F.transform("tags", shout)).collect()
except AnalysisException as error:
    print(error.getCondition())

many = spark.range(700_000).withColumn("a", plus("id", "id")).withColumn("b", running("a", "id"))
many.filter(decade(F.col("id") % 100) == 4).agg(F.count("*"), F.sum("a"), F.sum("b"), F.max(half("id"))).show()
