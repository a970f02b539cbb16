"""Asks Spark itself what it reads from small files, for main.rs to compare: python record.py sc://localhost:15002

Each case is a directory of files, a format, options and perhaps a schema. Answers are kept in recorded.jsonl.
"""

import datetime
import decimal
import json
import math
import os
import pathlib
import random
import re
import shutil
import sys
import tempfile

from pyspark.sql import SparkSession
from pyspark.sql.types import Row, _parse_datatype_string

CASES = []


def case(name, format, files, schema=None, select=None, paths=None, **options):
    files = files if isinstance(files, dict) else {"a." + format: files}
    CASES.append(
        {
            "name": name,
            "format": format,
            "files": files,
            "schema": schema,
            "select": select,
            "paths": paths,
            "options": options,
        }
    )


def csv(name, content, **more):
    case(name, "csv", content, **more)


def js(name, content, **more):
    case(name, "json", content, **more)


def text(value):
    """As Arrow prints it."""
    if value is None:
        return "NULL"
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, float):
        return "NaN" if math.isnan(value) else repr(value).replace("e+", "e")
    if isinstance(value, decimal.Decimal):
        return f"{value:f}"
    if isinstance(value, datetime.datetime):
        shown = value.strftime("%Y-%m-%dT%H:%M:%S")
        micros = value.microsecond
        return shown + (f".{micros // 1000:03}" if micros and micros % 1000 == 0 else f".{micros:06}" if micros else "")
    if isinstance(value, (bytes, bytearray)):
        return bytes(value).hex()
    if isinstance(value, Row):
        return "{" + ", ".join(f"{name}: {text(v)}" for name, v in value.asDict(False).items()) + "}"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{text(k)}: {text(v)}" for k, v in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(text(v) for v in value) + "]"
    return str(value)


def answer(spark, one, root):
    try:
        reader = spark.read.format(one["format"]).options(**one["options"])
        if one["schema"]:
            one["declared"] = _parse_datatype_string(one["schema"]).json()
            reader = reader.schema(one["schema"])
        paths = [os.path.join(root, path) for path in one["paths"] or [""]]
        frame = reader.load(paths[0] if len(paths) == 1 else paths)
        schema = frame.schema.json()
        if one["select"] is not None:
            frame = frame.selectExpr(*one["select"]) if one["select"] else frame.select()
        rows = [[text(value) for value in row] for row in frame.collect()]
        return {"schema": schema, "rows": rows}
    except Exception as error:  # noqa: BLE001
        condition = getattr(error, "getCondition", lambda: None)()
        return {"error": condition or type(error).__name__}


WRITES = []
UUID = re.compile("[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")


def write(name, lines, schema, format, partition_by=(), modes=("error",), **options):
    """What becomes of these objects, written as often as there are modes."""
    WRITES.append(
        {
            "name": name,
            "lines": lines,
            "schema": schema,
            "format": format,
            "partition_by": list(partition_by),
            "modes": list(modes),
            "options": options,
        }
    )


def written(spark, one, root):
    source, target = os.path.join(root, "in.json"), os.path.join(root, "out")
    with open(source, "w") as file:
        file.write("".join(line + "\n" for line in one["lines"]))
    one["declared"] = _parse_datatype_string(one["schema"]).json()
    try:
        for mode in one["modes"]:
            frame = spark.read.schema(one["schema"]).json(source).coalesce(1)
            writer = frame.write.format(one["format"]).mode(mode).options(**one["options"])
            writer.partitionBy(*one["partition_by"]).save(target)
    except Exception as error:  # noqa: BLE001
        return {"error": getattr(error, "getCondition", lambda: None)() or type(error).__name__}
    files = []
    for directory, _, names in os.walk(target):
        for name in names:
            if not name.endswith(".crc"):
                path = os.path.join(directory, name)
                content = (
                    ""
                    if one["format"] == "parquet" or name.endswith((".gz", ".bz2"))
                    else pathlib.Path(path).read_bytes().decode()
                )
                files.append([UUID.sub("UUID", os.path.relpath(path, target)), content])
    return {"files": sorted(files)}


