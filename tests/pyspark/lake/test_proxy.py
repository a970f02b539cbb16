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


def test_nothing_is_written_without_its_encryption():
    with pytest.raises(PySparkException, match=r"fs\.s3a\.encryption\.algorithm can be"):
        spark.range(2).write.parquet("s3a://vault/t")


@pytest.mark.parametrize("kind", ["csv", "parquet"])
def test_small_files_are_fetched_ahead_and_once(kind, monkeypatch):
    path = f"s3a://tables/small/{kind}"
    spark.range(0, 40, 1, 1).write.save(path, kind, maxRecordsPerFile=1)
    rows = spark.read.load(path, kind, "id long")

    fetched = []
    late_file_asked = threading.Event()
    forward = HttpHandler.forward

    def hold_one_back(handler, body):
        """The driver reads footers by ranges."""
        if "/part-" in handler.path and "Range" not in handler.headers:
            fetched.append(handler.path)
            if "-c015" in handler.path:
                late_file_asked.set()
            if "-c010" in handler.path and not late_file_asked.wait(30):
                fetched.clear()
        return forward(handler, body)

    monkeypatch.setattr(HttpHandler, "forward", hold_one_back)
    assert sorted(rows.collect()) == [(n,) for n in range(40)]
    assert len(set(fetched)) == len(fetched) >= 35
