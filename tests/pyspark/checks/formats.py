"""Rows of all types go through ORC, whose C++ library is in pyarrow, and through Avro."""

import datetime as dt
import glob
import random
from decimal import Decimal
from pathlib import Path

import pyarrow as pa
from pyarrow import orc
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
chance = random.Random(1)
number, ROWS = chance.randrange, 12000
# Runs, steps, noise and outliers each have an encoding of their own.
COLUMNS = {
    "run": (pa.int32(), lambda i: i // 5),
    "falling": (pa.int64(), lambda i: -i * i),
    "noise": (pa.int64(), lambda i: number(-(2**63), 2**63)),
    "outliers": (pa.int64(), lambda i: number(2**40) if i % 97 == 0 else number(-50, 50)),
    "tiny": (pa.int8(), lambda i: number(-128, 128)),
    "truth": (pa.bool_(), lambda i: i % 3 == 0),
    "single": (pa.float32(), lambda i: i / 4),
    "price": (pa.decimal128(30, 4), lambda i: Decimal(number(-(10**20), 10**20)) / 100),
    "word": (pa.string(), lambda i: chance.choice(["", "é", "long" * 9])),
    "blob": (pa.binary(), lambda i: chance.randbytes(i % 5)),
    "day": (pa.date32(), lambda i: dt.date(1960, 1, 1) + dt.timedelta(i)),
    "at": (pa.timestamp("us", "UTC"), lambda i: number(-(10**15), 2 * 10**15)),
    "items": (pa.list_(pa.struct([("x", pa.float64())])), lambda i: [{"x": i / 3}, None, {"x": None}][: i % 4]),
    "tags": (pa.map_(pa.string(), pa.int32()), lambda i: [("a", i), ("b", None)][: i % 3]),
}
table = pa.table(
    {"id": range(ROWS)}
    | {
        name: pa.array([make(i) if number(9) else None for i in range(ROWS)], kind)
        for name, (kind, make) in COLUMNS.items()
    }
)


def check(found, what):
    found = found.sort_by("id")
    for name in table.column_names:
        assert found[name].cast(table[name].type).equals(table[name]), f"{name} in {what}"


for codec, version in [
    ("uncompressed", "0.11"),
    ("zlib", "0.12"),
    ("snappy", "0.12"),
    ("lz4", "0.12"),
    ("zstd", "0.12"),
]:
    orc.write_table(
        table,
        f"{codec}.orc",
        compression=codec,
        file_version=version,
        stripe_size=1 << 16,
        dictionary_key_size_threshold=0.5,
    )
    rows = spark.read.orc(f"{codec}.orc")
    check(rows.toArrow(), f"their {codec}")
    rows.write.orc(codec, compression=codec)
    check(pa.concat_tables(map(orc.read_table, glob.glob(f"{codec}/part*"))), f"our {codec}")
for codec in ["snappy", "deflate"]:
    rows.write.option("compression", codec).save(f"avro-{codec}", "avro")
    check(spark.read.load(f"avro-{codec}", "avro").toArrow(), f"Avro with {codec}")

# Enough files for several tasks, which cut them at stripes.
many = (
    spark.read.schema("ID long, missing string")
    .orc(["uncompressed.orc", "zlib.orc"])
    .union(spark.range(10**9).selectExpr("id", "''").limit(0))
)
assert tuple(many.selectExpr("sum(ID)", "count(missing)").first()) == (ROWS * (ROWS - 1), 0)

for kind, whole in [("orc", "zstd.orc"), ("avro", glob.glob("avro-snappy/part*")[0])]:
    Path(f"cut.{kind}").write_bytes(Path(whole).read_bytes()[:-100])
    try:
        print(spark.read.load(f"cut.{kind}", kind).count(), "rows in a file that is cut off")
    except PySparkException as error:
        assert f"cut.{kind}: cannot be read as" in str(error), error
print("all the same")
