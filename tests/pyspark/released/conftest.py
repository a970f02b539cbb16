"""Unpacks what a release has stored. released.rs gives each run an empty /srv of its own."""

import checkpoints
import pytest
from deployment import Deployment
from pyspark.sql import SparkSession


@pytest.fixture(scope="module")
def deployment(request):
    """Of the release in the module's name."""
    unpacked = Deployment(request.module.__name__.removeprefix("test_"))
    yield unpacked
    unpacked.stop()


@pytest.fixture(scope="module")
def spark(deployment):
    """In local mode, over the stored warehouse."""
    return SparkSession.builder.getOrCreate()


@pytest.fixture(scope="module")
def new_events(spark):
    checkpoints.add_events(spark)
