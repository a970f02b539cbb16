"""Files and frames whose values are easily taken for others."""

import struct
import sys
import tempfile
from pathlib import Path

import pandas as pd
import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()


def fresh():
    return Path(tempfile.mkdtemp(dir=sys.argv[1])) / "data"


def stored(content):
    (path := fresh()).write_bytes(content)
    return str(path)


def show(label, make):
    try:
        frame = make()
        print(label, frame.schema.simpleString(), sorted(map(str, map(tuple, frame.collect()))))
    except PySparkException as error:
        print(label, "raises", error.getCondition())


def written(frame, kind, **options):
    frame.coalesce(1).write.format(kind).options(**options).save(str(path := fresh()))
    return next(path.glob("part-*"))


def patched(table, old, new, **options):
    """A Parquet file with other bytes in its footer, for what pyarrow does not write."""
    pq.write_table(table, path := fresh(), store_schema=False, **options)
    content = path.read_bytes()
    start = len(content) - 8 - struct.unpack("<I", content[-8:-4])[0]
    assert old in content[start:], content[start:]
    footer = content[start:-8].replace(old, new)
    return stored(content[:start] + footer + struct.pack("<I", len(footer)) + b"PAR1")


for cells in [b"1,50\n2,75", b"19,99\n5\n120,5", b"1,000\n2,500"]:
    show(cells, lambda cells=cells: spark.read.csv(stored(cells), sep=";", inferSchema=True))
show("German", lambda: spark.read.csv(stored(b"1.000\n2.500"), inferSchema=True, locale="de-DE"))
attributes = stored(b'<rows><r zip="01234"/><r zip=""/></rows>')
show("an empty attribute", lambda: spark.read.xml(attributes, rowTag="r"))

checked = spark.read.csv(stored(b"1,2\nx,3\n"), "a INT, b INT, _corrupt_record STRING")
show("bad records", lambda: checked.where("_corrupt_record IS NOT NULL").groupBy().count())
show("beside a column", lambda: checked.select("a", "_corrupt_record"))
show("cached", lambda: checked.cache().where("_corrupt_record IS NOT NULL").groupBy().count())
indented = spark.read.json(stored(b'{\n  "a": 1\n}\n'))
show("indented", lambda: indented)
show("counted", lambda: indented.groupBy().count())
show("written", lambda: indented.write.parquet(str(fresh())))

values = spark.createDataFrame([("a\nb", 1), ("a,b", 2), ("a|b", 3)], "s STRING, n INT")
for options in [{"lineSep": "\r\n"}, {"lineSep": "|"}, {"quote": ""}]:
    path = written(values.where("n > 1") if "quote" in options else values, "csv", **options)
    print(options, path.read_bytes())
    show("read back", lambda path=path, options=options: spark.read.csv(str(path), multiLine=True, **options))

latin = spark.read.text(stored(b"M\xf6ller\nM\xfcller\nplain\n"))
show("decoded", lambda: latin.selectExpr("decode(CAST(value AS BINARY), 'ISO-8859-1') AS name"))
print(written(latin, "text").read_bytes(), written(latin, "csv").read_bytes())
nested = latin.selectExpr("value", "array(named_struct('s', value, 'b', X'F48FBA80')) AS parts")
for kind in ["parquet", "orc"]:
    again = spark.read.format(kind).load(str(written(nested, kind)))
    show(kind, lambda again=again: again.selectExpr("hex(value) v", "hex(parts[0].s) s", "hex(parts[0].b) b"))
print(pq.read_table(written(latin, "parquet")).column(0).cast(pa.binary()).to_pylist())
show("JSON", lambda: spark.read.json(stored(b'{"s":"M\xfcl"}\n{"s":"a"}\n')).selectExpr("s", "hex(_corrupt_record) c"))

for encoding in ["PLAIN", "DELTA_LENGTH_BYTE_ARRAY"]:
    halves = pa.table({"s": pa.array([b"caf\xc3", b"\xa9 noir"]).view(pa.string())})
    pq.write_table(halves, path := fresh(), use_dictionary=False, column_encoding=encoding)
    show(encoding, lambda path=path: spark.read.parquet(str(path)).limit(5).selectExpr("hex(s) AS s"))

states = pa.table({"state": ["OPEN"], "all": [["OPEN", "SHUT"]]})
enums = patched(states, b"\x25\x00\x4c\x1c\x00\x00", b"\x25\x08\x4c\x4c\x00\x00")
show("ENUM", lambda: spark.read.parquet(enums).where("state = 'OPEN'"))
for parts in [{"value": b"\x0c\x2a"}, {"value": None, "typed_value": 42}]:
    kinds = {"metadata": pa.binary(), "value": pa.binary(), "typed_value": pa.int64()}
    row = {"metadata": b"\x01\x00\x00", **parts}
    fields = [pa.field(name, kinds[name], nullable=name != "metadata" and len(parts) > 1) for name in row]
    group = b"\x01v\x15" + bytes([2 * len(row)])
    table = pa.table({"v": pa.array([row], pa.struct(fields))})
    variants = spark.read.parquet(patched(table, group + b"\x00", group + b"\x5c\x0c\x20\x13\x01\x00\x00\x00"))
    print(variants.dtypes, variants.selectExpr("variant_get(v, '$', 'int')").first()[0])
nothing = patched(pa.table({"n": [1], "none": pa.nulls(1)}), b"none\x6c\xbc\x00\x00", b"none\x25\x30")
show("converted type 24", lambda: spark.read.parquet(nothing))
deltas = {"use_dictionary": False, "column_encoding": "DELTA_BINARY_PACKED"}
unlisted = patched(pa.table({"n": [1, None, 3, 7]}), b"\x19\x25\x06\x0a", b"\x19\x25\x06\x00", **deltas)
show("an unlisted encoding", lambda: spark.read.parquet(unlisted).where("n > 1"))

nulls = spark.sql("SELECT named_struct('x', CAST(NULL AS INT)) AS r")
show("fillna", lambda: nulls.fillna({"r.x": 0}))
show("replace", lambda: nulls.replace(1, 2, "r.x"))

floats = pd.DataFrame({"f": [0.5, float("nan")], "i": pd.array([1, 2], "int32"), "g": pd.array([1, 2], "float32")})
mixed = pd.DataFrame({"code": [12, "n/a"]})
for uses_arrow in ["true", "false"]:
    spark.conf.set("spark.sql.execution.arrow.pyspark.enabled", uses_arrow)
    show(f"Arrow {uses_arrow}", lambda: spark.createDataFrame(floats))
    show("mixed", lambda: spark.createDataFrame(mixed))
    show("declared", lambda: spark.createDataFrame(mixed, "code string"))
