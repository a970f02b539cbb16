"""drivers.py NAME URL: prints what a database takes and gives through its JDBC driver. expected/NAME.txt is Spark's."""

import os
import sys
from pathlib import Path

from pyspark.sql import SparkSession

_, name, url = sys.argv
spark = SparkSession.builder.config("spark.sql.session.timeZone", "Asia/Tokyo").getOrCreate()
login = {}
if name == "postgresql":
    password = Path(os.environ["DATABASE_PASSWORD_FILE"]).read_text().strip()
    login = {"user": os.environ["DATABASE_USER"], "password": password, "useDriver": "true"}


def read(**options):
    return spark.read.format("jdbc").options(url=url, **login, **options).load()


def write(frame, mode, table="kinds", **options):
    frame.write.format("jdbc").options(url=url, dbtable=table, **login, **options).mode(mode).save()


def show(title, frame):
    print(title, frame.schema.simpleString())
    as_text = frame.select([frame[column].cast("string") for column in frame.columns])
    print(*sorted(repr(tuple(row)) for row in as_text.collect()), sep="\n")


def fails(title, action):
    try:
        action()
    except Exception:  # noqa: BLE001
        print(title, "fails")


rows = spark.sql("""
    SELECT * FROM VALUES
        (1L, true, 2Y, 3S, 4, 0.1F, 1e-300, 12.345BD, 'Zoë 😀', 'it''s', X'4100', DATE '1500-03-01',
         TIMESTAMP '2024-02-03 04:05:06.789012', TIMESTAMP_NTZ '2024-03-10 02:30:00'),
        (2L, false, -128Y, -32768S, -2147483648, -3.4E38F, 1e300, -0.001BD, '', 'b', X'', DATE '9999-12-31',
         TIMESTAMP '1500-03-01 12:00:00', TIMESTAMP_NTZ '1969-12-31 23:59:59.5'),
        (3L, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)
    AS t (id, ok, tiny, small, n, f, d, price, name, code, raw, day, at, ntz)
""")
if name == "derby":
    # Spark gives Derby no NULL of the right type for these.
    rows = rows.fillna({"ok": False, "tiny": 0, "small": 0, "name": "", "code": ""})
write(rows, "overwrite", createTableColumnTypes="code VARCHAR(8)")
kinds = read(dbtable="kinds")
show("all", kinds)
show("without a zone", read(dbtable="kinds", preferTimestampNTZ="true").select("id", "ntz"))
show("custom", read(dbtable="kinds", customSchema="id DECIMAL(5, 1), n STRING").select("id", "n"))
show("query", read(query='SELECT "id" + 1 AS "next", CAST("code" AS CHAR(5)) AS "fixed" FROM kinds WHERE "id" < 3'))
for condition in (
    "n < 0 OR n IS NULL",
    "code = 'it\\'s'",
    "price >= 12.345",
    "day > DATE '2000-01-01'",
    "id IN (1, 3)",
):
    show(condition, kinds.where(condition).select("id"))
show("instant", kinds.where("at = TIMESTAMP '2024-02-03 04:05:06.789012'").select("id"))
show("none", kinds.where("id > 9").select("id"))
print("count", kinds.count(), kinds.limit(2).count())

numbers = spark.range(20_000).selectExpr("id", "date_add(DATE '2024-01-01', int(id % 100)) AS day")
write(numbers, "overwrite", "numbers")
write(numbers.select("day", "id").limit(1), "append", "numbers")
write(numbers, "ignore", "numbers")
fails("errorifexists", lambda: write(numbers, "errorifexists", "numbers"))
fails("another column", lambda: write(numbers.toDF("id", "other"), "append", "numbers"))
fails("a missing table", lambda: read(dbtable="missing").collect())
for column, lower, upper in (("id", 100, 9_000), ("day", "2024-01-10", "2024-03-01")):
    parts = read(dbtable="numbers", partitionColumn=column, lowerBound=lower, upperBound=upper, numPartitions=3)
    show(f"{parts.rdd.getNumPartitions()} parts", parts.selectExpr("count(*)", "sum(id)", "max(day)"))

write(numbers.where("id < 2"), "overwrite", "numbers", truncate="true")
show("truncated", read(dbtable="numbers"))
write(spark.range(0).toDF("other"), "overwrite", "numbers")
show("replaced", read(dbtable="numbers"))

if name == "postgresql":
    moods = "DROP TYPE IF EXISTS mood CASCADE; CREATE TYPE mood AS ENUM ('ok', 'sad')"
    read(query="SELECT 1 AS x", sessionInitStatement=moods).collect()
    show("enum", read(query="SELECT unnest(enum_range(NULL::mood)) AS mood").where("mood = 'ok'"))
    ends = (
        "SELECT t::date AS day, t::timestamp AS plain, t::timestamptz AS zoned FROM unnest('{infinity}'::text[]) AS t"
    )
    show("infinity", read(query=ends))
