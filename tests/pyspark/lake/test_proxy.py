"""A commit to S3 is whole or absent, whichever request fails. Hadoop's settings of the bucket lead to the proxy."""

import os
import threading

import pytest
from faulty_proxy import HTTP_FAULTS, HttpHandler, Proxy
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

MINIO = f"http://127.0.0.1:{os.environ['MINIO_PORT']}"
proxy = Proxy(HttpHandler, int(os.environ["MINIO_PORT"]))
SETTINGS = {
    "spark.hadoop.fs.s3a.endpoint": MINIO,
    "spark.hadoop.fs.s3a.access.key": "wrong",
    "spark.hadoop.fs.s3a.secret.key": "wrong",
    "spark.hadoop.fs.s3a.bucket.tables.endpoint": f"http://{proxy.address}",
    "spark.hadoop.fs.s3a.bucket.tables.access.key": "minio-test-key",
    "fs.s3a.bucket.tables.secret.key": "minio-test-key",
    "fs.s3a.bucket.vault.encryption.algorithm": "CSE-KMS",
}
spark = SparkSession.builder.config(map=SETTINGS).getOrCreate()


@pytest.mark.parametrize("kind", ["delta", "iceberg", "paimon"])
@pytest.mark.parametrize("fault", HTTP_FAULTS)
def test_append(fault, kind):
    path = f"s3a://tables/{kind}/{fault.replace(' ', '_')}"
    writer = spark.range(2).write.format(kind).mode("append")
    writer.save(path)

    proxy.sweep(fault, lambda: writer.save(path), lambda: len(spark.read.load(path, kind).collect()))


def test_a_table_of_sparks_is_taken_over_but_not_shared(tmp_path):
    spark.range(1).write.save(str(tmp_path / "t"), "delta")
    commit = (tmp_path / "t/_delta_log/00000000000000000000.json").read_text().splitlines()
    lines = [line.replace("Firesteel/", "Apache-Spark/") for line in commit if not line.startswith('{"add"')]
    path = "s3a://tables/of_spark"

    def commit_as_spark(version):
        files = spark._jvm.org.apache.hadoop.fs
        file = files.Path(f"{path}/_delta_log/{version:020}.json")
        stream = file.getFileSystem(spark._jsc.hadoopConfiguration()).create(file)
        stream.write(bytearray("\n".join(lines if version == 0 else lines[:1]).encode()))
        stream.close()

    def append():
        spark.range(1).write.save(path, "delta", "append")

    def accept(commits):
        spark.sql(f"ALTER TABLE delta.`{path}` SET TBLPROPERTIES ('firesteel.sparkCommitsUpTo' = '{commits}')")

    commit_as_spark(0)
    commit_as_spark(1)
    append()

    for version in [3, 6]:
        commit_as_spark(version)
        with pytest.raises(PySparkException, match=f"TWO_WRITERS.*UpTo' = '{version}'"):
            append()
        with pytest.raises(PySparkException, match="TWO_WRITERS"):
            spark.sql(f"ALTER TABLE delta.`{path}` SET TBLPROPERTIES (team = 'sales')")
        accept(version)
        append()

    accept("any")
    commit_as_spark(10)
    append()
    assert spark.read.load(path, "delta").count() == 4


def test_nothing_is_written_without_its_encryption():
    with pytest.raises(PySparkException, match=r"fs\.s3a\.encryption\.algorithm can be"):
        spark.range(2).write.parquet("s3a://vault/t")


@pytest.mark.parametrize("kind", ["csv", "parquet"])
def test_small_files_are_fetched_ahead_and_once(kind, monkeypatch):
    path = f"s3a://tables/small/{kind}"
    spark.range(0, 80, 1, 1).write.save(path, kind, maxRecordsPerFile=1)
    rows = spark.read.load(path, kind, "id long")

    fetched = []
    late_file_asked = threading.Event()
    forward = HttpHandler.forward

    def hold_one_back(handler, body):
        if "/part-" in handler.path:
            fetched.append(handler.path)
            if "-c016" in handler.path:
                late_file_asked.set()
            # Neither file is among those whose footers the driver samples.
            if "-c012" in handler.path and not late_file_asked.wait(30):
                fetched.clear()
        return forward(handler, body)

    monkeypatch.setattr(HttpHandler, "forward", hold_one_back)
    assert sorted(rows.collect()) == [(n,) for n in range(80)]
    assert len(set(fetched)) == len(fetched) >= 75


@pytest.mark.parametrize("kind", ["csv", "parquet", "avro", "orc"])
def test_a_large_file_arrives_whole_and_about_once(kind, monkeypatch):
    path = f"s3a://tables/large/{kind}"
    rows = spark.range(0, 12_000, 1, 1).selectExpr("id", "repeat(md5(string(id)), 32) AS text", "-id AS last")
    rows.write.option("parquet.block.size", 3 << 20).save(path, kind, compression="uncompressed")
    stored = spark.read.load(path, kind, rows.schema)

    ranges = []
    forward = HttpHandler.forward

    def note(handler, body):
        if "Range" in handler.headers:
            ranges.append([int(end) for end in handler.headers["Range"].removeprefix("bytes=").split("-")])
        return forward(handler, body)

    monkeypatch.setattr(HttpHandler, "forward", note)
    digest = "sum(hash(id, text, last))"
    assert stored.selectExpr(digest).first() == rows.selectExpr(digest).first()
    assert sum(last - first for first, last in ranges) < 1.3 * max(last for _, last in ranges)


def test_a_file_beyond_the_drivers_sample_is_checked_too():
    path = "s3a://tables/mixed"
    spark.range(0, 70, 1, 1).write.save(f"{path}/p=1", maxRecordsPerFile=1)
    assert spark.read.load(path).selectExpr("count(*)", "min(id)", "max(id)").first() == (70, 0, 69)

    spark.sql("SELECT 1.5D AS id").write.save(f"{path}/p=2")
    with pytest.raises(PySparkException, match="PARQUET_COLUMN_DATA_TYPE_MISMATCH"):
        spark.read.load(path).collect()


def test_a_failed_upload_of_an_earlier_file_fails_the_write(monkeypatch):
    forward = HttpHandler.forward

    def spoil_one(handler, body):
        if "-c002" in handler.path:
            del handler.headers["Authorization"]
        return forward(handler, body)

    monkeypatch.setattr(HttpHandler, "forward", spoil_one)
    with pytest.raises(PySparkException, match="403"):
        spark.range(0, 5, 1, 1).write.save("s3a://tables/spoilt", maxRecordsPerFile=1)
    with pytest.raises(PySparkException, match="PATH_NOT_FOUND"):
        spark.read.load("s3a://tables/spoilt").collect()


def test_a_filter_on_a_column_that_older_files_lack_or_have_elsewhere():
    path = "s3a://tables/evolved"
    spark.range(0, 200_000, 1, 1).selectExpr("xxhash64(id) AS filler", "id").write.save(path)
    rows = spark.read.schema("filler long, gap int, id long, added string").load(path)
    assert rows.where("added = 'a' OR id = 5").count() == rows.where("id = 5").count() == 1
