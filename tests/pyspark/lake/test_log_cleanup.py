"""Delta's log loses the versions that are past its retention."""

import os
import time

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()


@pytest.mark.parametrize(
    ("properties", "is_synced", "earliest"),
    [
        ("", False, 2),
        (", 'delta.logRetentionDuration' = 'interval 50 days'", False, 0),
        (", 'delta.enableExpiredLogCleanup' = 'false'", False, 0),
        ("", True, 0),
        (", 'delta.logRetentionDuration' = 'interval 1 hour'", True, 2),
    ],
)
def test_versions_of_forty_days_ago(tmp_path, properties, is_synced, earliest):
    table = f"delta.`{tmp_path}`"
    spark.sql(f"CREATE TABLE {table} (id INT) USING delta TBLPROPERTIES ('delta.checkpointInterval' = '2'{properties})")
    if is_synced:
        (tmp_path / "_sync/1").mkdir(parents=True)
        (tmp_path / "_sync/1/metadata").write_text("{}")

    for version in range(1, 4):
        spark.sql(f"INSERT INTO {table} VALUES ({version})")
    for file in tmp_path.glob("_delta_log/0*"):
        os.utime(file, (0, time.time() - 40 * 86400))
    spark.sql(f"INSERT INTO {table} VALUES (4)")

    assert min(int(file.name[:20]) for file in tmp_path.glob("_delta_log/0*")) == earliest
    assert [spark.sql(f"SELECT * FROM {table} VERSION AS OF {version}").count() for version in (3, 4)] == [3, 4]
    if earliest:
        with pytest.raises(PySparkException, match="has the versions 2 to 4"):
            spark.sql(f"SELECT * FROM {table} VERSION AS OF 1").count()