def main():
    spark = SparkSession.builder.remote(sys.argv[1]).getOrCreate()
    spark.conf.set("spark.sql.session.timeZone", "UTC")
    here = os.path.dirname(os.path.abspath(__file__))
    for kind, cases, ask in [("read", CASES, answer), ("written", WRITES, written)]:
        with open(os.path.join(here, kind + ".jsonl"), "w") as out:
            for one in cases:
                root = tempfile.mkdtemp()
                os.chmod(root, 0o755)
                for path, content in one.get("files", {}).items():
                    path = os.path.join(root, path)
                    os.makedirs(os.path.dirname(path), exist_ok=True)
                    data = bytes.fromhex(content["hex"]) if isinstance(content, dict) else content.encode()
                    with open(path, "wb") as file:
                        file.write(data)
                one["answer"] = ask(spark, one, root)
                shutil.rmtree(root)
                out.write(json.dumps({k: v for k, v in one.items() if v is not None}) + "\n")


def marks(escape):
    """Lines of nothing but trouble."""
    chance = random.Random(7)
    letters = ['"', '"', escape, ",", " ", "a", "b"]
    return "".join("".join(chance.choice(letters) for _ in range(chance.randint(1, 12))) + "\n" for _ in range(250))


FOUR = ",".join(f"c{at} STRING" for at in range(6))
csv("quotes anywhere", marks("\\"), schema=FOUR)
csv("quotes anywhere, doubled", marks('"'), schema=FOUR, escape='"')
csv(
    "quotes anywhere, trimmed",
    marks("\\"),
    schema=FOUR,
    ignoreLeadingWhiteSpace="true",
    ignoreTrailingWhiteSpace="true",
)
csv("quotes anywhere, in one piece", marks("\\").replace("b,", "b\n"), schema=FOUR, multiLine="true")
csv(
    "doubled quotes in one piece",
    'a,b\n1,"x\ny"\n2,"say ""hi"""\n3,"a\n\nb"\n',
    header="true",
    multiLine="true",
    escape='"',
)
csv("an open quote in one piece", 'a,b\n1,"x\ny"\r\n2,"x\r\ny"\n3,"open\n4,z\n', header="true", multiLine="true")
csv("windows in one piece", 'a,b\r\n1,"x\r\ny"\r\n\r\n2,\r\n', header="true", multiLine="true")
csv("line breaks in quotes, line by line", 'a,b\n1,"x\ny"\n', header="true")
csv("nothing", 'a,b,c\n,"",x\n\n  \n,,\n" "," ", x \n', header="true")
csv("nullValue", 'a,b,c\n,"",x\nNA,"NA",x\n', header="true", nullValue="NA")
csv("emptyValue", 'a,b,c\n,"",x\nNA,"NA",x\n', header="true", emptyValue="E")
csv("a mark and carriage returns", "\ufeffa,b\r\n1,ä\r\n", header="true")
csv("latin", {"a.csv": {"hex": b"a,b\r\n1,\xe4\r\n".hex()}}, header="true", encoding="ISO-8859-1")
csv("no UTF-8", {"a.csv": {"hex": b"a,b\r\n1,\xe4x\r\n".hex()}}, header="true")
csv(
    "UTF-16 in one piece",
    {"a.csv": {"hex": "a,b\n1,ä\n".encode("utf-16").hex()}},
    header="true",
    encoding="UTF-16",
    multiLine="true",
)
csv("carriage returns", "a,b\r1,2\r3,4", header="true")
csv("carriage returns in one piece", "a,b\r1,2\r3,4", header="true", multiLine="true")
csv("no header", "a,b\n1\n1,2,3\n")
csv("names", 'a,,a,A, b,"c d"\n1,2,3,4,5,6\n', header="true")
csv("an empty file", "", header="true")
csv("an empty file without header", "")
csv("only a header", "a,b", header="true")
csv("only a header, inferred", "a,b", header="true", inferSchema="true")
csv("empty lines above", "\n\na,b\n1,2\na,b\n", header="true")
csv("comments", "#x\na,b\n#c\n1,2#3\n", header="true", comment="#")
csv("a long separator", "a||b\n1||2|3\n", header="true", sep="||")
csv("tabs", "a\tb\n1\t2\n", header="true", sep="\\t")
csv("semicolons", "a;b\n1,5;x\n", header="true", delimiter=";")
csv(
    "types",
    "i,l,d,f,ts,b,s,n,m\n1,3000000000,2020-01-01,1.5,2020-01-01 10:00:00,true,x,,1\n2,1,2020-1-2,1e3,2020-01-01T10:00:00Z,FALSE,1,,2020-01-01\n",
    header="true",
    inferSchema="true",
)
csv(
    "more types",
    "a,b,c,d,e,f,g\n1,1,1.0,2020-01-01,2020-01-01,true,123456789012345678901234567890\n1.5,3000000000,x,2020-01-01 00:00:00,5,1,1\n",
    header="true",
    inferSchema="true",
)
csv("numbers", "a,b,c,d,e,f\n 1,+1,1d,NaN,Infinity,1.\n", header="true", inferSchema="true")
csv(
    "more numbers",
    "a,b,c,d,e,f\n123456789012345678901234567890,123456789012345678901,-Inf,Inf,1_0,.5\n1.5,3,1,1,1,1\n",
    header="true",
    inferSchema="true",
)
csv("dates", "a,b,c,d,e\n2020-01-01,2020-1-1,2020-01,2020,2020-01-01T\n", header="true", inferSchema="true")
csv(
    "times",
    "a,b,c,d,e\n2020-01-01 1:2:3,2020-01-01T01:02:03+01:00,2020-01-01 01:02,2020-01-01 01:02:03.123456789,2020-01-01 01:02:03 UTC\n",
    header="true",
    inferSchema="true",
)
csv("times before dates", "a,b\n2020-01-01,2020-01-01 1:2:3\n", header="true", inferSchema="true", preferDate="false")
TYPED = "1,1.5,x\na,1.5,x\n2,b,y\n3\n4,1,x,extra\n 5, 6 ,z\n+7,1f,z\n1.0,1,q\n"
THREE = "i INT, d DOUBLE, s STRING"
csv("rows that do not fit", TYPED, schema=THREE)
csv("rows that do not fit, kept", TYPED + '"", ,"a"\n', schema=THREE + ", _corrupt_record STRING")
csv("rows that do not fit, kept in the middle", TYPED, schema="i INT, _corrupt_record STRING, d DOUBLE, s STRING")
csv("rows that do not fit, kept elsewhere", TYPED, schema=THREE + ", bad STRING", columnNameOfCorruptRecord="bad")
csv("rows that do not fit, dropped", TYPED, schema=THREE, mode="DROPMALFORMED")
csv("rows that do not fit, refused", TYPED, schema=THREE, mode="FAILFAST")
csv("only columns that are read are judged", TYPED, schema=THREE, mode="DROPMALFORMED", select=["s"])
csv("rows are counted", TYPED, schema=THREE, select=["count(*)"])
csv("a schema goes by places", "s,i,d\nx,1,1.5\n", schema=THREE, header="true")
csv("more columns than values", "i,d\n1,1.5\n", schema=THREE + ", z INT", header="true")
csv("booleans", "true\nTRUE\nt\n1\nfalse\nFalse\n true\nyes\n", schema="b BOOLEAN")
csv(
    "dates by schema",
    "2020-01-01\n2020-1-2\n2020\n2020-02-30\n2020-01-01 10:00:00\n2020-01-01T\n01/02/2020\n 2020-01-01 \n2020-01-01x\n1969-12-31\n",
    schema="b DATE",
)
csv(
    "instants by schema",
    "2020-01-01\n2020-1-2 1:2\n2020-01-01 10:00:00.123456789\n2020-01-01T10:00:00Z\n2020-01-01 10:00:00 +02:00\n2020-01-01T10:00:00 Europe/Vienna\n1577836800\n2020-01-01 24:00:00\n2020-01-01 10\n2020-01-01 10:00:00.5\n",
    schema="b TIMESTAMP",
)
csv(
    "instants in another zone",
    "2020-01-01\n2020-07-01 10:00:00\n2020-03-29 02:30:00\n2020-10-25 02:30:00\n2020-01-01T10:00:00Z\n",
    schema="b TIMESTAMP",
    timeZone="Europe/Vienna",
)
csv("clocks by schema", "2020-01-01\n2020-1-2 1:2\n2020-01-01T10:00:00Z\n", schema="b TIMESTAMP_NTZ")
csv("decimals", '1.5\n1.555\n123456\n1e2\n1,000\n"1,000.25"\n.5\n 1\n-1.005\n999.995\n', schema="b DECIMAL(5,2)")
csv("small integers", "127\n128\n1 \n0x1\n1.0\n1e1\n-0\n+1\n1_000\n", schema="b BYTE, c STRING")
csv("large integers", "9223372036854775808\n9223372036854775807\n1L\n", schema="b LONG, c STRING")
csv(
    "floats",
    "1e400\nInfinity\nInf\ninf\nnan\nNaN\n1.0d\n1f\n 1.5 \n-Infinity\n+Inf\n-Inf\n1e40\n",
    schema="b FLOAT, c STRING",
)
csv("bytes", "abc,\n", schema="b BINARY, c STRING")
csv("arrays", "1,\n", schema="b ARRAY<INT>")
csv("a name twice", "1,\n", schema="a INT, A INT")

