"""Tables as Glue's crawlers, Athena and Databricks make them, and the settings of lake catalogs."""

import pytest
from mocks.glue import Table
from mocks.s3 import secret_of
from pyspark.errors import PySparkException

LAZY = "org.apache.hadoop.hive.serde2.lazy.LazySimpleSerDe"
OPEN_CSV = "org.apache.hadoop.hive.serde2.OpenCSVSerde"
OPENX_JSON = "org.openx.data.jsonserde.JsonSerDe"


@pytest.fixture
def crawl(glue, database, bucket):
    def register(serde, of_serde, parameters, columns, days=None):
        descriptor = {
            "Columns": [{"Name": name, "Type": kind} for name, kind in columns.items()],
            "Location": f"{bucket}/raw/",
            "InputFormat": "org.apache.hadoop.mapred.TextInputFormat",
            "OutputFormat": "org.apache.hadoop.hive.ql.io.HiveIgnoreKeyTextOutputFormat",
            "SerdeInfo": {"SerializationLibrary": serde, "Parameters": of_serde},
        }
        keys = [] if days is None else [{"Name": "day", "Type": "string"}]
        table = Table({"Name": "t", "TableType": "EXTERNAL_TABLE", "StorageDescriptor": descriptor})
        table.fields |= {"Parameters": parameters, "PartitionKeys": keys}
        for day, directory in (days or {}).items():
            table.partitions[day,] = {"Values": [day], "StorageDescriptor": descriptor | {"Location": directory}}
        glue.tables[database, "t"] = table

    return register


@pytest.mark.parametrize("serde", [LAZY, OPEN_CSV])
def test_the_header_of_each_crawled_file_is_no_row(sql, bucket, crawl, serde):
    bucket.put(
        {"raw/a.csv": "name,city\nana,Oslo\n", "raw/b.csv": "name,city\r\nben,Rom\r\n", "raw/c.csv": "name,city"}
    )
    crawl(serde, {"field.delim": ","}, {"skip.header.line.count": "1"}, {"name": "string", "city": "string"})
    assert sql("SELECT * FROM t") == [["ana", "Oslo"], ["ben", "Rom"]]
    assert sql("SELECT count(*) FROM t") == [[2]]


def test_a_table_with_headers_is_written_and_altered(sql, bucket, crawl):
    # Spark's INSERT has written the second file, without a header.
    bucket.put({"raw/a.csv": "Person\nana\n", "raw/part-00000-1-c000": "eva\n"})
    crawl(LAZY, {"field.delim": ","}, {}, {"name": "string"})
    sql("ALTER TABLE t SET TBLPROPERTIES ('skip.header.line.count' = '1')")
    sql("INSERT INTO t VALUES ('ben')")
    sql("ALTER TABLE t ADD COLUMNS (city STRING)")
    assert sql("SELECT name FROM t") == [["ana"], ["ben"], ["eva"]]

    sql("ALTER TABLE t UNSET TBLPROPERTIES ('skip.header.line.count')")
    assert sql("SELECT count(*) FROM t") == [[5]]


def test_crawled_json_keeps_the_digits_of_a_number_that_is_a_string(sql, bucket, crawl):
    bucket.put({"raw/a.json": '{"id": 12345678901234567890.10, "more": {"Price": 1.50}}\n'})
    crawl(OPENX_JSON, {"mapping.again": "id"}, {}, {"again": "string", "id": "string", "more": "string"})
    assert sql("SELECT * FROM t") == [["12345678901234567890.10"] * 2 + ['{"price":1.50}']]


def test_crawled_json_has_keys_in_any_case(sql, bucket, crawl):
    bucket.put({"raw/a.json": '{"userId": 1, "Tags": ["x"], "geo": {"Lat": 1.5}}\n{"userid": "2"}\n'})
    columns = {"userid": "int", "tags": "array<string>", "geo": "struct<lat:double>"}
    crawl(OPENX_JSON, {"paths": "Tags,geo,userId"}, {"classification": "json"}, columns)
    assert sql("SELECT * FROM t") == [[1, ["x"], [1.5]], [2, None, None]]


