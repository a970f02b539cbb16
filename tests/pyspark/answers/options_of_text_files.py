"""Options and settings of CSV, JSON and text files."""

import glob
import gzip
import itertools
import os
import sys
from pathlib import Path

from pyspark.sql import DataFrame, SparkSession

spark = SparkSession.builder.getOrCreate()
numbers = itertools.count()


def new_path() -> str:
    return f"{sys.argv[1]}/{next(numbers)}"


def directory(files: dict[str, bytes]) -> str:
    root = new_path()
    for name, content in files.items():
        Path(root, name).parent.mkdir(parents=True, exist_ok=True)
        Path(root, name).write_bytes(content)
    return root


def show(title: str, frame: DataFrame) -> None:
    rows = frame.selectExpr([f"cast(`{name}` as string)" for name in frame.columns]).collect()
    print(title, frame.schema.simpleString(), sorted(str(tuple(row)) for row in rows))


def read(kind: str, text: str, schema: str | None = None, **options: object) -> None:
    reader = spark.read.format(kind).options(**options)
    show(f"{kind} {options}", (reader.schema(schema) if schema else reader).load(directory({"a": text.encode()})))


def write(kind: str, columns: str, **options: object) -> None:
    path = new_path()
    spark.sql(f"SELECT {columns}").write.format(kind).options(**options).save(path)
    print(kind, options, [(name.split(".")[-1], Path(name).read_bytes()) for name in glob.glob(f"{path}/part-*")])


TIMES = "d date, t timestamp, n timestamp_ntz"
PATTERNS = {"dateFormat": "dd/MM/yyyy", "timestampFormat": "d.M.yy HH:mm[XXX]", "timestampNTZFormat": "yyyyMMddHH"}
RECORDS = "31/12/2024,5.1.24 10:00+02:00,2024010510\n2024-12-31,2024-01-05,2024-01-05\n30/02/2024,5.1.24 10:00,x\n"
VALUES = "DATE'2024-12-31' d, TIMESTAMP'2024-01-05 10:00:00' t, TIMESTAMP_NTZ'2024-01-05 11:00:00' n"
read("csv", RECORDS, TIMES, **PATTERNS, timeZone="Asia/Tokyo")
read("csv", RECORDS, TIMES, **PATTERNS, enableDateTimeParsingFallback=True)
read("json", '{"d":"31/12/2024","t":"5.1.24 10:00","n":"2024010510"}\n{"d":"2024-12-31"}', TIMES, **PATTERNS)
read("csv", "31/12/2024,5.1.24 10:00,2024-12-31,1/1/2024\n", inferSchema=True, **PATTERNS)
read("csv", "31/12/2024\n2024-01-05 10:00:00\n", inferSchema=True, dateFormat="dd/MM/yyyy")
read("json", '{"t":"5.1.24 10:00","u":"2024-01-05 10:00:00"}', inferTimestamp=True, **PATTERNS)
read("csv", "1\n", "a int", dateFormat="YYYY-MM-DD")
read("csv", '1,true\n"",\n', inferSchema=True, emptyValue="-")
write("csv", VALUES, **PATTERNS, timeZone="Asia/Tokyo")
write("json", f"{VALUES}, array(DATE'2024-03-01') a", **PATTERNS)

DECIMALS = "19,99\n1.250,50\n1\u00a0250,5\n1\u2019250.5\n-3\n+3\n1,2,3\n"
for locale in ["de-DE", "de-CH", "pl", "es-MX", "en-US"]:
    read("csv", DECIMALS, "x decimal(10,2)", sep=";", locale=locale)
read("json", '{"x":"19,99","y":1.5}', prefersDecimal=True, locale="de-DE")

for encoding in ["ISO-8859-1", "US-ASCII", "UTF-16", "UTF-16LE", "UTF-32"]:
    write("csv", "'ü€' `ä`", encoding=encoding, header=True)
write("json", "'ü€' a", encoding="ISO-8859-1")
write("json", "'ü😀' `ä`", writeNonAsciiCharacterAsCodePoint=True)
write("csv", "1 a, 2 b", extension="tsv", sep="\t")
wide = directory({"a": "ü,€\n".encode("utf-32-be")})
show("UTF-32", spark.read.csv(wide, encoding="UTF-32", multiLine=True))