js(
    "objects",
    '{"b":1,"a":"x","c":1.5,"d":true,"e":null,"f":[1,2],"g":{"y":1,"x":"2"},"h":"2020-01-01"}\n{"a":"y","b":3000000000}\n',
)
js("several types", '{"a":1}\n{"a":"x"}\n{"a":1.5}\n{"b":1}\n{"b":1.5}\n{"c":[1]}\n{"c":2}\n{"d":{"x":1}}\n{"d":1}\n')
js(
    "large numbers",
    '{"a":123456789012345678901234567890,"b":1e5,"c":1.0,"d":-0,"e":123456789012345678901234567890123456789012}\n',
)
js("arrays of rows", '[{"a":1},{"a":2}]\n{"a":3}\n[]\n')
GARBAGE = '{"a":1} x\n{"a":2},\n{"a":3}{"a":4}\nx\n{"a":\n5\n"s"\nnull\ntrue\n[1]\n[{"a":7},3]\n\n  \n{"a":6}'
js("garbage", GARBAGE)
js("garbage by schema", GARBAGE, schema="a INT, _corrupt_record STRING")
js("garbage without a place", GARBAGE, schema="a INT")
js("garbage dropped", GARBAGE, schema="a INT", mode="DROPMALFORMED")
js("garbage refused", GARBAGE, schema="a INT", mode="FAILFAST")
js(
    "grammar",
    '{\'a\':1}\n{a:2}\n{"a":NaN}\n{"a":+INF}\n{"a":-INF}\n{"a":01}\n{"a":.5}\n{"a":1,}\n{"a":"x\\\'y"}\n{"a":"x\ty"}\n/*c*/{"a":1}\n',
    schema="a STRING, _corrupt_record STRING",
)
js(
    "more grammar",
    '{a:2}\n{"a":01}\n{"a":"x\\qy"}\n{"a":"x\ty"}\n/*c*/{"a":1}//x\n',
    schema="a STRING, _corrupt_record STRING",
    allowComments="true",
    allowUnquotedFieldNames="true",
    allowNumericLeadingZeros="true",
    allowBackslashEscapingAnyCharacter="true",
    allowUnquotedControlChars="true",
)
VALUES = [
    "1",
    "1.0",
    "1.5",
    "1e2",
    '"1"',
    '"x"',
    "true",
    "null",
    '""',
    "[1]",
    '{"x":1}',
    "3000000000",
    '"true"',
    '"NaN"',
    "NaN",
    "-0",
    "1e400",
    '"1,000.5"',
]
DATES = [
    '"2020-01-01"',
    '"2020-1-1"',
    '"2020-01-01 10:00:00"',
    '"2020-01-01T10:00:00Z"',
    "5",
    "1577836800",
    '"x"',
    '""',
    "1.5",
    '"2020-01-01T10:00:00.123+01:00"',
    '"YWJj"',
]
for column in [
    "INT",
    "LONG",
    "SHORT",
    "FLOAT",
    "DOUBLE",
    "DECIMAL(5,2)",
    "STRING",
    "BOOLEAN",
    "DATE",
    "TIMESTAMP",
    "TIMESTAMP_NTZ",
    "BINARY",
]:
    values = VALUES if column[0] in "ILSFB" and column != "BINARY" or column.startswith(("DEC", "DOU")) else DATES
    js("as " + column, "".join(f'{{"a":{value}}}\n' for value in values), schema=f"a {column}, _corrupt_record STRING")
