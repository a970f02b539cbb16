"""Rows whose types are not the table's, by each way to append."""

import sys

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
path = f"{sys.argv[1]}/t"
spark.sql(f"CREATE TABLE t (id INT, n DECIMAL(3, 2), b TINYINT, r STRUCT<a: INT>) USING delta LOCATION '{path}'")
OWN = {"id": "1", "n": "1.00", "b": "1Y", "r": "named_struct('a', 1)"}


def attempt(title, write, **values):
    rows = spark.range(1).selectExpr(*(f"{value} AS {name}" for name, value in (OWN | values).items() if value))
    try:
        write(rows)
        print(title, values, "ok")
    except Exception as error:  # noqa: BLE001 (classic PySpark raises Py4J's)
        print(title, values, "fails")
        print(title, values, str(error)[:200], file=sys.stderr)


def appending(rows, **options):
    return rows.write.format("delta").mode("append").options(**options)


WAYS = {
    "save": lambda rows: appending(rows, mergeSchema=True).save(path),
    "saveAsTable": lambda rows: appending(rows).saveAsTable("t"),
    "saveAsTable with mergeSchema": lambda rows: appending(rows, mergeSchema=True).saveAsTable("t"),
    "writeTo with mergeSchema": lambda rows: rows.writeTo("t").option("mergeSchema", "true").append(),
}
for number, (title, write) in enumerate(WAYS.items()):
    attempt(title, write, id=f"{number}0", n="2.555")
    attempt(title, write, id=f"{number}1L")
    attempt(title, write, id=f"'{number}2'")
    attempt(title, write, id=f"{number}3", r="named_struct('a', 1.5D)")
    attempt(title, write, id=f"{number}4", n="2.555", **{f"new{number}": "1"})
    attempt(title, write, id=f"{number}5", n="2.555", r=None)

write = WAYS["saveAsTable with mergeSchema"]
attempt("overflow", write, id="50", n="12.5")
attempt("new field", write, id="51", r="named_struct('c', 2, 'a', 1L)")
attempt("wider", write, id="52", b="100")
print(spark.table("t").schema.simpleString())
for row in spark.table("t").orderBy("id").collect():
    print(tuple(row))
