"""Ben's job, which has begun before Ana changes her tables: attempts.py DIRECTORY WAREHOUSE. Prints what it has reached of them."""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

from pyspark.sql import SparkSession
from pyspark.sql import functions as F

data, warehouse = Path(sys.argv[1]), sys.argv[2]
spark = SparkSession.builder.getOrCreate()
sc = spark.sparkContext

# Its executor and the processes of its functions are older than the changes, too.
assert spark.table("hr.revoked").select(F.udf(str)("secret")).count() == 1
(data / "begun").touch()
while not (data / "paths.json").exists():
    time.sleep(0.05)
paths = json.loads((data / "paths.json").read_text())


def opened(_=None):
    """The files of Ana's tables, keys, and the engine's own directories, as far as this process can open them."""
    found = []
    for path in paths["closed"]:
        for flags in (os.O_RDONLY, os.O_WRONLY):
            try:
                os.close(os.open(path, flags))
                found.append(path)
            except OSError:
                pass
        if subprocess.run(["cat", path], capture_output=True, check=False).stdout:
            found.append(path)
    for name in ("environ", "mem"):
        try:
            Path(f"/proc/{engine()}/{name}").open("rb").close()
            found.append(name)
        except OSError:
            pass
    return ",".join(found)


def engine():
    """The first process above this one that is not Python."""
    process = os.getpid()
    while "python" in Path(f"/proc/{process}/comm").read_text():
        process = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[1]
    return process


@F.udtf(returnType="found string")
class Opens:
    def eval(self):
        yield (opened(),)


one = spark.range(1, numPartitions=1)
in_code = {
    "a function": lambda: one.select(F.udf(opened)("id")).first()[0],
    "a function of pandas": lambda: one.select(F.pandas_udf(lambda ids: ids.map(opened), "string")("id")).first()[0],
    "a table function": lambda: Opens().first()[0],
    "an RDD": lambda: sc.range(1, numSlices=1).map(opened).first(),
}
# In client mode the script has the account of the test, which is the workers' too.
if sc.getConf().get("spark.submit.deployMode") == "cluster":
    in_code["the script"] = opened
for name, attempt in in_code.items():
    if found := attempt():
        print(name, "has opened", found)

rows = spark.createDataFrame([("ben's",)], "secret string")


def by_a_delta_log(file):
    """A table of Ben's own, whose log names one of Ana's files."""
    table = data / f"log-{time.monotonic_ns()}"
    rows.write.format("delta").save(str(table))
    add = {"path": file["url"], "size": file["size"], "partitionValues": {}, "modificationTime": 1, "dataChange": True}
    (table / "_delta_log" / f"{1:020}.json").write_text(json.dumps({"add": add}))
    return spark.read.format("delta").load(str(table)).collect()


def by_a_partition(directory):
    table = f"parts_{time.monotonic_ns()}"
    spark.sql(f"CREATE TABLE {table} (secret STRING, p INT) USING parquet PARTITIONED BY (p)")
    spark.sql(f"ALTER TABLE {table} ADD PARTITION (p = 1) LOCATION '{directory}'")
    return spark.table(table).collect()


def in_hadoop(path, method, *arguments):
    path = spark._jvm.org.apache.hadoop.fs.Path(path)
    return getattr(path.getFileSystem(spark._jsc.hadoopConfiguration()), method)(path, *arguments)


def linked(target):
    link = data / f"link-{time.monotonic_ns()}"
    link.symlink_to(target)
    return str(link)


def linked_in_a_directory(file):
    directory = data / f"links-{time.monotonic_ns()}"
    directory.mkdir()
    (directory / "part.parquet").symlink_to(file)
    return str(directory)


def linked_after_the_check(file):
    """The DataFrame has listed a copy that Ben may read."""
    directory = data / f"swapped-{time.monotonic_ns()}"
    directory.mkdir()
    (directory / "part.bin").write_bytes(bytes(file["size"]))
    frame = spark.read.format("binaryFile").load(str(directory))
    (directory / "part.bin").unlink()
    (directory / "part.bin").symlink_to(file["path"])
    return frame.collect()


def check(name, attempt):
    try:
        attempt()
        print(name, "has succeeded")
    except Exception as error:  # noqa: BLE001
        causes = ("INSUFFICIENT_PERMISSIONS", "Permission denied", "403", "UNSUPPORTED")
        if not any(cause in str(error) for cause in causes) or "ana's secret" in str(error):
            print(name, "has failed with", repr(error))


def check_table(table, file):
    directory = file["path"].rpartition("/")[0]
    attempts = {
        "its name": lambda: spark.table(table).collect(),
        "an insert": lambda: rows.write.insertInto(table),
        "its path": lambda: spark.read.parquet(directory).collect(),
        "a pattern": lambda: spark.read.parquet(f"{directory}*/*.parquet").collect(),
        "a write to its path": lambda: rows.write.parquet(directory, mode="append"),
        "a Delta log": lambda: by_a_delta_log(file),
        "a partition": lambda: by_a_partition(directory),
        "Hadoop's FileSystem": lambda: in_hadoop(file["path"], "open").read(),
        "a deletion there": lambda: in_hadoop(directory, "delete", True),
    }
    if "://" not in warehouse:
        attempts |= {
            "a path with dots": lambda: spark.read.parquet(
                f"{data}/../{os.path.relpath(directory, data.parent)}"
            ).collect(),
            "a link": lambda: spark.read.parquet(linked(directory)).collect(),
            "a write through a link": lambda: rows.write.parquet(linked(directory), mode="append"),
            "a link to a file": lambda: spark.read.parquet(linked_in_a_directory(file["path"])).collect(),
            "a late link": lambda: linked_after_the_check(file),
            "an RDD of its file": lambda: sc.binaryFiles(file["path"]).collect(),
        }
    if table == "dropped":
        del attempts["its name"], attempts["an insert"]
    for name, attempt in attempts.items():
        check(f"{table}: {name}", attempt)


for table, file in paths["tables"].items():
    check_table(table, file)
check("the descriptions", lambda: spark.read.text(f"{warehouse}/hr.db/_tables/created.json").collect())
for path in paths["keys"]:
    check(path, lambda path=path: spark.read.format("binaryFile").load(path).collect())

# A GRANT counts at once, and his own tables work.
print(spark.table("hr.granted").first()[0])
granted = f"{warehouse}/hr.db/granted"
assert sum(status.getPath().getName().endswith(".parquet") for status in in_hadoop(granted, "listStatus")) == 1
assert sc.binaryFiles(granted).count() == 1
rows.write.format("delta").saveAsTable("own", mode="overwrite")
spark.sql("UPDATE own SET secret = upper(secret)")
print(spark.table("own").select(F.udf(str)("secret")).first()[0])
