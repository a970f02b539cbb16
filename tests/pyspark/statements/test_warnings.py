"""Statements that lose something in Spark, or whose settings change no row. The Rust test looks for the warnings."""

import json

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

first_session = SparkSession.builder.getOrCreate()
DYNAMIC = "spark.sql.sources.partitionOverwriteMode"


@pytest.fixture
def spark():
    return first_session.newSession()


def rows(spark, query):
    return sorted(map(tuple, spark.sql(query).collect()))


def days(spark, *numbers):
    return spark.createDataFrame([(number * 10, number) for number in numbers], "id INT, day INT")


def dropped(spark):
    return [row.tableName for row in spark.sql("SHOW TABLES DROPPED").collect()]


@pytest.mark.parametrize("by_sql", [False, True])
def test_a_replacement_under_dynamic_can_be_undone(spark, by_sql):
    name = f"daily_{by_sql}".lower()

    def replace(*numbers):
        if by_sql:
            days(spark, *numbers).createOrReplaceTempView("new")
            spark.sql(f"CREATE OR REPLACE TABLE {name} USING parquet PARTITIONED BY (day) AS SELECT * FROM new")
        else:
            days(spark, *numbers).write.saveAsTable(name, mode="overwrite", partitionBy="day")

    spark.conf.set(DYNAMIC, "dynamic")
    replace(1)
    replace(1, 2)
    assert name not in dropped(spark)

    replace(3)
    assert rows(spark, f"FROM {name}") == [(30, 3)]
    spark.sql(f"ALTER TABLE {name} RENAME TO {name}_new")
    spark.sql(f"UNDROP TABLE {name}")
    assert rows(spark, f"FROM {name}") == [(10, 1), (20, 2)]
    assert rows(spark, f"FROM {name}_new") == [(30, 3)]


def test_nothing_is_kept_of_a_static_or_a_failed_replacement(spark):
    days(spark, 1).write.saveAsTable("whole", partitionBy="day")
    days(spark, 2).write.saveAsTable("whole", mode="overwrite", partitionBy="day")

    spark.conf.set(DYNAMIC, "dynamic")
    with pytest.raises(PySparkException, match="DIVIDE_BY_ZERO"):
        days(spark, 3).selectExpr("id div (day - 3) id", "day").write.saveAsTable("whole", None, "overwrite", "day")
    assert rows(spark, "FROM whole") == [(20, 2)]
    assert "whole" not in dropped(spark)


def lake_table(spark, kind, root, properties=""):
    spark.conf.set("spark.sql.catalog.lake", f"org.apache.{kind}.spark.SparkCatalog")
    spark.conf.set("spark.sql.catalog.lake.warehouse", str(root))
    if kind == "iceberg":
        spark.conf.set("spark.sql.catalog.lake.type", "hadoop")
    spark.sql(f"CREATE TABLE lake.default.t (id INT, day INT) USING {kind} PARTITIONED BY (day) {properties}")
    days(spark, 1, 2).writeTo("lake.default.t").append()
    return root / ("default.db" if kind == "paimon" else "default") / "t"


def test_icebergs_save_under_dynamic_leaves_a_tag_that_expires(spark, tmp_path):
    path = lake_table(spark, "iceberg", tmp_path)
    spark.conf.set(DYNAMIC, "dynamic")
    days(spark, 2, 3).write.save("lake.default.t", "iceberg", "overwrite")
    expire = "CALL lake.system.expire_snapshots('default.t', TIMESTAMP '2999-01-01')"
    spark.sql(expire)

    [(tag,)] = rows(spark, "SELECT name FROM lake.default.t.refs WHERE type = 'TAG'")
    assert rows(spark, "FROM lake.default.t") == [(20, 2), (30, 3)]
    spark.sql(f"INSERT OVERWRITE lake.default.t SELECT * FROM lake.default.t VERSION AS OF '{tag}'")
    assert rows(spark, "FROM lake.default.t") == [(10, 1), (20, 2), (30, 3)]

    version = int((path / "metadata/version-hint.text").read_text())
    metadata = json.loads((path / f"metadata/v{version}.metadata.json").read_text())
    metadata["refs"][tag]["max-ref-age-ms"] = 1
    (path / f"metadata/v{version + 1}.metadata.json").write_text(json.dumps(metadata))
    spark.sql(expire)
    assert rows(spark, "SELECT name FROM lake.default.t.refs") == [("main",)]
    assert rows(spark, "SELECT count(*) FROM lake.default.t.snapshots") == [(1,)]


