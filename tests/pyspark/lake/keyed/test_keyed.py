"""Paimon's tables with a primary key and Hudi's tables read as in Spark, which has written them: see `record.py`."""

import json
import re
import shutil
import tarfile

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from questions import HERE, answer, recorded

spark = SparkSession.builder.getOrCreate()
# What docs/data/iceberg.md lists as refused. The first version of each needs no merge.
REFUSED = {
    "aggregation_rarer": "product",
    "aggregation_retracted": "retractions",
    "partial_update_groups": "sequence-group",
}
DISTRIBUTED = ["whole", "partition", "without_key"]
LAKES = ["paimon", "hudi"]
CASES = [pytest.param(lake, one, id=f"{lake}-{one['table']}-{one['name']}") for lake in LAKES for one in recorded(lake)]


@pytest.fixture(scope="module")
def tables(tmp_path_factory):
    directory = tmp_path_factory.mktemp("keyed")
    for lake in LAKES:
        with tarfile.open(HERE / f"{lake}.tar.xz") as archive:
            archive.extractall(directory / lake)

    # Without its ordering field, Hudi 0.x reads this table as Hudi 1 has.
    shutil.copytree(directory / "hudi/mor6_commit_time", directory / "late_changes")
    config = directory / "hudi/mor6_commit_time/.hoodie/hoodie.properties"
    config.write_text(re.sub(r".*(precombine.field|ordering.fields)=.*\n", "", config.read_text()))
    return directory


@pytest.mark.parametrize(("lake", "question"), CASES)
def test_answer_is_that_of_spark(tables, lake, question):
    if question["table"] in REFUSED and question["name"] != "first_version":
        with pytest.raises(PySparkException, match=REFUSED[question["table"]]):
            answer(spark, lake, tables / lake / question["table"], question)
        return

    spark.conf.set("spark.sql.files.openCostInBytes", "0" if question["name"] in DISTRIBUTED else "4m")
    found = answer(spark, lake, tables / lake / question["table"], question)
    assert found["schema"] == question["schema"]
    assert found["rows"] == question["rows"]


@pytest.mark.parametrize("pattern", ["*.parquet", ".*.log.*"])
def test_missing_file_of_hudi_fails_the_read(tables, tmp_path, pattern):
    table = shutil.copytree(tables / "hudi/mor9_metadata_table", tmp_path / "table")
    lost = max(table.glob(f"*a/{pattern}"))
    lost.unlink()

    with pytest.raises(PySparkException, match=f"{lost.name} is missing"):
        answer(spark, "hudi", table, {})


def test_changes_on_which_hudis_releases_disagree_are_refused(tables):
    with pytest.raises(PySparkException, match="Hudi 0.x ignores"):
        answer(spark, "hudi", tables / "late_changes", {})


def test_empty_commit_of_hudi_keeps_its_files(tables, tmp_path):
    intact = tables / "hudi/mor9_ordered"
    table = shutil.copytree(intact, tmp_path / "table")
    min(table.glob(".hoodie/timeline/*.deltacommit")).write_bytes(b"")

    assert answer(spark, "hudi", table, {}) == answer(spark, "hudi", intact, {})


def test_hudi_table_is_read_in_sql(tables):
    table = tables / "hudi/mor9_ordered"
    spark.sql(f"CREATE TABLE registered (id INT) USING hudi OPTIONS (primaryKey = 'id') LOCATION '{table}'")

    expected = sorted(spark.read.format("hudi").load(str(table)).select("id", "v").collect())
    for name in ["registered", f"hudi.`{table}`"]:
        assert sorted(spark.sql(f"SELECT id, v FROM {name}").collect()) == expected
    spark.sql("DROP TABLE registered")


@pytest.mark.parametrize(
    ("table", "files", "old", "new", "why"),
    [
        ("hudi/mor6_types", ".hoodie/*.deltacommit", '.parquet"', '.parquet_1_hudiext"', "XTable"),
        ("paimon/orc", "schema/schema-0", '"bucket"', '"chain-table.enabled": "true", "bucket"', "chain-table"),
        ("paimon/orc", "schema/schema-0", '"bucket"', '"scan.mode": "compacted-full", "bucket"', "scan.mode"),
        ("paimon/orc", "schema/schema-0", '"bucket"', '"log.scan": "compacted-full", "bucket"', "log.scan"),
        ("paimon/orc", "schema/schema-0", '"bucket"', '"scan.bucket": "0", "bucket"', "scan.bucket"),
        ("paimon/orc", "schema/schema-0", '"bucket"', '"data-file.path-directory": "/data", "bucket"', "/data"),
    ],
)
def test_table_whose_rows_are_elsewhere_is_refused(tables, tmp_path, table, files, old, new, why):
    copy = shutil.copytree(tables / table, tmp_path / "table")
    for file in copy.glob(files):
        file.write_text(file.read_text().replace(old, new))

    with pytest.raises(PySparkException, match=why):
        answer(spark, table.split("/")[0], copy, {})


def test_old_version_of_paimon_is_refused_by_the_properties_of_today(tmp_path):
    spark.range(1).write.format("paimon").save(str(tmp_path / "table"))
    schema = json.loads((tmp_path / "table/schema/schema-0").read_text())
    schema["options"]["scan.fallback-branch"] = "other"
    (tmp_path / "table/schema/schema-1").write_text(json.dumps(schema | {"id": 1}))

    with pytest.raises(PySparkException, match="fallback-branch"):
        spark.read.format("paimon").option("scan.snapshot-id", 1).load(str(tmp_path / "table")).collect()