for column, values in {
    "ARRAY<INT>": ["[1,2]", "[]", '[1,"x",3]', "null", "1", '{"x":1}', "[null]", '"[1]"'],
    "ARRAY<ARRAY<INT>>": ["[[1],[2,3]]", '[[1],["x"]]', "[1]"],
    "STRUCT<x:INT,y:STRING>": [
        '{"x":1,"y":"a"}',
        "{}",
        '{"y":"b","x":"q"}',
        "null",
        "1",
        "[1]",
        '{"X":1,"z":2}',
        '{"x":1,"x":2}',
        '{"x":{"q":1}}',
    ],
    "ARRAY<STRUCT<x:INT>>": ['[{"x":1},{"x":"q"}]', '{"x":1}', '[{"x":1},5]'],
    "MAP<STRING,INT>": ['{"x":1,"y":2}', "{}", '{"x":"q","y":2}', "1", '{"x":null}'],
    "STRING": ['{"x": 1 , "y":[1, 2]}', '"a\\u00e9\\n\\/"', '"\\ud83d\\ude00"', "1.50", "1E5", '"\\ud83d"'],
}.items():
    js(
        "inside " + column,
        "".join(f'{{"a":{value}}}\n' for value in values),
        schema=f"a {column}, _corrupt_record STRING",
    )
