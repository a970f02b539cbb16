"""What programs for a classic session rely on. These files also pass on Spark: see ../README.md."""

import os

import pytest
from pyspark.sql import SparkSession


def pytest_addoption(parser):
    parser.addoption("--store-url", default="", help="a bucket for the tests of Hadoop's FileSystem")


@pytest.fixture(scope="session")
def spark(tmp_path_factory):
    builder = SparkSession.builder.master("local[2]").config("spark.sql.shuffle.partitions", 2)
    return builder.config("spark.sql.warehouse.dir", tmp_path_factory.mktemp("warehouse")).getOrCreate()


@pytest.fixture
def path(tmp_path):
    return os.path.join(tmp_path, "data")
