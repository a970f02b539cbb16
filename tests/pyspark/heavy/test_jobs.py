"""The jobs of `bench heavy` on few rows, for executors with a tiny pool."""

import pytest
from heavy_jobs import JOBS, agree, on_duckdb, on_spark
from heavy_tables import connect
from pyspark.sql import SparkSession

spark = SparkSession.builder.config("spark.sql.files.openCostInBytes", 1).getOrCreate()


@pytest.fixture(scope="module")
def tables(tmp_path_factory):
    home = tmp_path_factory.mktemp("tables")
    return home, connect(home, 24_000)


# Python's processes need more than that pool.
@pytest.mark.parametrize("name", [name for name in JOBS if not name.startswith("pandas")])
def test_job(name, tables, tmp_path):
    home, duck = tables
    found = on_spark(JOBS[name], spark, home, tmp_path / "output")
    expected = on_duckdb(JOBS[name], duck)
    assert agree(JOBS[name], found, expected), (found, expected)
