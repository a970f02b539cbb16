"""Firesteel and pyiceberg change one table in turn: in_turn.py (sql|rest) DIRECTORY SEED STEPS

After each step both have to read the rows that a model in Python has, also with a filter that skips files.
"""

import datetime
import functools
import random
import sys
import warnings

import pyarrow as pa
from pyiceberg.transforms import BucketTransform
from pyiceberg.types import StringType
from session import connect

PARTITIONS = ["a", "a b/c%20=é:+", "", None]
NAME = "lake.db.t"

warnings.simplefilter("ignore")
spark, catalog, _ = connect(*sys.argv[1:3])
draw = random.Random(int(sys.argv[3]))


def theirs():
    return catalog.load_table("db.t")


@functools.cache
def number():
    """The name that the second column has now."""
    return theirs().schema().find_field(2).name


def drawn(ids):
    return {id: (draw.choice([None, *range(9)]), draw.choice(PARTITIONS)) for id in ids}


def arrow(rows):
    rows = [{"id": id, number(): n, "p": p} for id, (n, p) in rows.items()]
    return pa.Table.from_pylist(rows, theirs().schema().as_arrow())


def frame(rows):
    return spark.createDataFrame([(id, *rest) for id, rest in rows.items()], f"id long, {number()} long, p string")


def append(rows, is_ours):
    new = drawn(draw.sample(sorted(set(range(1000)) - set(rows)), draw.randint(1, 9)))
    if is_ours:
        frame(new).writeTo(NAME).append()
    else:
        theirs().append(arrow(new))
    return rows | new


def overwrite(rows, is_ours):
    low = draw.randrange(900)
    new, where = drawn(draw.sample(range(low, low + 100), 3)), f"id >= {low} AND id < {low + 100}"
    if is_ours:
        frame(new).createOrReplaceTempView("s")
        spark.sql(f"INSERT INTO {NAME} REPLACE WHERE {where} SELECT id, {number()}, p{', NULL' * len(added())} FROM s")
    else:
        theirs().overwrite(arrow(new), where)
    return {id: row for id, row in rows.items() if not low <= id < low + 100} | new


def delete(rows, is_ours):
    low = draw.randrange(900)
    where = f"id >= {low} AND id < {low + 60}"
    if is_ours:
        spark.sql(f"DELETE FROM {NAME} WHERE {where}")
    else:
        theirs().delete(where)
    return {id: row for id, row in rows.items() if not low <= id < low + 60}


def upsert(rows, is_ours):
    source = drawn({*draw.sample(sorted(rows), min(len(rows), 4)), *draw.sample(range(1000), 4)})
    if is_ours:
        frame(source).createOrReplaceTempView("s")
        spark.sql(f"""MERGE INTO {NAME} t USING s ON t.id = s.id WHEN MATCHED THEN UPDATE SET p = s.p, {number()} = s.{number()}
            WHEN NOT MATCHED THEN INSERT (id, {number()}, p) VALUES (s.id, s.{number()}, s.p)""")
    else:
        theirs().overwrite(arrow(source), f"id IN ({', '.join(map(str, source))})")
    return rows | source


def added():
    return theirs().schema().column_names[3:]


def evolve_schema(rows, is_ours):
    new, extra = f"n{draw.randrange(10**6)}", added()
    if is_ours:
        spark.sql(f"ALTER TABLE {NAME} RENAME COLUMN {number()} TO {new}")
        spark.sql(f"ALTER TABLE {NAME} {'DROP COLUMN extra' if extra else 'ADD COLUMN extra STRING'}")
    else:
        with theirs().update_schema() as update:
            update.rename_column(number(), new)
            _ = update.delete_column("extra") if extra else update.add_column("extra", StringType())
    return rows


def evolve_partitioning(rows, is_ours):
    has_buckets = len(theirs().spec().fields) > 1
    if is_ours:
        spark.sql(f"ALTER TABLE {NAME} {'DROP' if has_buckets else 'ADD'} PARTITION FIELD bucket(2, id)")
    else:
        with theirs().update_spec() as update:
            name = "id_bucket_2"
            _ = update.remove_field(name) if has_buckets else update.add_field("id", BucketTransform(2), name)
    return rows


def upkeep(rows, is_ours):
    if is_ours:
        spark.sql("CALL lake.system.rewrite_data_files(table => 'db.t', options => map('min-input-files', '2'))")
        spark.sql("CALL lake.system.expire_snapshots('db.t', current_timestamp(), 5)")
    else:
        past = datetime.datetime.fromtimestamp(theirs().snapshots()[-5:][0].timestamp_ms / 1000, datetime.UTC)
        theirs().maintenance.expire_snapshots().older_than(past).commit()
    return rows


def roll_back(rows, is_ours):
    table = theirs()
    parent = table.current_snapshot().parent_snapshot_id
    if parent not in versions or not table.snapshot_by_id(parent):
        return rows
    if is_ours:
        spark.sql(f"CALL lake.system.rollback_to_snapshot('db.t', {parent})")
    else:
        table.manage_snapshots().rollback_to_snapshot(parent).commit()
    return versions[parent]


def read(where):
    ours = spark.table(NAME).where(where).select("id", number(), "p").collect()
    read = theirs().scan(where).to_arrow().select(["id", number(), "p"]).to_pylist()
    return sorted(map(tuple, ours)), sorted(tuple(row.values()) for row in read)


spark.sql("CREATE NAMESPACE lake.db")
spark.sql(f"""CREATE TABLE {NAME} (id LONG, n LONG, p STRING) USING iceberg PARTITIONED BY (p)
    TBLPROPERTIES ('commit.manifest.min-count-to-merge' = 5)""")
rows, versions = append({}, True), {}
OPERATIONS = [append, append, overwrite, delete, upsert, upsert, evolve_schema, evolve_partitioning, upkeep, roll_back]
for step in range(int(sys.argv[4])):
    operation = draw.choice(OPERATIONS)
    rows = operation(rows, step % 2 == 0)
    number.cache_clear()
    versions[theirs().current_snapshot().snapshot_id] = rows
    expected, one = sorted((id, *rest) for id, rest in rows.items()), draw.choice([0, *rows])
    for where, wanted in [("true", expected), (f"id = {one}", [row for row in expected if row[0] == one])]:
        assert read(where) == (wanted, wanted), (step, operation.__name__, where, read(where), wanted)
print(step + 1, "steps agree")