def test_projected_partitions_count_where_they_are_registered(sql, bucket, crawl):
    bucket.put({"raw/1/a": "ana\n"})
    crawl(LAZY, {}, {"projection.enabled": "true"}, {"name": "string"}, {"1": f"{bucket}/raw/1"})
    assert sql("SELECT * FROM t") == [["ana", "1"]]

    crawl(LAZY, {}, {"projection.enabled": "true"}, {"name": "string"}, {})
    with pytest.raises(PySparkException, match="project"):
        sql("SELECT * FROM t")


def test_a_table_behind_a_resource_link(sql, glue, database, bucket, crawl):
    bucket.put({"raw/day=1/a": "ana\n"})
    crawl(LAZY, {}, {}, {"name": "string"}, {"1": f"{bucket}/raw/day=1"})
    glue.links[database] = "of_the_owner"

    sql("INSERT INTO t VALUES ('ben', '2')")
    assert sql("SELECT * FROM t") == [["ana", "1"], ["ben", "2"]]


@pytest.mark.parametrize("place", ["in the table", "beside it", "in another bucket"])
@pytest.mark.parametrize("verb", ["INTO", "OVERWRITE"])
def test_a_dynamic_insert_writes_partitions_where_they_lie(sql, s3, bucket, crawl, place, verb):
    home = s3.new_bucket() if place == "in another bucket" else bucket
    directory = "raw/2026/01" if place == "in the table" else "elsewhere/01"
    home.put({f"{directory}/a": "ana\n"})
    crawl(LAZY, {}, {}, {"name": "string"}, {"1": f"{home}/{directory}"})

    sql(f"INSERT {verb} t VALUES ('ben', '1'), ('eva', '2')")
    assert sql("SELECT * FROM t") == [["ana", "1"]] * (verb == "INTO") + [["ben", "1"], ["eva", "2"]]
    assert not [key for key in bucket.objects if "day=1" in key]


@pytest.mark.parametrize("statement", ["PARTITION (day = '1') VALUES ('ben')", "VALUES ('ben', '1')"])
@pytest.mark.parametrize("directory", ["raw/2026", "elsewhere"])
def test_an_overwrite_spares_a_partition_below_its_location(spark, sql, bucket, crawl, statement, directory):
    spark.conf.set("spark.sql.sources.partitionOverwriteMode", "dynamic")
    bucket.put({f"{directory}/a": "ana\n", f"{directory}/late/a": "eva\n"})
    crawl(LAZY, {}, {}, {"name": "string"}, {"1": f"{bucket}/{directory}", "2": f"{bucket}/{directory}/late"})

    with pytest.raises(PySparkException, match="day=2 below its location"):
        sql(f"INSERT OVERWRITE t {statement}")
    assert sql("SELECT * FROM t") == [["ana", "1"], ["eva", "2"]]

    sql("ALTER TABLE t DROP PARTITION (day = '2')")
    sql(f"INSERT OVERWRITE t {statement}")
    assert sql("SELECT * FROM t") == [["ben", "1"]]


@pytest.mark.parametrize("directory", ["t/day=1", "t/2026/01"])
def test_a_partition_in_its_table_under_another_name_of_the_store(spark, sql, database, container, directory):
    alias = str(container).replace("abfss:", "wasbs:").replace(".dfs.", ".blob.")
    spark.conf.set("fs.azure.account.key.team.blob.core.windows.net", "a2V5")
    spark.range(1).write.parquet(f"{container}/{directory}")
    sql(f"CREATE TABLE t (id LONG, day STRING) USING parquet PARTITIONED BY (day) LOCATION '{container}/t'")
    sql(f"ALTER TABLE t ADD PARTITION (day = '1') LOCATION '{alias}/{directory}'")

    sql("INSERT OVERWRITE t VALUES (7, '1'), (8, '2')")
    assert sql("SELECT * FROM t") == [[7, "1"], [8, "2"]]


def test_a_date_is_found_however_its_partition_spells_it(sql, glue, database, bucket, crawl):
    bucket.put({"raw/1/a": "ana\n", "raw/2/a": "ben\n"})
    crawl(LAZY, {}, {}, {"name": "string"}, {"2024-1-6": f"{bucket}/raw/1", "2024-02-01": f"{bucket}/raw/2"})
    glue.tables[database, "t"].fields["PartitionKeys"][0]["Type"] = "date"

    assert sql("SELECT name FROM t WHERE day = DATE '2024-01-06'") == [["ana"]]
    assert sql("SELECT name FROM t WHERE day < DATE '2024-01-07'") == [["ana"]]


