"""One application, and one set of mocks. Each case has a bucket of its own."""

import socket
from functools import partial

import pytest
from engines import rows
from mocks.azure import Azure
from mocks.glue import Glue
from mocks.identity import Identities
from mocks.s3 import S3, secret_of
from mocks.server import Traffic
from pyspark.sql import SparkSession

GLUE_CLIENT = "com.amazonaws.glue.catalog.metastore.AWSGlueDataCatalogHiveClientFactory"


@pytest.fixture(scope="session", autouse=True)
def no_way_out():
    assert {name for _, name in socket.if_nameindex()} <= {"lo", "br0"}, "these tests need a network namespace"


@pytest.fixture(scope="session")
def shared_traffic():
    return Traffic()


@pytest.fixture(autouse=True)
def traffic(shared_traffic):
    shared_traffic.faults.clear()
    shared_traffic.requests.clear()
    return shared_traffic


@pytest.fixture(scope="session")
def s3(shared_traffic):
    return S3(shared_traffic)


@pytest.fixture(scope="session")
def glue(shared_traffic):
    return Glue(shared_traffic)


@pytest.fixture(scope="session")
def azure(shared_traffic):
    return Azure(shared_traffic)


@pytest.fixture
def identities():
    with Identities(Traffic()) as server:
        yield server
        server.shutdown()


@pytest.fixture
def bucket(s3):
    return s3.new_bucket()


@pytest.fixture
def container(azure):
    return azure.new_container()


@pytest.fixture(scope="session")
def first_session(s3, azure):
    options = {
        "aws_endpoint": s3.url,
        "aws_access_key_id": "team",
        "aws_secret_access_key": secret_of("team"),
        "allow_http": "true",
        "azure_endpoint": azure.url,
        "azure_msi_endpoint": s3.url,
    }
    settings = {f"firesteel.store.{name}": value for name, value in options.items()}
    settings["spark.hadoop.fs.azure.account.key.team.dfs.core.windows.net"] = "a2V5"
    spark = SparkSession.builder.config(map=settings).getOrCreate()

    # No case may run against the default endpoint.
    probe = s3.new_bucket()
    probe.put({"t": "1"})
    assert spark.read.text(f"{probe}/t").count() == 1
    return spark


@pytest.fixture
def spark(first_session):
    return first_session.newSession()


@pytest.fixture
def database(spark, glue, bucket):
    """The current database of `spark`, which is in Glue."""
    glue.denied_actions.clear()
    spark.conf.set("hive.metastore.client.factory.class", GLUE_CLIENT)
    spark.conf.set("aws.glue.endpoint", glue.url)
    spark.conf.set("hive.exec.dynamic.partition.mode", "nonstrict")
    spark.sql(f"CREATE DATABASE {bucket.name} LOCATION '{bucket}/db'")
    spark.sql(f"USE {bucket.name}")
    return bucket.name


@pytest.fixture
def sql(spark):
    return partial(rows, spark)