js("names in another case", '{"A":1,"a":2}\n{"a":3}\n{"A":4}\n', schema="a INT")
js("names in both cases", '{"A":1,"a":2}\n')
js("a name twice in an object", '{"a":1,"a":"x"}\n')
js("an array over lines", '[\n{"a":1,\n"b":2},\n{"a":3}]', multiLine="true")
js("an object over lines", '{"a":1,\n"b":2}', multiLine="true")
js("several objects in one piece", '{"a":1}\n{"a":2}\n', multiLine="true")
js("UTF-16 says so itself", {"a.json": {"hex": '{"a":"ä"}'.encode("utf-16").hex()}}, multiLine="true")
js("a mark", '\ufeff{"a":"ä"}\r\n{"a":"b"}\r\n')
js("an empty file", "")
js("only empty lines", "\n\n")
js("primitivesAsString", '{"a":"1"}\n{"a":2}\n{"b":true}\n', primitivesAsString="true")
js("prefersDecimal", '{"a":1.25}\n{"a":2}\n', prefersDecimal="true")
js("dropFieldIfAllNull", '{"a":null,"b":[],"c":{},"d":1}\n', dropFieldIfAllNull="true")
js("nulls", '{"a":null,"b":[],"c":{},"d":[null],"e":{"x":null}}\n')
js("inferTimestamp", '{"a":"2020-01-01T10:00:00Z","b":"2020-01-01","c":"x"}\n', inferTimestamp="true")
js("structs in arrays", '{"a":[{"x":1}]}\n{"a":[{"y":1.5}]}\n{"a":[]}\n')
js("mixed arrays", '{"a":[1,"x"]}\n{"a":[1,2.5]}\n')
js("names in order", '{"b":1,"a":1,"B2":1,"_x":1,"ä":1}\n')

case("lines", "text", "a\r\nb\n\n c \rd")
case("a line separator", "text", "a|b\n|c", lineSep="|")
case("whole files", "text", {"1.txt": "a\nb\n", "2.txt": "", "3.txt": "c"}, wholetext="true")
case("text in directories", "text", {"x=1/a": "a\n", "x=2/b": "b\n"})

