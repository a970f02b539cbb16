"""Where Spark's parsers of times, CSV and XML have rules of their own."""

import tempfile
from pathlib import Path

import pandas as pd
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()


def show(expression, *texts):
    rows = spark.createDataFrame([(text,) for text in texts], "v string")
    print(expression, ascii([row[0] for row in rows.selectExpr(f"string({expression})").collect()]))


spark.conf.set("spark.sql.session.timeZone", "America/New_York")
show("try_cast(v AS TIMESTAMP)", "1890-11-17 05:54:19 EST", "1967-07-01 12:00:00 MST")
show("try_to_timestamp(v, 'yyyy-MM-dd HH:mm VV')", "2024-04-07 01:09 europe/vienna", "2024-04-07 01:09 no/where")
show("try_to_timestamp(v, 'yyyy-MM-dd HH:mm z')", "2024-07-07 01:09 PT", "2024-01-07 01:09 Central Time")
show("try_to_timestamp(v, 'yyyy-MM-dd HH:mm O')", *(f"2024-04-07 01:09 GMT{own}" for own in ("", "0", "+5:30", "-19")))
show("from_csv(v, 'a DATE', map('dateFormat', 'yyyy-MM HH:mmXXX'))", "2023-01 00:05+19:00")

names = [f"2024-07-02 10:00 {name}" for name in ("BST", "ACST", "SGT", "UTC", "AEDT", "EDT", "MSK")]
show("try_to_timestamp(v, 'yyyy-MM-dd HH:mm z')", *names)

spark.conf.set("spark.sql.legacy.timeParserPolicy", "LEGACY")
show("try_to_timestamp(v, 'yyyy-MM-dd HH:mm z')", *names)
show("from_csv(v, 'a DATE', map('dateFormat', 'MM/dd/YYYY'))", "07/15/2024")
skipped_and_repeated = ("2024-03-10 02:30", "2024-11-03 01:30", "1582-10-07 12:00", "1500-02-29 12:00")
show("bigint(try_to_timestamp(v, 'yyyy-MM-dd HH:mm'))", *skipped_and_repeated)
show("bigint(from_csv(v, 'a TIMESTAMP', map('timestampFormat', 'yyyy-MM-dd HH:mm')).a)", *skipped_and_repeated)
show(
    "try_to_timestamp(v, 'yyyy-MM-dd HH:mm z')",
    "2020-09-06 09:24 IST",
    "1850-01-01 00:00 +0500",
    "2020-01-01 0:0 -1400",
)
show("try_to_timestamp(v, 'MMMM d, yyyy')", " March 9, 2023", "March  9, 2023")
show("from_csv(v, 'a TIMESTAMP', map('timestampFormat', 'M/d/yy'))", "6/23/0", "13/1/20")
spark.conf.unset("spark.sql.legacy.timeParserPolicy")

long_separator = "from_csv(v, 'a STRING, b STRING', map('sep', '||', 'nullValue', 'NA'))"
for text in ('a||5"', '"a"||', '"a" x||b'):
    show(long_separator, text)
show("from_csv(v, 'a INT, _corrupt_record STRING')", "x\r\n")

record = "from_xml(v, 'a INT, b INT, c STRUCT<x: INT>, d INT')"
show(record, "<r><a>1</a><b>x\x01</b></r>", "<r><c><x>1</x></><d>2</d></r>", "<r><a>1</a><b><😀</b></r>")

with tempfile.TemporaryDirectory() as directory:
    for kind, content in [("csv", b'1,a\r\n2,b\nc\r\nx,"d\r\n'), ("json", b'\xef\xbb\xbf{"n": "x"}')]:
        Path(directory, kind).write_bytes(content)
        rows = spark.read.load(f"{directory}/{kind}", kind, "n INT, s STRING, _corrupt_record STRING", multiLine=True)
        print(kind, ascii([tuple(row) for row in rows.collect()]))

    for content in (b'{"n": 1,\n"s": "caf\xe9"}', '{"n": 1,\n"s": "café"}'.encode("utf-16"), b"1"):
        Path(directory, "json").write_bytes(content)
        for schema in ("n INT, s STRING", "n INT", None):
            rows = spark.read.json(f"{directory}/json", schema, multiLine=True)
            if rows.columns != ["_corrupt_record"]:
                print(schema, ascii([tuple(row) for row in rows.collect()]))

    Path(directory, "json").write_text('{"a": 1.5}\n{"b": NaN}')
    print(spark.read.json(f"{directory}/json", prefersDecimal=True).schema.simpleString())

print(spark.createDataFrame(pd.DataFrame({"a": [[None, 1.5], 7e30, True]}), "a STRING").collect())