def test_reading_needs_no_right_that_spark_does_not_need(sql, glue, bucket, crawl):
    bucket.put({"raw/day=1/a": "ana\n"})
    crawl(LAZY, {}, {}, {"name": "string"}, {"1": f"{bucket}/raw/day=1"})
    glue.denied_actions |= {"BatchGetPartition", "GetTables", "GetDatabases"}
    assert sql("SELECT * FROM t WHERE day = '1'") == [["ana", "1"]]


@pytest.fixture
def iceberg(spark, glue, bucket):
    def catalog(settings):
        name = f"spark.sql.catalog.{bucket.name}_ice"
        spark.conf.set(name, "org.apache.iceberg.spark.SparkCatalog")
        for key, value in (
            {"type": "glue", "glue.endpoint": glue.url, "warehouse": f"{bucket}/ice"} | settings
        ).items():
            spark.conf.set(f"{name}.{key}", value)
        return f"{bucket.name}_ice.{bucket.name}.t"

    return catalog


def test_the_encryption_of_an_iceberg_catalog_is_followed(sql, database, bucket, iceberg):
    table = iceberg({"s3.sse.type": "kms", "s3.sse.key": "alias/lake"})
    sql(f"CREATE TABLE {table} AS SELECT 1 AS id")
    sql(f"INSERT INTO {table} VALUES (2)")

    assert sql(f"SELECT * FROM {table}") == [[1], [2]]
    keys = {stored.headers.get("x-amz-server-side-encryption-aws-kms-key-id") for stored in bucket.objects.values()}
    assert keys == {"alias/lake"}


def test_the_keys_of_an_iceberg_catalog_count_for_its_tables_alone(spark, sql, database, bucket, iceberg):
    table = iceberg({"s3.access-key-id": "lake", "s3.secret-access-key": secret_of("lake")})
    sql(f"CREATE TABLE {table} AS SELECT 1 AS id")
    spark.range(1).write.parquet(f"{bucket}/plain")

    signers = {
        (key.split("/")[0], stored.headers["authorization"].split("=")[1].split("/")[0])
        for key, stored in bucket.objects.items()
    }
    assert signers == {("db", "lake"), ("plain", "team")}


@pytest.mark.parametrize(
    ("settings", "clause", "cause"),
    [
        ({"s3.sse.type": "rot13"}, "", "s3.sse.type"),
        ({}, "TBLPROPERTIES ('encryption.key-id' = 'lake')", "encryption"),
        ({"lock-impl": "org.apache.iceberg.aws.dynamodb.DynamoDbLockManager", "type": "hadoop"}, "", "lock-impl"),
    ],
)
def test_what_is_not_followed_is_refused(sql, database, bucket, iceberg, settings, clause, cause):
    with pytest.raises(PySparkException, match=cause):
        sql(f"CREATE TABLE {iceberg(settings)} {clause} AS SELECT 1 AS id")
    assert not bucket.objects


def test_ddl_that_databricks_has_exported(sql, bucket):
    properties = {
        "delta.checkpointPolicy": "v2",
        "delta.checkpointInterval": "2",
        "delta.enableDeletionVectors": "true",
        "delta.enableInCommitTimestamps": "true",
        "delta.feature.deletionVectors": "supported",
        "delta.feature.v2Checkpoint": "supported",
        "delta.minReaderVersion": "3",
        "delta.minWriterVersion": "7",
    }
    listed = ", ".join(f"'{key}' = '{value}'" for key, value in properties.items())
    table = f"delta.`{bucket}/t`"
    sql(f"CREATE TABLE {table} (id INT) USING delta TBLPROPERTIES ({listed})")
    for number in range(3):
        sql(f"INSERT INTO {table} VALUES ({number})")

    assert sql(f"SELECT * FROM {table}") == [[0], [1], [2]]
    commits = [stored.content for key, stored in bucket.objects.items() if key[-25:-5].isdigit()]
    assert all(b"inCommitTimestamp" in commit.splitlines()[0] for commit in commits)
