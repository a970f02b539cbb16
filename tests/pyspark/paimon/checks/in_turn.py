"""Firesteel and pypaimon change one table in turn: in_turn.py DIRECTORY SEED STEPS

After each step both have to read the rows that a model in Python has, also with a filter that skips files.
"""

import random
import sys

import pyarrow as pa
from pypaimon import CatalogFactory, Schema
from pyspark.sql import SparkSession

# pypaimon escapes no names of directories, so it agrees with Paimon itself only on plain values.
PARTITIONS = ["a", "a longer é", None]
SCHEMA = pa.schema([("id", pa.int64()), ("n", pa.int32()), ("p", pa.string())])
NAME = "lake.db.t"

spark = (
    SparkSession.builder.config("spark.sql.catalog.lake", "org.apache.paimon.spark.SparkCatalog")
    .config("spark.sql.catalog.lake.warehouse", sys.argv[1])
    .getOrCreate()
)
catalog, draw = CatalogFactory.create({"warehouse": sys.argv[1]}), random.Random(int(sys.argv[2]))


def fresh(rows, partitions):
    ids = draw.sample(sorted(set(range(1000)) - set(rows)), draw.randint(1, 9))
    return {id: (draw.choice([None, *range(9)]), draw.choice(partitions)) for id in ids}


def frame(rows):
    return spark.createDataFrame([(id, *rest) for id, rest in rows.items()], "id long, n int, p string")


def write(builder, rows):
    writer = builder.new_write()
    writer.write_arrow(pa.Table.from_pylist([{"id": id, "n": n, "p": p} for id, (n, p) in rows.items()], SCHEMA))
    builder.new_commit().commit(writer.prepare_commit())
    writer.close()


def append(rows, is_ours):
    new = fresh(rows, PARTITIONS)
    if is_ours:
        frame(new).writeTo(NAME).append()
    else:
        write(catalog.get_table("db.t").new_batch_write_builder(), new)
    return rows | new


def overwrite_partition(rows, is_ours):
    partition = draw.choice(PARTITIONS[:2])
    new = fresh(rows, [partition])
    if is_ours:
        frame(new).writeTo(NAME).overwritePartitions()
    else:
        write(catalog.get_table("db.t").new_batch_write_builder().overwrite({"p": partition}), new)
    return {id: row for id, row in rows.items() if row[1] != partition} | new


def change_rows(rows, is_ours):
    if not is_ours:
        return append(rows, is_ours)
    gone = draw.randrange(9)
    spark.sql(f"DELETE FROM {NAME} WHERE n = {gone}")
    spark.sql(f"UPDATE {NAME} SET p = 'a' WHERE n = {gone + 1}")
    return {id: (n, "a" if n == gone + 1 else p) for id, (n, p) in rows.items() if n != gone}


def compact(rows, is_ours):
    if not is_ours:
        return append(rows, is_ours)
    spark.sql("CALL lake.sys.compact('db.t')")
    return rows


def read(least):
    builder = catalog.get_table("db.t").new_read_builder()
    builder = builder.with_filter(builder.new_predicate_builder().greater_or_equal("id", least))
    theirs = builder.new_read().to_arrow(builder.new_scan().plan().splits()).to_pylist()
    ours = spark.table(NAME).where(f"id >= {least}").collect()
    return sorted(map(tuple, ours)), sorted(tuple(row.values()) for row in theirs)


spark.sql("CREATE DATABASE lake.db")
catalog.create_table("db.t", Schema.from_pyarrow_schema(SCHEMA, partition_keys=["p"]), False)
rows = {}
for step in range(int(sys.argv[3])):
    operation = draw.choice([append, append, append, overwrite_partition, change_rows, compact])
    rows = operation(rows, step % 2 == 0)
    for least in [0, draw.choice([0, *rows])]:
        wanted = sorted((id, *rest) for id, rest in rows.items() if id >= least)
        assert read(least) == (wanted, wanted), (step, operation.__name__, least, read(least), wanted)
print(step + 1, "steps agree")
