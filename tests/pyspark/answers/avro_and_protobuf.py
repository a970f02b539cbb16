"""Single records of Avro and Protobuf. Spark needs the jars spark-avro and spark-protobuf."""

import json

from google.protobuf import descriptor_pb2, duration_pb2, text_format, timestamp_pb2, wrappers_pb2
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import from_avro, to_avro
from pyspark.sql.protobuf.functions import from_protobuf, to_protobuf

spark = SparkSession.builder.getOrCreate()


def show(title, function, values, *arguments, **named):
    try:
        rows = spark.sql(f"SELECT * FROM VALUES {values} t (v)").select(function("v", *arguments, **named).alias("v"))
        shown = F.hex("v") if rows.dtypes[0][1] == "binary" else F.col("v").cast("string")
        print(title, rows.dtypes[0][1], *(repr(row[0]) for row in rows.select(shown).collect()), sep="\n  ")
    except Exception:  # noqa: BLE001
        print(title, "fails")


def record(*whole, **fields):
    fields = [{"name": name, "type": own} for name, own in fields.items()]
    return json.dumps({"type": "record", "name": "r", "namespace": "n", "fields": [*fields, *whole]})


color = {"type": "enum", "name": "color", "symbols": ["red", "blue"]}
every = record(
    n=["null", "int", "long"],
    u=["string", "null", "boolean"],
    e=color,
    again={"type": "array", "items": "color"},
    m={"type": "map", "values": "float"},
    d={"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2},
    day={"type": "int", "logicalType": "date"},
    at={"type": "long", "logicalType": "timestamp-millis"},
    local={"type": "long", "logicalType": "local-timestamp-micros"},
    f={"type": "fixed", "name": "two", "size": 2},
)
good = "X'0254040102010200000202610000C03F0004FF7F0103046162'"
show("every type", from_avro, f"({good}), (NULL)", every)
show("cut", from_avro, "(X'0254')", every)
show("cut, permissive", from_avro, f"(X'0254'), ({good})", every, {"mode": "permissive"})
show("stable names", from_avro, f"({good})", every, {"enableStableIdentifiersForUnionType": "true"})
evolved = record(
    {"name": "new", "type": "string", "default": "x"}, {"name": "days", "type": "double", "aliases": ["day"]}, e=color
)
show("evolved", from_avro, f"({good})", every, {"avroSchema": evolved})
show("no default", from_avro, f"({good})", every, {"avroSchema": record(other="int")})
show("no record", from_avro, "(X'046869FF')", '"string"')
show("recursive", from_avro, "(X'00')", record(next=["null", "r"]))
show("written again", lambda v: to_avro(from_avro(v, every), every), f"({good})")
for values in [
    "(1), (NULL)",
    "(-1.29BD)",
    "(array('a', NULL))",
    "(named_struct('a', 1Y, 'b', map('k', DATE'1969-01-01'), 'c', TIMESTAMP'2026-01-01'))",
]:
    show(values, to_avro, values)
for values in ["'E', 'blue'", "'e', 'green'", "'e', string(NULL)", "'e', 'red', 'more', 1", "'e', 'red', 'n', 1"]:
    show(values, to_avro, f"(named_struct({values}))", record(n=["null", "long"], e=color))

files = descriptor_pb2.FileDescriptorSet()
for module in (duration_pb2, timestamp_pb2, wrappers_pb2):
    files.file.add().ParseFromString(module.DESCRIPTOR.serialized_pb)
own = text_format.Parse(
    """name: "own.proto" package: "shop" syntax: "proto3"
    enum_type { name: "Color" value { name: "RED" number: 0 } value { name: "BLUE" number: 1 } }
    message_type { name: "Empty" }
    message_type { name: "Chain" field { name: "n" number: 1 type: TYPE_INT32 }
      field { name: "next" number: 2 type: TYPE_MESSAGE type_name: "Chain" } }
    message_type { name: "Order"
      nested_type { name: "TagsEntry" options { map_entry: true }
        field { name: "key" number: 1 type: TYPE_STRING } field { name: "value" number: 2 type: TYPE_SINT64 } }
      field { name: "text" number: 2 type: TYPE_STRING }
      field { name: "id" number: 1 type: TYPE_UINT32 }
      field { name: "color" number: 3 type: TYPE_ENUM type_name: "Color" }
      field { name: "list" number: 4 type: TYPE_UINT64 label: LABEL_REPEATED }
      field { name: "tags" number: 5 type: TYPE_MESSAGE type_name: "TagsEntry" label: LABEL_REPEATED }
      field { name: "at" number: 6 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
      field { name: "took" number: 7 type: TYPE_MESSAGE type_name: ".google.protobuf.Duration" }
      field { name: "count" number: 8 type: TYPE_MESSAGE type_name: ".google.protobuf.Int32Value" }
      field { name: "none" number: 9 type: TYPE_MESSAGE type_name: "Empty" } }""",
    descriptor_pb2.FileDescriptorProto(dependency=[file.name for file in files.file]),
)
files.file.append(own)
named = {"binaryDescriptorSet": files.SerializeToString()}

order = "(X'08FFFFFFFF0F120268691801220201022A050A016B1001320808011080CAB5EE013A02080242020805')"
orders = f"{order}, (X''), (X'0800180742004A007801'), (NULL), (X'3205080110E807')"
for option in [
    "none",
    "emit.default.values",
    "enums.as.ints",
    "upcast.unsigned.ints",
    "unwrap.primitive.wrapper.types",
    "retain.empty.message.types",
]:
    show(option, from_protobuf, orders, "Order", options={option: "true"}, **named)
for options in [None, {"mode": "PERMISSIVE"}]:
    show("malformed", from_protobuf, "(X'1205'), (X'1001')", "shop.Order", options=options, **named)
for options in [None, {"recursive.fields.max.depth": "2"}]:
    show("chain", from_protobuf, "(X'08011206080212020803')", "Chain", options=options, **named)
show("written again", lambda v: to_protobuf(from_protobuf(v, "Order", **named), "Order", **named), order)
for values in [
    "'ID', 0, 'color', 1",
    "'color', 'GREEN'",
    "'more', 1",
    "'text', 1",
    "'count', 3",
    "'at', TIMESTAMP'2026-01-01 00:00:00.123456'",
]:
    show(values, to_protobuf, f"(named_struct({values}))", "Order", **named)
