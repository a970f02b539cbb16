"""Files on a real HDFS."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import functions as F
from servers import reserved_port


def file_system(spark, path):
    """The `FileSystem`, and the `Path`."""
    path = spark._jvm.org.apache.hadoop.fs.Path(path)
    return path.getFileSystem(spark._jsparkSession.sessionState().newHadoopConf()), path


def names(spark, path):
    fs, directory = file_system(spark, path)
    return sorted(status.getPath().getName() for status in fs.listStatus(directory))


@pytest.mark.parametrize(
    "kind",
    ["parquet", *(pytest.param(kind, marks=pytest.mark.long) for kind in ["json", "delta", "iceberg", "paimon"])],
)
def test_a_path_without_a_scheme_is_on_the_default_file_system(session, hdfs, kind, tmp_path):
    spark = session({"spark.hadoop.fs.defaultFS": "hdfs://Team"})
    spark.range(2).write.save(f"{tmp_path}/t", kind)
    spark.range(1).write.save(f"hdfs://{tmp_path}/t", kind, mode="append")
    assert list(tmp_path.iterdir()) == []

    spark.range(4).write.save(f"file:{tmp_path}/t", kind)
    spark.range(1).write.save(f"file:{tmp_path}/t", kind, mode="append")
    assert [spark.read.load(f"{root}{tmp_path}/t", kind).count() for root in ["", hdfs.url, "file:"]] == [3, 3, 5]


def test_an_overwrite_leaves_no_directory_behind(session, path):
    spark = session({})
    spark.sql("SELECT 1 AS n, 'a:b' AS p, 1 AS q").write.parquet(path, partitionBy=["p", "q"])
    spark.sql("SELECT 2 AS n, 'c' AS p").write.parquet(path, "overwrite", "p")
    with pytest.raises(PySparkException, match="broken"):
        spark.range(1).select(F.raise_error("broken").cast("int")).write.parquet(path, "overwrite")

    assert names(spark, path) == ["_SUCCESS", "p=c"]
    assert spark.read.parquet(path).collect() == [(2, "c")]


def test_an_empty_directory_is_made_read_renamed_and_deleted(session, path):
    spark = session({})
    fs, directory = file_system(spark, f"{path}/a")
    fs.mkdirs(directory)
    assert spark.read.csv(f"{path}/x/../a", "n int").count() == 0

    assert not fs.rename(directory, directory.suffix("b/a"))
    fs.mkdirs(directory.suffix("b"))
    assert fs.rename(directory, directory.suffix("b"))
    assert names(spark, f"{path}/ab") == ["a"]
    fs.delete(directory.getParent(), True)
    assert not fs.exists(directory.getParent())


@pytest.mark.long
def test_a_warehouse_keeps_concurrent_changes(session, path):
    spark = session({"spark.sql.warehouse.dir": path})
    spark.range(1).write.saveAsTable("t")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(spark.sql, [f"ALTER TABLE t SET TBLPROPERTIES ('k{n}' = '')" for n in range(4)]))
    assert spark.sql("SHOW TBLPROPERTIES t").count() == 4

    spark.sql("DROP TABLE t")
    assert names(spark, path) == ["_tables"]


@pytest.mark.long
def test_a_namenode_that_is_away_is_named(session):
    with reserved_port() as port, pytest.raises(PySparkException, match=f"hdfs://127.0.0.1:{port}"):
        session({}).read.parquet(f"hdfs://127.0.0.1:{port}/t")


def test_viewfs_follows_its_mount_table(session, path):
    link = "spark.hadoop.fs.viewfs.mounttable.Lake.link."
    spark = session({f"{link}/raw/Sales": path, f"{link}/cloud": "s3a://lake"})
    for mode, count in [("error", 2), ("append", 4), ("overwrite", 2)]:
        spark.range(2).write.parquet("viewfs://Lake/raw/Sales/t", mode)
        assert spark.read.parquet(f"{path}/t").count() == count
        assert spark.read.parquet("viewfs://Lake/raw/Sales/t").count() == count

    for below, why in [("raw", "mount point"), ("other/t", "mounts it"), ("cloud/t", "is a link to s3a")]:
        with pytest.raises(Exception, match=why):
            spark.read.parquet(f"viewfs://Lake/{below}")
