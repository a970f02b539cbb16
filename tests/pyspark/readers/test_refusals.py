"""What readers and writers refuse because it would lose something, and the ordinary inputs beside it."""

import json

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F
from pyspark.sql.avro.functions import to_avro

spark = SparkSession.builder.getOrCreate()


def refused(words):
    return pytest.raises(PySparkException, match=words)


def rows(frame):
    return sorted(map(tuple, frame.collect()))


def stored(directory, content):
    (directory / "data").write_bytes(content)
    return str(directory / "data")


def parquet(directory, table, **options):
    pq.write_table(table, directory / "data", **options)
    return str(directory / "data")


@pytest.mark.parametrize("nested", [False, True])
def test_nanoseconds_are_read_unless_a_digit_would_be_lost(tmp_path, nested):
    def times(*nanos):
        column = pa.array(nanos, pa.timestamp("ns", "UTC"))
        column = pa.ListArray.from_arrays(range(len(nanos) + 1), column) if nested else column
        frame = spark.read.parquet(parquet(tmp_path, pa.table({"n": range(len(nanos)), "t": column})))
        return frame.select("n", F.col("t")[0].alias("t") if nested else "t")

    assert rows(times(1000, 2000).where("t > timestamp_micros(1)").selectExpr("unix_micros(t)")) == [(2,)]
    exact = times(1001, 1002, 3000)
    assert rows(exact.select("n")) == [(0,), (1,), (2,)]
    for query in [exact, exact.where("t > timestamp_micros(0)").select("n"), exact.agg(F.min("t"))]:
        with refused("nanosAsLong"):
            query.collect()


@pytest.mark.parametrize(
    ("value", "kind", "collations"),
    [
        ("Ana", "string", {"c": "icu.UNICODE_CI"}),
        (["Ana"], {"type": "array", "elementType": "string", "containsNull": True}, {"c.element": "spark.UTF8_LCASE"}),
        ({"x": "Ana"}, {"type": "struct"}, {}),
    ],
)
def test_a_collation_is_not_dropped(tmp_path, value, kind, collations):
    def field(name, kind, collations):
        return {"name": name, "type": kind, "nullable": True, "metadata": {"__COLLATIONS": collations}}

    kind = kind if collations else {**kind, "fields": [field("x", "string", {"x": "spark.UTF8_LCASE"})]}
    schema = json.dumps({"type": "struct", "fields": [field("c", kind, collations)]})
    table = pa.table({"c": [value]})
    path = parquet(tmp_path, table.replace_schema_metadata({"org.apache.spark.sql.parquet.row.metadata": schema}))
    with refused("the column c has .*collation"):
        spark.read.parquet(path).collect()
    assert spark.read.schema(spark.createDataFrame(table).schema).parquet(path).count() == 1


def test_escapes_that_earlier_releases_wrote_are_still_bytes(tmp_path):
    path = parquet(tmp_path, pa.table({"s": ["M\U0010fefcl"]}))
    assert rows(spark.read.parquet(path).selectExpr("hex(s)")) == [("4DFC6C",)]


def test_invalid_bytes_are_found_behind_many_rows(tmp_path):
    late = spark.range(50_000).selectExpr("id", "IF(id = 49999, CAST(X'FC' AS STRING), CAST(id AS STRING)) AS s")
    for kind in ["parquet", "orc"]:
        late.coalesce(1).write.format(kind).save(str(tmp_path / kind))
        found = spark.read.format(kind).load(str(tmp_path / kind)).where("id > 10")
        assert rows(found.selectExpr("count(s)", "max(hex(s))")) == [(49_989, "FC")]
        assert rows(found.where("s = CAST(X'FC' AS STRING)").select("id")) == [(49_999,)]
    with refused("not UTF-8 to Avro"):
        late.write.format("avro").save(str(tmp_path / "avro"))