@pytest.mark.parametrize("kind", ["iceberg", "paimon"])
def test_a_lake_table_that_is_replaced_under_dynamic_leaves_a_tag(spark, tmp_path, kind):
    lake_table(spark, kind, tmp_path)
    spark.conf.set(DYNAMIC, "dynamic")
    days(spark, 3).writeTo("lake.default.t").using(kind).partitionedBy("day").replace()

    tags = "name FROM lake.default.t.refs WHERE type = 'TAG'" if kind == "iceberg" else "'before-overwrite-1'"
    [(tag,)] = rows(spark, f"SELECT {tags}")
    assert rows(spark, "FROM lake.default.t") == [(30, 3)]
    assert rows(spark, f"FROM lake.default.t VERSION AS OF '{tag}'") == [(10, 1), (20, 2)]


@pytest.mark.parametrize(("old", "new"), [("parquet", "delta"), ("delta", "parquet")])
def test_a_table_that_is_saved_in_another_format_is_kept(spark, old, new):
    name = f"saved_{old}"
    days(spark, 1, 2).write.saveAsTable(name, old, partitionBy="day")
    spark.conf.set(DYNAMIC, "dynamic")
    days(spark, 3).write.saveAsTable(name, new, "overwrite", "day")

    spark.sql(f"ALTER TABLE {name} RENAME TO {name}_new")
    spark.sql(f"UNDROP TABLE {name}")
    assert rows(spark, f"FROM {name}") == [(10, 1), (20, 2)]
    assert rows(spark, f"FROM {name}_new") == [(30, 3)]


def test_paimons_save_under_dynamic_leaves_a_tag_that_expires(spark, tmp_path):
    keeps_one = "TBLPROPERTIES ('snapshot.num-retained.min' = '1', 'snapshot.num-retained.max' = '1')"
    path = lake_table(spark, "paimon", tmp_path, keeps_one)
    spark.conf.set(DYNAMIC, "dynamic")
    days(spark, 3).write.save(str(path), "paimon", "overwrite")
    assert rows(spark, "FROM lake.default.t VERSION AS OF 'before-overwrite-1'") == [(10, 1), (20, 2)]

    file = path / "tag/tag-before-overwrite-1"
    file.write_text(json.dumps(json.loads(file.read_text()) | {"tagCreateTime": [2020, 1, 1, 0, 0]}))
    days(spark, 4).writeTo("lake.default.t").append()
    assert not file.exists()
    assert not list(path.glob("day=1/*/*.parquet"))
    assert rows(spark, "FROM lake.default.t") == [(30, 3), (40, 4)]


def test_cascade_drops_no_table_of_an_iceberg_catalog(spark, tmp_path):
    lake_table(spark, "iceberg", tmp_path)
    spark.sql("CREATE TABLE lake.db.nested.orders USING iceberg AS SELECT 1 AS id")
    assert rows(spark, "SHOW NAMESPACES IN lake.db") == [("db.nested",)]

    for namespace in ["lake.db.nested", "lake.db"]:
        with pytest.raises(PySparkException, match="SCHEMA_NOT_EMPTY"):
            spark.sql(f"DROP NAMESPACE {namespace} CASCADE")
    assert rows(spark, "FROM lake.db.nested.orders") == [(1,)]

    spark.sql("DROP TABLE lake.db.nested.orders")
    spark.sql("DROP NAMESPACE lake.db.nested CASCADE")
    assert rows(spark, "SHOW NAMESPACES IN lake.db") == []


@pytest.mark.parametrize("key", ["'tag.automatic-creation' = 'process-time'", "'partition.expiration-time' = '7 d'"])
def test_paimons_tags_and_partition_expiry_need_another_job(spark, tmp_path, key):
    with pytest.raises(PySparkException, match="write-only=true"):
        lake_table(spark, "paimon", tmp_path, f"TBLPROPERTIES ({key})")
    assert not list(tmp_path.rglob("*.parquet"))

    spark.sql("ALTER TABLE lake.default.t SET TBLPROPERTIES ('write-only' = 'true')")
    days(spark, 1).writeTo("lake.default.t").append()
    assert rows(spark, "FROM lake.default.t") == [(10, 1)]