FILES = {
    "a.csv": "1,x\n",
    "b.data": "2,y\n",
    "_c.csv": "3,z\n",
    ".d.csv": "4,z\n",
    "sub/e.csv": "5,z\n",
    "_SUCCESS": "",
}
csv("which files", FILES, schema="i INT, s STRING")
csv("all below", FILES, schema="i INT, s STRING", recursiveFileLookup="true")
csv("by a pattern of names", FILES, schema="i INT, s STRING", pathGlobFilter="*.csv")
csv("by a pattern", FILES, schema="i INT, s STRING", paths=["[ab].*"])
csv("by braces", FILES, schema="i INT, s STRING", paths=["{a.csv,sub}"])
csv("several paths", FILES, schema="i INT, s STRING", paths=["a.csv", "sub"])
csv("the same path twice", FILES, schema="i INT, s STRING", paths=["a.csv", "a.csv"])
csv("a missing path", FILES, paths=["nothing"])
csv("a missing pattern", FILES, paths=["nothing*"])
csv("a header in each file", {"1.csv": "a,b\n1,2\n", "2.csv": "a,b\n3,4\n"}, header="true", inferSchema="true")
csv("columns in another order", {"1.csv": "a,b\n1,2\n10,20\n", "2.csv": "b,a\n3,4\n"}, header="true")
for name, values in {
    "int": ["1", "2"],
    "bigint": ["1", "3000000000"],
    "decimal": ["12345678901234567890", "1"],
    "double": ["1", "1.5"],
    "date": ["2020-01-01", "2020-01-02"],
    "timestamp": ["2020-01-01 10%3A00%3A00", "2020-01-02"],
    "text": ["a", "1"],
    "null": ["1", "__HIVE_DEFAULT_PARTITION__"],
    "only null": ["__HIVE_DEFAULT_PARTITION__"],
    "escaped": ["a%2Fb", "c d%25"],
    "leading zeros": ["01", "02"],
    "short date": ["2020-1-1"],
    "bigint and double": ["3000000000", "1.5"],
    "boolean": ["true"],
}.items():
    csv("partitions: " + name, {f"p={value}/a.csv": "x\n" for value in values}, schema="v STRING")
csv("two partition columns", {"a=1/b=x/f": "v\n", "a=2/b=y/f": "w\n"}, schema="v STRING")
csv("different partition columns", {"a=1/f": "v\n", "b=2/f": "w\n"}, schema="v STRING")
csv("partitions and others", {"a=1/f": "v\n", "f": "w\n"}, schema="v STRING")
csv("a partition's type by schema", {"a=1/f": "v\n", "a=2/f": "w\n"}, schema="a STRING, v STRING")
csv("a partition column that is in the file", {"a=1/f": "v,a,w\n1,2,3\n"}, header="true")
js("a partition column that is in the object", {"a=1/f": '{"a":5,"b":6}\n'})
csv("one partition", {"a=1/f": "v\n", "a=2/f": "w\n"}, schema="v STRING", paths=["a=1"])
csv("a partition column is filtered", {"a=1/f": "v\n", "a=2/f": "w\n"}, schema="v STRING", select=["v"])

TEXTS = [
    "x",
    "",
    None,
    " x ",
    'say "hi"',
    "a,b",
    "a\\b",
    'a\\"b',
    "two\nlines",
    "ä",
    "#c",
    "a\tb",
    "a\rb",
    "'",
    '"',
    "\\",
    "null",
    "a;b",
    "\u0001",
]
LINES = [json.dumps({"i": at, "s": value, "t": value}) for at, value in enumerate(TEXTS)]
TWO = "s STRING, i INT, t STRING"
for format in ["csv", "json"]:
    write("texts as " + format, LINES, TWO, format)
write("a header", LINES, TWO, "csv", header="true")
write("a header without rows", [], TWO, "csv", header="true")
write("nothing as csv", [], TWO, "csv")
write("nothing as json", [], TWO, "json")
write("other marks", LINES, TWO, "csv", sep=";", quote="'", escape="'", nullValue="-", emptyValue="E")
write("quoteAll", LINES, TWO, "csv", quoteAll="true")
write("escapeQuotes=false", LINES, TWO, "csv", escapeQuotes="false")
write("spaces stay", LINES, TWO, "csv", ignoreLeadingWhiteSpace="false", ignoreTrailingWhiteSpace="false")
write("comments", LINES, TWO, "csv", comment="#")
write("a line separator", LINES[:3], TWO, "csv", lineSep="\r")
write("nulls in objects", LINES, TWO, "json", ignoreNullFields="false")
NUMBERS = [
    1.0,
    0.1,
    -1.5,
    1e7,
    1.25e-5,
    0.001,
    0.00012,
    123456.789,
    9999999.0,
    1e21,
    1e-7,
    0.0,
    -0.0,
    12345678.9,
    100.0,
    3.4e38,
    "NaN",
    "Infinity",
    "-Infinity",
]
NUMBERS = [json.dumps({"d": value, "f": value}) for value in NUMBERS]
for format in ["csv", "json"]:
    write("floats as " + format, NUMBERS, "d DOUBLE, f FLOAT", format)
