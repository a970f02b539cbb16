"""One HDFS and one metastore for all cases. README.md has the variables."""

import os
import uuid
from functools import partial

import pytest
import servers
from pyspark.sql import SparkSession
from real_spark import real_spark, rows

LAKE_SETTINGS = {
    "spark.sql.extensions": "io.delta.sql.DeltaSparkSessionExtension",
    "spark.sql.catalog.spark_catalog": "org.apache.spark.sql.delta.catalog.DeltaCatalog",
    "spark.databricks.delta.snapshotPartitions": "1",
}


@pytest.fixture(scope="session")
def hdfs(tmp_path_factory):
    with servers.hdfs(tmp_path_factory.mktemp("hdfs"), datanodes=3) as cluster:
        yield cluster


@pytest.fixture(scope="session")
def session(hdfs):
    """Makes a session with the given settings. The first NameNode of the name service is dead."""
    of_application = {
        "spark.hadoop.dfs.blocksize": "1m",
        "spark.hadoop.dfs.ha.namenodes.Team": "nnA, nnB",
        "spark.hadoop.dfs.namenode.rpc-address.Team.nnB": hdfs.url.removeprefix("hdfs://"),
    }

    def new(settings):
        spark = first.newSession()
        for key, value in settings.items():
            spark.conf.set(key, value)
        return spark

    with servers.reserved_port() as dead:
        of_application["spark.hadoop.dfs.namenode.rpc-address.Team.nnA"] = f"127.0.0.1:{dead}"
        first = SparkSession.builder.config(map=of_application).getOrCreate()
        first.range(1).count()
        yield new


@pytest.fixture
def path(hdfs):
    return f"{hdfs.url}/data/{uuid.uuid4().hex}"


@pytest.fixture(scope="session")
def hive_settings(hdfs, tmp_path_factory):
    own = {"fs.defaultFS": hdfs.url, "hive.metastore.warehouse.dir": "/warehouse"}
    version = os.environ.get("METASTORE_VERSION", "2.3")
    with servers.metastore(tmp_path_factory.mktemp("hive"), version, own) as server:
        yield {
            "spark.hadoop.fs.defaultFS": hdfs.url,
            "spark.hadoop.hive.metastore.uris": server.uri,
            "spark.hadoop.hive.exec.dynamic.partition.mode": "nonstrict",
            "spark.sql.catalog.ice": "org.apache.iceberg.spark.SparkCatalog",
            "spark.sql.catalog.ice.cache-enabled": "false",
        }


@pytest.fixture
def spark(session, hive_settings):
    return session(hive_settings)


@pytest.fixture
def ours(spark):
    return partial(rows, spark)


@pytest.fixture(scope="session")
def theirs(hive_settings, tmp_path_factory):
    jars = os.environ.get("LAKE_JARS")
    of_lakes = {**LAKE_SETTINGS, "spark.driver.extraClassPath": jars} if jars else {}
    with real_spark(tmp_path_factory.mktemp("spark"), {**hive_settings, **of_lakes}) as sql:
        yield sql


@pytest.fixture
def t():
    return f"t{uuid.uuid4().hex}"