@pytest.mark.parametrize(("old", "new"), [("delta", ""), ("delta", "USING orc"), ("parquet", "USING delta")])
def test_a_replacement_changes_the_format(spark, old, new):
    name = f"from_{old}_{new[6:]}"
    spark.sql(f"CREATE TABLE {name} USING {old} AS SELECT 1 AS id")
    spark.sql(f"INSERT INTO {name} VALUES (2)")
    spark.sql(f"CREATE OR REPLACE TABLE {name} {new} AS SELECT id * 10 AS id FROM {name}")
    spark.sql(f"INSERT INTO {name} VALUES (3)")
    assert rows(spark, f"FROM {name}") == [(3,), (10,), (20,)]

    spark.sql(f"DROP TABLE {name}")
    spark.sql(f"UNDROP TABLE {name}")
    assert rows(spark, f"FROM {name}") == [(1,), (2,)]


def test_a_managed_table_cannot_claim_to_be_external(spark):
    with pytest.raises(PySparkException, match="property EXTERNAL"):
        spark.sql("CREATE TABLE claimed STORED AS PARQUET TBLPROPERTIES ('EXTERNAL' = 'TRUE') AS SELECT 1 AS id")

    spark.sql("CREATE TABLE claimed STORED AS PARQUET AS SELECT 1 AS id")
    with pytest.raises(PySparkException, match="property EXTERNAL"):
        spark.sql("ALTER TABLE claimed SET TBLPROPERTIES ('EXTERNAL' = 'true')")


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("javax.jdo.option.ConnectionURL", "jdbc:derby:/tmp/metastore;create=true"),
        ("hive.metastore.warehouse.dir", "/h"),
    ],
)
def test_settings_of_an_embedded_metastore(spark, key, value):
    spark.conf.set(key, value)
    spark.sql("CREATE OR REPLACE TABLE of_a_fixture AS SELECT 1 AS id")
    assert rows(spark, "FROM of_a_fixture") == [(1,)]


def test_a_default_file_system_leaves_local_tables_alone(spark):
    spark.conf.set("fs.defaultFS", "hdfs://127.0.0.1:1")
    for kind in ["parquet", "delta"]:
        spark.sql(f"CREATE TABLE local_{kind} USING {kind} PARTITIONED BY (day) AS SELECT 10 AS id, 1 AS day")
        days(spark, 2).write.insertInto(f"local_{kind}")
        assert rows(spark, f"FROM local_{kind}") == [(10, 1), (20, 2)]
        spark.sql(f"DROP TABLE local_{kind}")


def stream_of(spark, directory, name=None):
    reader = spark.readStream.schema("id BIGINT")
    return (reader.name(name) if name else reader).parquet(str(directory))


def run_once(stream, checkpoint, function):
    writer = stream.writeStream.foreachBatch(function).trigger(availableNow=True)
    writer.start(checkpointLocation=str(checkpoint)).awaitTermination()


def test_named_sources_keep_their_order(spark, tmp_path):
    spark.range(2).write.parquet(str(tmp_path / "a"))
    spark.range(5, 6).write.parquet(str(tmp_path / "b"))
    first = stream_of(spark, tmp_path / "a", "first")
    second = stream_of(spark, tmp_path / "b", "second")
    seen = []

    for _ in range(2):
        run_once(first.union(second), tmp_path / "checkpoint", lambda batch, _: seen.extend(batch.collect()))
    assert sorted(row.id for row in seen) == [0, 1, 5]
    with pytest.raises(PySparkException, match="another order"):
        run_once(second.union(first), tmp_path / "checkpoint", print)


def test_a_dynamic_overwrite_of_a_path_without_partition_by_replaces_all(spark, tmp_path):
    path = str(tmp_path / "forgotten")
    days(spark, 0, 1).write.partitionBy("day").parquet(path)
    days(spark, 1).write.option("partitionOverwriteMode", "dynamic").parquet(path, mode="overwrite")
    assert spark.read.parquet(path).collect() == [(10, 1)]