MORE = [
    '{"b":true,"y":1,"l":9223372036854775807,"c":1.5,"t":"2020-01-01","ts":"2020-01-01 02:03:04.5678","n":"2020-01-01 02:03:04"}',
    '{"b":false,"y":-1,"l":-1,"c":-0.0000001,"t":"1600-02-29","ts":"1600-02-29 00:00:00","n":"1969-12-31 23:59:59.999999"}',
    '{"c":0}',
]
for format in ["csv", "json"]:
    write(
        "values as " + format,
        MORE,
        "b BOOLEAN, y BYTE, l LONG, c DECIMAL(20,7), t DATE, ts TIMESTAMP, n TIMESTAMP_NTZ",
        format,
    )
write("another zone", MORE, "ts TIMESTAMP, n TIMESTAMP_NTZ", "csv", timeZone="Europe/Vienna")
NESTED = ['{"a":[1,null],"s":{"x":1,"y":null},"m":{"k":1.5,"n":null},"b":"YWJj"}', '{"a":[],"s":{},"m":{}}', "{}"]
write("nested", NESTED, "a ARRAY<INT>, s STRUCT<x:INT,y:STRING>, m MAP<STRING,DOUBLE>, b BINARY", "json")
write("nested as csv", NESTED, "a ARRAY<INT>", "csv")
write("bytes as csv", NESTED, "b BINARY", "csv")
write("lines", LINES, "s STRING", "text")
write("lines of two columns", LINES, TWO, "text")
write("lines of numbers", LINES, "i INT", "text")
write("compressed", LINES, TWO, "csv", compression="gzip")
write("compressed lines", LINES, "s STRING", "text", compression="bzip2")
for codec in ["snappy", "gzip", "zstd", "none"]:
    write("parquet, " + codec, LINES, TWO, "parquet", compression=codec)
write("nothing as parquet", [], TWO, "parquet")
KEYS = [
    json.dumps({"p": value, "i": at, "s": "v"})
    for at, value in enumerate(["a", "b", "a", None, "", "a/b", "c d", "x=%1", "ä", "b"])
]
write("partitions", KEYS, "p STRING, s STRING, i INT", "csv", ["p"])
write("partitions without rows", [], "p STRING, s STRING, i INT", "csv", ["p"])
write("two partition columns", KEYS, "p STRING, s STRING, i INT", "csv", ["i", "P"])
write("partitions of parquet", KEYS, "p STRING, s STRING, i INT", "parquet", ["p"])
TYPED_KEYS = [
    json.dumps({"d": "2020-01-01", "t": "2020-01-01 10:00:00", "f": 1.5, "c": 2.5, "b": True, "v": 1}),
    '{"t":"2020-01-01 10:00:00.125","v":2}',
]
write(
    "typed partitions",
    TYPED_KEYS,
    "d DATE, t TIMESTAMP, f DOUBLE, c DECIMAL(5,2), b BOOLEAN, v INT",
    "csv",
    ["d", "t", "f", "c", "b"],
)
write("a missing partition column", KEYS, "p STRING, s STRING", "csv", ["q"])
write("only partition columns", KEYS, "p STRING", "csv", ["p"])
write("twice", LINES[:2], TWO, "csv", modes=["error", "error"])
write("ignored", LINES[:2], TWO, "csv", modes=["error", "ignore"])
write("appended", LINES[:2], TWO, "csv", modes=["append", "append"])
write("overwritten", LINES[:2], TWO, "csv", modes=["append", "append", "overwrite"])
write(
    "overwritten by partitions",
    KEYS[:3],
    "p STRING, s STRING",
    "csv",
    ["p"],
    modes=["append", "append", "overwrite"],
    partitionOverwriteMode="dynamic",
)
write("files of two rows", LINES[:5], "i INT", "csv", maxRecordsPerFile="2")

if __name__ == "__main__":
    main()