def test_an_avro_record_may_have_its_namespace_in_its_name(tmp_path):
    def counted(content):
        length = len(content) * 2
        return (bytes([length]) if length < 128 else bytes([length & 127 | 128, length >> 7])) + content

    address = {"type": "record", "name": "shop.Address", "fields": [{"name": "zip", "type": "int"}]}
    fields = [{"name": "home", "type": address}, {"name": "work", "type": "shop.Address"}]
    schema, sync = json.dumps({"type": "record", "name": "Buyer", "fields": fields}).encode(), bytes(16)
    header = b"Obj\x01\x02" + counted(b"avro.schema") + counted(schema) + b"\x00" + sync
    path = stored(tmp_path, header + b"\x02" + counted(b"\x02\x04") + sync)
    assert rows(spark.read.format("avro").load(path).select("home.zip", "work.zip")) == [(1, 2)]


def test_rows_behind_broken_xml_are_not_dropped(tmp_path):
    rootless = stored(tmp_path, b"<r><a>1</a></r><r><a>2</a></r><r><a>3</a></r>")
    with refused("useLegacyXMLParser"):
        spark.read.xml(rootless, "r", "a INT").collect()
    spark.conf.set("spark.sql.legacy.useLegacyXMLParser", "true")
    try:
        assert rows(spark.read.xml(rootless, "r")) == [(1,), (2,), (3,)]
    finally:
        spark.conf.unset("spark.sql.legacy.useLegacyXMLParser")


def test_xml_is_read_across_the_parts_of_a_large_file(tmp_path):
    records = "".join(f'<r n="{n}"><s>ü&amp;<![CDATA[<r>]]></s><e/></r><!-- <r/> -->' for n in range(150_000))
    frame = spark.read.xml(stored(tmp_path, f"<rows>{records}</rows>".encode()), "r")
    assert rows(frame.groupBy("s").agg(F.sum("_n"))) == [("ü&<r>", sum(range(150_000)))]


@pytest.mark.parametrize(
    "option",
    ["rescuedDataColumn=_rest", "badRecordsPath=bad", "skipRows=1", "maxColumns=1", "maxCharsPerColumn=2"],
)
def test_an_option_that_keeps_or_forbids_is_not_ignored(tmp_path, option):
    name, value = option.split("=")
    path = stored(tmp_path, b"abc,d\n")
    assert rows(spark.read.options(skipRows=0, maxColumns=2, maxCharsPerColumn=3).csv(path)) == [("abc", "d")]
    with refused(f"(?i){name}"):
        spark.read.option(name, value).csv(path).collect()


@pytest.mark.parametrize("kind", ["parquet", "delta", "orc"])
def test_nothing_is_written_in_clear_that_is_to_be_encrypted(tmp_path, kind):
    option = "orc.encrypt" if kind == "orc" else "parquet.encryption.column.keys"
    with refused("encrypted columns"):
        spark.range(1).write.format(kind).option(option, "key:id").save(str(tmp_path / "out"))
    assert not (tmp_path / "out").exists()


def test_to_avro_needs_a_schema_where_spark_may_know_more_about_nulls(tmp_path):
    frame = spark.read.parquet(parquet(tmp_path, pa.table({"id": [1], "name": ["a"]})))
    value = F.hex(to_avro(F.struct("id"))).alias("value")
    for in_doubt in [
        lambda: frame.select("id", value).where("id > 0"),
        lambda: frame.withColumn("twice", F.col("id") * 2).where("twice > 0").select(value),
        lambda: frame.where("id > 0").union(frame.where("id > 1")).select(value),
        lambda: frame.where("sqrt(id) > 0").select(value),
    ]:
        with refused("to_avro has no schema"):
            in_doubt().collect()
    assert rows(frame.select(value)) == [("0002",)]
    assert rows(frame.select("name", value).where("name = 'a'")) == [("a", "0002")]
    assert rows(frame.where("id > 0").select(value)) == [("02",)]