QUOTES = '"a "b" c, d",1\n"x"y,z" ,2\n"p" "q",3\n"",4\n'
read("csv", QUOTES, "a string, b string", unescapedQuoteHandling="STOP_AT_CLOSING_QUOTE")
write("json", "map(1, 2) m, array(struct(1 a), NULL) l, array() e, struct(NULL n) s", pretty=True)
write("json", "map('b', 1, 'a', 2) m, map(DATE'2024-01-05', 1) d, array(parse_json('{\"x\":1}')) v", sortKeys=True)
DOCUMENTS = '{"v":{"a":[1.5,"x"]}}\n{"v":"t"}\n{"v":null}\n{}\n[1]\n{bad\n'
read("json", '{"a":"INF"}\n{"a":"+INF"}\n{"a":"-INF"}\n{"a":NaN}', "a double")
read("json", DOCUMENTS, "v variant")
read("json", DOCUMENTS, singleVariantColumn="all")
read("json", DOCUMENTS, "all variant, _corrupt_record string", singleVariantColumn="all")
SPANS = "INTERVAL 14 MONTHS y, INTERVAL '1 2:3' DAY TO MINUTE d"
write("csv", SPANS)
write("json", f"array(struct({SPANS})) s")
read("csv", "INTERVAL '14' MONTH,1 02:03\nx,INTERVAL '1' DAY\n", "y interval month, d interval day to minute")
read("json", '{"s":["INTERVAL \'2\' HOUR"]}\n{"s":[2]}', "s array<interval hour>")
for codec in ["snappy", "lz4", "deflate", "org.apache.hadoop.io.compress.GzipCodec"]:
    spark.range(40000).coalesce(1).write.csv(packed := new_path(), compression=codec)
    endings = [name.split(".")[-1] for name in glob.glob(f"{packed}/part-*")]
    print(endings, spark.read.csv(packed, schema="a int").selectExpr("sum(a)").first()[0])

ragged = directory({"a": b"1,2\n3\n"})
for pruning in [True, False]:
    reader = spark.read.schema("a int, b int").options(mode="DROPMALFORMED", columnPruning=pruning)
    show(f"pruning {pruning}", reader.csv(ragged).select("a"))

damaged = directory({"a.csv.gz": gzip.compress(b"1\n2\n"), "b.csv.gz": gzip.compress(b"3\n" * 999)[:12]})
show("damaged", spark.read.options(ignoreCorruptFiles=True, inferSchema=True).csv(damaged))

aged = directory({"old": b"1\n", "new": b"2\n"})
os.utime(f"{aged}/old", (1_600_000_000, 1_600_000_000))
show("before", spark.read.option("modifiedBefore", "2021-01-01T00:00:00").text(aged))
show("after", spark.read.option("modifiedAfter", "2021-01-01T00:00:00").text(aged))
vanishing = spark.read.option("ignoreMissingFiles", True).text(aged)
print(vanishing.count())
os.remove(f"{aged}/old")
show("missing", vanishing)

spark.conf.set("spark.sql.session.timeZone", "America/New_York")
by_time = new_path()
spark.sql("SELECT 1 a, TIMESTAMP'2024-01-05 10:00:00' t").write.partitionBy("t").json(by_time)
print([os.path.basename(name) for name in glob.glob(f"{by_time}/t=*")])
show("partitions", spark.read.json(by_time))

spark.conf.set("spark.sql.timestampType", "TIMESTAMP_NTZ")
print(spark.read.json(by_time).dtypes)
local = directory({"a": b"2024-01-05 10:00:00,2024-01-05 10:00:00Z,2024-01-05\n,,2024-01-05 10:00:00\n"})
print(spark.read.csv(local, inferSchema=True).dtypes)
spark.conf.unset("spark.sql.timestampType")

spark.conf.set("spark.sql.sources.partitionColumnTypeInference.enabled", False)
show("postcodes", spark.read.csv(directory({"zip=01067/a": b"1\n"})))
spark.conf.set("spark.sql.jsonGenerator.ignoreNullFields", False)
write("json", "1 a, int(NULL) b")
write("json", "1 a, int(NULL) b", ignoreNullFields=True)
spark.conf.set("spark.sql.legacy.nullValueWrittenAsQuotedEmptyStringCsv", True)
write("csv", "1 a, int(NULL) b")
spark.conf.set("spark.sql.legacy.json.allowEmptyString.enabled", True)
read("json", '{"a":""}\n{"b":""}', "a int, b double", mode="DROPMALFORMED")
spark.conf.set("spark.sql.legacy.timeParserPolicy", "LEGACY")
read("csv", "2024-01-05,2024-01-05 10:00:00,2024-01-05T10:00:00.000+01:00\n", inferSchema=True)
read("csv", "1/5/2024,2024-01-05 10:00:00\n", "d date, t timestamp", dateFormat="MM/dd/yyyy")
