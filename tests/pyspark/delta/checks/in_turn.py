"""Firesteel and `deltalake` change one table in turn: in_turn.py DIRECTORY SEED STEPS

After each step both have to read the rows that a model in Python has.
"""

import random
import sys

import deltalake
import pyarrow as pa
from pyspark.sql import SparkSession

PARTITIONS = ["a", "a b/c%20=é:+", None]
SCHEMA = pa.schema([("id", pa.int64()), ("n", pa.int64()), ("p", pa.string())])

spark = SparkSession.builder.getOrCreate()
path, draw = f"{sys.argv[1]}/in_turn", random.Random(int(sys.argv[2]))
name = f"delta.`{path}`"


def drawn(ids):
    return {id: (draw.choice([None, *range(9)]), draw.choice(PARTITIONS)) for id in ids}


def arrow(rows):
    return pa.Table.from_pylist([{"id": id, "n": n, "p": p} for id, (n, p) in rows.items()], SCHEMA)


def frame(rows):
    return spark.createDataFrame([(id, *rest) for id, rest in rows.items()], "id long, n long, p string")


def theirs():
    return deltalake.DeltaTable(path)


def append(rows, is_ours):
    new = drawn(draw.sample(sorted(set(range(1000)) - set(rows)), draw.randint(1, 9)))
    if is_ours:
        frame(new).write.format("delta").mode("append").save(path)
    else:
        deltalake.write_deltalake(path, arrow(new), mode="append")
    return rows | new


def replace_where(rows, is_ours):
    low = draw.randrange(900)
    new, where = drawn(draw.sample(range(low, low + 100), 3)), f"id >= {low} AND id < {low + 100}"
    if is_ours:
        frame(new).write.format("delta").mode("overwrite").option("replaceWhere", where).save(path)
    else:
        deltalake.write_deltalake(path, arrow(new), mode="overwrite", predicate=where)
    return {id: row for id, row in rows.items() if not low <= id < low + 100} | new


def delete(rows, is_ours):
    gone = draw.randrange(9)
    if is_ours:
        spark.sql(f"DELETE FROM {name} WHERE n = {gone}")
    else:
        theirs().delete(f"n = {gone}")
    return {id: row for id, row in rows.items() if row[0] != gone}


def update(rows, is_ours):
    low = draw.randrange(1000)
    if is_ours:
        spark.sql(f"UPDATE {name} SET n = (n + 1) % 9, p = 'a' WHERE id > {low} AND n < 5")
    else:
        theirs().update({"n": "(n + 1) % 9", "p": "'a'"}, predicate=f"id > {low} AND n < 5")
    return rows | {id: ((n + 1) % 9, "a") for id, (n, _) in rows.items() if id > low and n is not None and n < 5}


def merge(rows, is_ours):
    source = drawn({*draw.sample(sorted(rows), min(len(rows), 4)), *draw.sample(range(1000), 4)})
    if is_ours:
        frame(source).createOrReplaceTempView("s")
        clauses = "WHEN MATCHED AND s.n = 0 THEN DELETE WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *"
        spark.sql(f"MERGE INTO {name} t USING s ON t.id = s.id {clauses}")
    else:
        merger = theirs().merge(arrow(source), "t.id = s.id", source_alias="s", target_alias="t")
        merger.when_matched_delete("s.n = 0").when_matched_update_all().when_not_matched_insert_all().execute()
    return {id: row for id, row in (rows | source).items() if not (id in rows and id in source and row[0] == 0)}


def optimize(rows, is_ours):
    if is_ours:
        spark.sql(f"OPTIMIZE {name}")
    else:
        theirs().optimize.compact()
        theirs().create_checkpoint()
    return rows


def restore(rows, is_ours):
    earlier = sorted(versions)[-4:-1]
    if not earlier:
        return rows
    version = draw.choice(earlier)
    if is_ours:
        spark.sql(f"RESTORE {name} TO VERSION AS OF {version}")
    else:
        theirs().restore(version)
    return versions[version]


spark.sql(f"CREATE TABLE {name} (id LONG, n LONG, p STRING) USING delta PARTITIONED BY (p)")
rows, versions = {}, {}
for step in range(int(sys.argv[3])):
    operation = draw.choice([append, append, replace_where, delete, update, merge, merge, optimize, restore])
    rows = versions[theirs().version()] = operation(rows, step % 2 == 0)
    expected = sorted((id, *rest) for id, rest in rows.items())
    ours = sorted(map(tuple, spark.read.format("delta").load(path).collect()))
    read = deltalake.QueryBuilder().register("t", theirs()).execute("SELECT id, n, p FROM t").read_all()
    read = sorted(tuple(row.values()) for row in pa.table(read).to_pylist())
    assert ours == expected, (step, operation.__name__, ours, expected)
    assert read == expected, (step, operation.__name__, read, expected)
print(step + 1, "steps agree")
