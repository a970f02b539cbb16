"""Functions of rows get several batches at a time from the executor, and cannot tell."""

import os
import time

import pyarrow as pa
import pyarrow.compute as pc
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

ROWS, BATCH = 20_000, 100
spark = SparkSession.builder.config("spark.sql.execution.arrow.maxRecordsPerBatch", BATCH).getOrCreate()
rows = spark.range(0, ROWS, 1, 1)


def each_row(function, to, condition):
    """`function` makes `value` of the ids."""
    made = rows.withColumn("value", F.arrow_udf(function, to, F.ArrowUDFType.SCALAR)("id"))
    assert tuple(made.selectExpr(f"count_if({condition})", "count(DISTINCT id)").first()) == (ROWS, ROWS), condition


# A chain of functions takes one process.
chain = rows.withColumn("pids", F.array(F.lit(0)))
for _ in range(6):
    chain = chain.withColumn("pids", F.udf(lambda pids: [*pids, os.getpid()], "array<int>")("pids"))
assert (found := chain.select(F.size(F.array_distinct("pids"))).distinct().collect()) == [(2,)], found

each_row(lambda ids: pa.array([len(ids)] * len(ids)), "long", f"value <= {BATCH}")
each_row(lambda ids: pa.nulls(len(ids)), "void", "value IS NULL")
kept = []


def keeping(ids):
    """Later rounds do not write over what a function has kept."""
    kept.append(ids)
    return pa.array([kept[0][1].as_py()] * len(ids))


def slow_at_times(ids):
    time.sleep(0.06 if ids[0].as_py() % 3700 == 0 else 0)
    return pc.add(ids, 1)


def large_at_times(ids):
    """Some answers end their round, and some are larger than the memory that is shared."""
    return pa.array([str(n).ljust({50: 30_000, 51: 60_000}.get(n // BATCH % 70, 5)) for n in ids.to_pylist()])


each_row(keeping, "long", "value = 1")
each_row(slow_at_times, "long", "value = id + 1")
each_row(large_at_times, "string", "trim(value) = id")
wide = rows.limit(700).select("id", F.rpad("id", 50_000, " ").alias("text"))
assert wide.where(F.udf(int, "long")("text") == F.col("id")).count() == 700

# Batches of numbers share a description, until one has NULLs or another length.
numbers = spark.range(0, ROWS + 37, 1, 1).selectExpr(
    "id",
    "if(id % 1900 = 7, NULL, id) AS gaps",
    "CAST(id % 100 AS TINYINT) AS tiny",
    "CAST(id AS DECIMAL(30, 3)) AS wide",
    "timestamp_seconds(id) AS instant",
)
copies = numbers.mapInArrow(lambda batches: batches, numbers.schema)
assert copies.collect() == numbers.collect()
for field in numbers.schema:
    # The answer is a slice, and the same column travels twice.
    same = F.arrow_udf(lambda a, *_: pa.concat_arrays([a[:3], a])[3:], field.dataType, F.ArrowUDFType.SCALAR)
    assert numbers.where(same(field.name, "id", "id").eqNullSafe(F.col(field.name))).count() == ROWS + 37, field
each_row(lambda ids: pc.if_else(pc.equal(ids, 5555), None, ids), "long", "value <=> nullif(id, 5555)")

# The rows before an error arrive, and a LIMIT that they satisfy never hears of it.
failing = F.udf(lambda n: n + 0 // (n - 650), "long").asNondeterministic()
assert rows.select(failing("id")).limit(590).collect() == [(n,) for n in range(590)]

# Answers of other schemas, and with dictionaries, follow each other.
words = pa.array(["a", "b"])
answers = [words, words, words.dictionary_encode(), words[1:].dictionary_encode(), words.cast(pa.large_string())]
listed = [pa.record_batch([pa.ListArray.from_arrays([0, len(each)], each)], ["w"]) for each in answers]
found = spark.range(1).mapInArrow(lambda _: iter(listed), "w array<string>").collect()
assert [row.w for row in found] == [each.to_pylist() for each in answers]
print("all rows are there")
