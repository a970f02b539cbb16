"""How often a file is read that several paths name."""

import sys
import tempfile
from pathlib import Path

from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
home = Path(tempfile.mkdtemp(dir=sys.argv[1]))
for name in ("plain/a.csv", "plain/b.csv", "parted/p=1/a.csv"):
    (home / name).parent.mkdir(parents=True, exist_ok=True)
    (home / name).write_text(name)

for names in (["plain"] * 2, ["plain/a.csv"] * 2, ["plain", "plain/a.csv"], ["parted"] * 2, ["pl*", "plain"]):
    for recursive in (False, True):
        rows = spark.read.csv([str(home / name) for name in names], "name string", recursiveFileLookup=recursive)
        print(names, recursive, sorted(row.name for row in rows.collect()))


for pattern in ("{p*n,pl*}", "{plain,gone}", "plain/{a*,*.csv}", "{plain/,plain/}", "{plain,x}/{a.csv,b.csv}"):
    print(pattern, spark.read.csv(f"{home}/{pattern}", "name string").count())
print(spark.read.csv(f"{home}/plain", "name string", pathGlobFilter="*.{json,csv}").count())
print(spark.read.csv([f"{home}/parted", f"{home}/parted/p=1"]).columns)
try:
    spark.read.csv([f"{home}/plain", f"{home}/parted"]).count()
except Exception as error:  # noqa: BLE001
    print("CONFLICTING_DIRECTORY_STRUCTURES" in str(error))


(home / "parted/_spark_metadata").mkdir()
(home / "parted/_spark_metadata/0").write_text("v1")
print(spark.read.text(f"{home}/parted/*").count(), spark.read.text(f"{home}/{{plain/a.csv,gone/a.csv}}").count())


(home / "parted/_temporary/0").mkdir(parents=True)
(home / "parted/_temporary/0/a.csv").write_text("staged")
print(spark.read.option("basePath", f"{home}/parted").text(f"{home}/parted/*").count())


(home / "parted/p=1/_temporary").mkdir()
(home / "parted/p=1/_temporary/a.csv").write_text("staged")
print(spark.read.option("basePath", f"{home}/parted").text(f"{home}/parted/p=1/*").count())


(home / "parted/_temporary/1/p=2").mkdir(parents=True)
(home / "parted/_temporary/1/p=2/a.csv").write_text("salvaged")
print(spark.read.option("basePath", f"{home}/parted").text(f"{home}/parted/_temporary/1").collect())

(home / "parted/top.csv").write_text("committed")
try:
    spark.read.text([f"{home}/parted/top.csv", f"{home}/parted/_temporary/1"]).count()
except Exception as error:  # noqa: BLE001
    print("CONFLICTING_DIRECTORY_STRUCTURES" in str(error))

for name in ("p=1/a.csv", "_temporary/1/p=2/a.csv"):
    (home / "own" / name).parent.mkdir(parents=True)
    (home / "own" / name).write_text(name)
try:
    print(spark.read.text([f"{home}/own", f"{home}/own/_temporary/1"]).count())
except Exception as error:  # noqa: BLE001
    print("CONFLICTING_DIRECTORY_STRUCTURES" in str(error))
