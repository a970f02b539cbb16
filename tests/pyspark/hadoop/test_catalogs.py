"""Two engines take turns on one metastore. On Glue, which moto plays, both are Firesteel."""

import json
import os
import re
import select
import socket
import socketserver
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest
from engines import rows
from faulty_proxy import Proxy
from pyspark.errors import PySparkException
from pyspark.sql import functions as F
from servers import metastore, reserved_port


def long(*values):
    return [pytest.param(value, marks=pytest.mark.long) for value in values]


def pairs(*short):
    """The long form also has the other pairs."""
    others = [pair for pair in ["ours theirs", "theirs ours", "glue glue"] if pair not in short]
    return pytest.mark.parametrize("pair", [*short, *long(*others)], indirect=True)


KINDS = [
    "USING csv OPTIONS (header true, nullValue 'NA', sep ';')",
    *long("USING parquet", "USING orc", "USING json", "ROW FORMAT DELIMITED FIELDS TERMINATED BY '|'"),
    *long("STORED AS PARQUET", "STORED AS ORC", "STORED AS AVRO", "STORED AS TEXTFILE"),
]


def refused(words):
    return pytest.raises(PySparkException, match=words)


@pytest.fixture
def path(hive_settings, t):
    return f"{hive_settings['spark.hadoop.fs.defaultFS']}/data/{t}"


@pytest.fixture
def glue(session, path):
    factory = "com.amazonaws.glue.catalog.metastore.AWSGlueDataCatalogHiveClientFactory"
    settings = {
        "hive.metastore.client.factory.class": factory,
        "aws.glue.endpoint": os.environ["GLUE_ENDPOINT"],
        "spark.sql.catalog.ice": "org.apache.iceberg.spark.SparkCatalog",
        "spark.sql.catalog.ice.catalog-impl": "org.apache.iceberg.aws.glue.GlueCatalog",
        "spark.sql.catalog.ice.glue.endpoint": os.environ["GLUE_ENDPOINT"],
    }
    sql = partial(rows, session(settings))
    sql(f"CREATE DATABASE IF NOT EXISTS default LOCATION '{path}-glue'")
    sql(f"ALTER DATABASE default SET LOCATION '{path}-glue'")
    return sql


@pytest.fixture(scope="session")
def on_4_0_1(session, hdfs, tmp_path_factory):
    own = {"hive.metastore.warehouse.dir": f"{hdfs.url}/warehouse"}
    with metastore(tmp_path_factory.mktemp("hive"), "4.0.1", own) as server:
        yield partial(rows, session({"spark.hadoop.hive.metastore.uris": server.uri}))


@pytest.fixture
def pair(request, site):
    return [request.getfixturevalue(name) for name in request.param.split()]


@pytest.mark.parametrize("kind", KINDS)
@pairs("ours theirs")
def test_a_partitioned_table(pair, ours, site, kind, t):
    one, other = pair
    one(f"CREATE TABLE {t} (Id INT COMMENT 'key', Name VARCHAR(5)) {kind} PARTITIONED BY (Land STRING, Day INT)")
    assert other(f"SELECT * FROM {t}") == []

    one(f"INSERT INTO {t} VALUES (1, 'ä', 'a/b: c', 1), (2, NULL, NULL, 1), (3, 'c', 'x', 1), (4, 'd', 'x', 2)")
    other(f"INSERT INTO {t} VALUES (5, 'e', 'a/b: c', 1), (6, 'f', 'y', 1)")
    other(f"INSERT OVERWRITE {t} PARTITION (Land = 'x', Day) VALUES (7, 'g', 2)")
    other(f"ALTER TABLE {t} DROP PARTITION (Land = 'y')")
    other(f"ALTER TABLE {t} ADD COLUMNS (More DATE)")
    other(f"ALTER TABLE {t} SET TBLPROPERTIES ('k' = 'v')")
    one(f"INSERT OVERWRITE {t} PARTITION (Land = 'z', Day = 9) VALUES (8, 'h', DATE'2024-02-29')")

    # Hive's tables keep the partitions that get no rows.
    kept = [] if "USING" in kind else [[3, "c", None, "x", 1]]
    no_land = None if "USING" in kind or kind.endswith(("ORC", "PARQUET")) else "__HIVE_DEFAULT_PARTITION__"
    for sql in pair:
        assert sql(f"SELECT * FROM {t}") == [
            [1, "ä", None, "a/b: c", 1],
            [2, None, None, no_land, 1],
            *kept,
            [5, "e", None, "a/b: c", 1],
            [7, "g", None, "x", 2],
            [8, "h", "2024-02-29", "z", 9],
        ]
        assert len(sql(f"SHOW PARTITIONS {t}")) == 4 + len(kept)
        assert ["k", "v"] in sql(f"SHOW TBLPROPERTIES {t}")
    assert one(f"DESCRIBE {t}") == other(f"DESCRIBE {t}")

    other(f"DROP TABLE {t}")
    one(f"CREATE TABLE {t} {kind} PARTITIONED BY (Land) AS SELECT 1 AS Id, 'q' AS Land")
    assert other(f"SELECT * FROM {t}") == [[1, "q"]]
    # Metastore 4 makes these tables external, and Spark truncates no external table.
    if site.startswith("4") and one is ours:
        one, other = other, one
    other(f"TRUNCATE TABLE {t}")
    assert one(f"SELECT * FROM {t}") == []


@pairs("theirs ours")
def test_only_registered_partitions_have_rows(pair, spark, t, path):
    one, other = pair
    for n, directory in enumerate(["t/p=0", "t/p=1", "elsewhere"]):
        spark.range(n, n + 1).write.parquet(f"{path}/{directory}")
    one(f"CREATE TABLE {t} (id BIGINT, p INT) USING parquet PARTITIONED BY (p) LOCATION '{path}/t'")
    one(f"ALTER TABLE {t} ADD PARTITION (p = '00') PARTITION (p = 2) LOCATION '{path}/elsewhere'")
    assert other(f"SELECT * FROM {t}") == [[0, 0], [2, 2]]

    other(f"MSCK REPAIR TABLE {t}")
    other(f"INSERT OVERWRITE {t} PARTITION (p = 2) VALUES (9)")
    other(f"ALTER TABLE {t} PARTITION (p = 0) SET LOCATION '{path}/t/p=1'")
    assert one(f"SELECT * FROM {t}") == [[1, 0], [1, 1], [9, 2]]

    other(f"ALTER TABLE {t} DROP PARTITION (p = 1)")
    other(f"DROP TABLE {t}")
    assert spark.read.parquet(f"{path}/t/p=1", f"{path}/elsewhere").count() == 2


@pytest.fixture
def relay(hive_settings):
    """A handler that passes on to the metastore. It loses the first answer to `lock`, and is then away for some connections."""
    port = int(hive_settings["spark.hadoop.hive.metastore.uris"].rpartition(":")[2])

    class Relay(socketserver.BaseRequestHandler):
        has_lost = False
        refusals = 5

        def handle(self):
            if Relay.has_lost and Relay.refusals:
                Relay.refusals -= 1
                return
            with socket.create_connection(("127.0.0.1", port)) as target:
                other = {target: self.request, self.request: target}
                while data := (end := select.select(list(other), [], [])[0][0]).recv(1 << 16):
                    if end is target and b"\0\0\0\4lock" in data and not Relay.has_lost:
                        Relay.has_lost = True
                        return
                    other[end].sendall(data)

    return Relay


def test_a_statement_waits_for_a_metastore_that_restarts(session, hive_settings, relay):
    class StartsTheFirst(socketserver.BaseRequestHandler):
        def handle(self):
            first.server_activate()
            threading.Thread(target=first.serve_forever, daemon=True).start()

    first = socketserver.ThreadingTCPServer(("127.0.0.1", 0), relay, bind_and_activate=False)
    first.daemon_threads = True
    first.server_bind()
    uris = f"thrift://127.0.0.1:{first.server_address[1]},thrift://{Proxy(StartsTheFirst, 0).address}"
    assert ["default"] in rows(session(hive_settings | {"spark.hadoop.hive.metastore.uris": uris}), "SHOW DATABASES")


def test_a_lock_whose_answer_is_lost_is_found(session, hive_settings, relay, t):
    proxy = Proxy(relay, 0)
    sql = partial(rows, session(hive_settings | {"spark.hadoop.hive.metastore.uris": f"thrift://{proxy.address}"}))
    sql(f"CREATE TABLE ice.default.{t} USING iceberg AS SELECT 0 AS n")
    for n in [1, 2]:
        sql(f"INSERT INTO ice.default.{t} VALUES ({n})")
    assert relay.has_lost
    assert sql(f"SELECT * FROM ice.default.{t}") == [[0], [1], [2]]


@pairs("ours theirs", "glue glue")
def test_a_table_is_replaced(pair, t):
    one, other = pair
    for n, comment in [(1, "first"), (2, "second"), ("'three'", "third")]:
        one(f"CREATE OR REPLACE TABLE {t} USING parquet TBLPROPERTIES ('{comment}' = 'v') AS SELECT {n} AS n")
        other(f"REFRESH TABLE {t}")
        assert other(f"SELECT string(n) FROM {t}") == [[str(n).strip("'")]]
        assert [key for key, value in other(f"SHOW TBLPROPERTIES {t}") if value == "v"] == [comment]


@pairs("theirs ours", "glue glue")
def test_views_and_databases(pair, t, path):
    one, other = pair
    one(f"CREATE DATABASE {t} COMMENT 'shop' LOCATION '{path}'")
    one(f"CREATE TABLE {t}.a STORED AS TEXTFILE AS SELECT array(1, 2) AS Items, named_struct('X', 1.5) AS s")
    one(f"CREATE VIEW {t}.v (Second, x) AS SELECT items[1], s.x FROM {t}.a")
    assert other(f"SELECT second, x FROM {t}.v") == [[2, "1.5"]]

    other(f"ALTER VIEW {t}.v AS SELECT 'new' AS word")
    assert one(f"SELECT * FROM {t}.v") == [["new"]]
    assert one(f"SHOW TABLES IN {t}") == [[t, "a", False], [t, "v", False]]
    other(f"DROP DATABASE {t} CASCADE")
    assert [t] not in one("SHOW DATABASES")


@pytest.mark.parametrize("kind", ["delta", "iceberg"])
@pairs("ours ours")
def test_a_lake_table(pair, kind, t):
    one, other = pair
    name = f"ice.default.{t}" if kind == "iceberg" else t
    one(f"CREATE TABLE {name} USING {kind} PARTITIONED BY (p) AS SELECT id, id % 2 AS p FROM range(3)")
    other(f"DELETE FROM {name} WHERE id = 0")
    other(f"ALTER TABLE {name} ADD COLUMNS (more STRING)")
    one(f"INSERT OVERWRITE {name} PARTITION (p = 1) VALUES (5, 'x')")
    assert other(f"SELECT * FROM {name}") == [[2, 0, None], [5, 1, "x"]]

    other(f"DROP TABLE {name}")
    assert one(f"SHOW TABLES LIKE '{t}'") == []


@pytest.mark.parametrize("kind", ["iceberg", *long("parquet")])
def test_concurrent_inserts_all_count(spark, ours, site, kind, t):
    if site.startswith("4"):
        # Over Derby this server deadlocks when lock and check_lock meet. It can compare and swap instead.
        spark.conf.set("spark.hadoop.iceberg.engine.hive.lock-enabled", "false")
    ours(f"CREATE TABLE {t} (n INT, p INT) USING {kind} PARTITIONED BY (p)")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(ours, [f"INSERT INTO {t} VALUES ({n}, 0)" for n in range(4)]))
    assert ours(f"SELECT n FROM {t}") == [[0], [1], [2], [3]]


@pytest.mark.long
def test_a_table_is_replaced_and_renamed_and_loses_its_statistics(spark, ours, theirs, t):
    spark.sql("SELECT 'a' AS n, 1 AS p").write.saveAsTable(t, partitionBy="p")
    spark.sql("SELECT 1 AS n, 2 AS q").write.saveAsTable(t, mode="overwrite", partitionBy="q")
    theirs(f"ANALYZE TABLE {t} COMPUTE STATISTICS")
    ours(f"ALTER TABLE {t} RENAME TO {t}_new")
    ours(f"INSERT INTO {t}_new VALUES (3, 2)")

    assert theirs(f"SELECT * FROM {t}_new") == [[1, 2], [3, 2]]
    assert "Statistics" not in [row[0] for row in theirs(f"DESCRIBE EXTENDED {t}_new")]


@pytest.mark.parametrize("integer", ["INT", "TINYINT"])
@pytest.mark.long
def test_hive_reads_our_avro(ours, theirs, integer, t):
    ours(f"CREATE TABLE {t} (N {integer}, At TIMESTAMP, c CHAR(2), s STRUCT<X: ARRAY<DECIMAL(2, 1)>>) STORED AS AVRO")
    for sql in [ours, theirs]:
        sql(f"INSERT INTO {t} VALUES (1, TIMESTAMP'2024-01-02 03:04:05', 'a', struct(array(1.5)))")
    for sql in [ours, theirs]:
        assert sql(f"SELECT * FROM {t}") == [[1, "2024-01-02 03:04:05", "a ", [["1.5"]]]] * 2


def test_a_mistaken_statement_changes_no_partition(ours, t, path):
    ours(f"CREATE TABLE {t} (n INT) STORED AS TEXTFILE PARTITIONED BY (p STRING) LOCATION '{path}'")
    ours(f"INSERT INTO {t} VALUES (1, 'a'), (2, NULL), (3, 'dropped')")
    ours(f"ALTER TABLE {t} DROP PARTITION (p = 'dropped')")

    for statement, why in {
        "ALTER TABLE {} DROP PARTITION (p)": "needs a value",
        "ALTER TABLE {} DROP PARTITION (p = '')": "is empty",
        "ALTER TABLE {} DROP PARTITION (p = 'b', p = 'a')": "twice",
        "ALTER TABLE {} DROP PARTITION (p = 'a'), PARTITION (p = 'b')": "no such partition",
        "ALTER TABLE {} ADD PARTITION (p = 'dropped') PARTITION (p = 'a')": "already exists",
        "INSERT OVERWRITE {} PARTITION (p = '') VALUES (4)": "is empty",
        "INSERT INTO {} VALUES (4, 'dropped')": "has files",
    }.items():
        with refused(why):
            ours(statement.format(t))
    assert ours(f"SELECT n FROM {t}") == [[1], [2]]


@pytest.mark.long
def test_a_refused_replacement_leaves_an_iceberg_table_whole(spark, ours, t, path):
    spark.conf.set("spark.hadoop.iceberg.engine.hive.lock-enabled", "false")
    ours(f"CREATE TABLE {t} USING iceberg LOCATION '{path}' AS SELECT 1 AS n")
    with refused("another format"):
        spark.range(1).write.saveAsTable(t, "parquet", "overwrite", path=path)

    ours(f"INSERT INTO {t} VALUES (2)")
    assert ours(f"SELECT * FROM {t}") == [[1], [2]]


@pytest.mark.long
def test_a_column_that_is_too_long_for_hive(ours, theirs, t):
    ours(f"CREATE TABLE {t} USING parquet AS SELECT 1 AS {'x' * 1100}")
    assert theirs(f"SELECT * FROM {t}") == ours(f"SELECT * FROM {t}") == [[1]]


@pytest.mark.long
def test_a_table_that_a_stream_fills(spark, ours, theirs, t, path):
    spark.sql("SELECT 1 AS n, 2 AS p").write.json(f"{path}/in")
    stream = spark.readStream.json(f"{path}/in", "n int, p int").writeStream.trigger(availableNow=True)
    stream.toTable(t, partitionBy="p", checkpointLocation=f"{path}/checkpoint").awaitTermination()
    assert ours(f"SELECT * FROM {t}") == theirs(f"SELECT * FROM {t}") == [[1, 2]]


def ask_glue(action, **request):
    headers = {
        "X-Amz-Target": f"AWSGlue.{action}",
        "Content-Type": "application/x-amz-json-1.1",
        # moto takes the service and the region from it.
        "Authorization": "AWS4-HMAC-SHA256 Credential=test/20270101/us-east-1/glue/aws4_request",
    }
    call = urllib.request.Request(os.environ["GLUE_ENDPOINT"], json.dumps(request).encode(), headers)
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(call) as answer:
        return json.loads(answer.read() or "{}")


def test_other_partitions_are_not_listed(glue, t):
    glue(f"CREATE TABLE {t} USING parquet PARTITIONED BY (p) AS SELECT 7 AS n, 1 AS p")
    with refused("nostore"):
        glue(f"ALTER TABLE {t} ADD PARTITION (p = 2) LOCATION 'nostore://bucket/p'")

    table = {"DatabaseName": "default", "TableName": t}
    storage = ask_glue("GetPartition", **table, PartitionValues=["1"])["Partition"]["StorageDescriptor"]
    elsewhere = {"Values": ["2"], "StorageDescriptor": {**storage, "Location": "nostore://bucket/p"}}
    ask_glue("CreatePartition", **table, PartitionInput=elsewhere)
    assert glue(f"SELECT n FROM {t} WHERE p % 2 = 1") == [[7]]
    with refused("nostore"):
        glue(f"SELECT n FROM {t}")


@pytest.mark.parametrize("catalog", ["ours", "glue"])
def test_partitions_that_a_join_does_not_choose_are_not_opened(request, site, catalog, t):
    sql = request.getfixturevalue(catalog)
    sql(f"CREATE TABLE {t} USING parquet PARTITIONED BY (day) AS SELECT id, int(id % 3) AS day FROM range(9)")
    sql(f"CREATE TABLE {t}_days USING parquet AS SELECT id AS day, id DIV 2 AS week FROM range(9)")
    broken = re.sub(r"/day=0/.*", "/broken", sql(f"SELECT _metadata.file_path FROM {t} WHERE day = 0")[0][0])
    sql(f"INSERT OVERWRITE DIRECTORY '{broken}' USING csv SELECT 'no Parquet'")
    sql(f"ALTER TABLE {t} ADD PARTITION (day = 5) LOCATION '{broken}'")

    assert sql(f"SELECT sum(id) FROM {t} s JOIN {t}_days d ON s.day = d.day WHERE week = 0") == [[21]]
    assert sql(f"SELECT sum(id) FROM {t} WHERE day = (SELECT max(day) FROM {t}_days WHERE week = 0)") == [[12]]
    with refused("broken"):
        sql(f"SELECT sum(id) FROM {t}")


@pytest.mark.long
def test_partitions_in_several_stores_and_formats(spark, ours, theirs, t, tmp_path):
    theirs(f"CREATE TABLE {t} (a INT, b INT) ROW FORMAT DELIMITED FIELDS TERMINATED BY ',' PARTITIONED BY (p INT)")
    ours(f"INSERT INTO {t} VALUES (1, 2, 0)")
    theirs(f"ALTER TABLE {t} SET SERDEPROPERTIES ('field.delim' = ';')")
    (tmp_path / "rows").write_text("3;4\n")
    ours(f"ALTER TABLE {t} ADD PARTITION (p = 1) LOCATION 'file:{tmp_path}'")

    for p, why in enumerate(["another format", "location of its own"]):
        with refused(why):
            ours(f"INSERT OVERWRITE {t} VALUES (0, 0, {p}), (0, 0, 5)")
    assert ours(f"SELECT * FROM {t}") == theirs(f"SELECT * FROM {t}") == [[1, 2, 0], [3, 4, 1]]
    assert len(set(spark.table(t).select(F.monotonically_increasing_id()).collect())) == 2
    assert len(spark.table(t).inputFiles()) == spark.table(t).rdd.count() == 2


@pytest.mark.parametrize(
    ("kind", "why"),
    [
        ("STORED AS SEQUENCEFILE", "SequenceFile"),
        ("USING parquet", "collation"),
        ("STORED AS RCFILE", "RCFile"),
        ("USING parquet CLUSTERED BY (n) INTO 2 BUCKETS", "bucketed"),
    ],
)
def test_other_kinds_are_refused_by_name(ours, theirs, kind, why, t):
    theirs(f"CREATE TABLE {t} (n STRING {'COLLATE utf8_lcase' * (why == 'collation')}) {kind}")
    with refused(why):
        ours(f"INSERT INTO {t} VALUES ('a')")
    if why != "bucketed":
        with refused(why):
            ours(f"SELECT * FROM {t}")
    ours(f"DROP TABLE {t}")


@pytest.mark.parametrize("site", ["2.3-hdfs"], indirect=True)
def test_a_transactional_table_is_refused(ours, theirs, t):
    """Metastore 4 does not let Spark create one."""
    kind = "STORED AS ORC CLUSTERED BY (n) INTO 2 BUCKETS TBLPROPERTIES ('transactional' = 'true')"
    test_other_kinds_are_refused_by_name(ours, theirs, kind, "transactional", t)


def test_a_metastore_that_is_away(spark, ours, path):
    key = "spark.hadoop.hive.metastore.uris"
    alive = spark.conf.get(key)
    with reserved_port() as port:
        spark.conf.set(key, f"thrift://127.0.0.1:{port}")
        with refused(f"no metastore answers at thrift://127.0.0.1:{port}"):
            ours("CREATE TABLE t AS SELECT 1 AS n")

        for kind in ["parquet", "delta"]:
            spark.range(1).write.save(f"{path}/{kind}", kind)
            assert ours(f"SELECT abs(id) FROM {kind}.`{path}/{kind}`") == [[0]]

        spark.conf.set(key, f"thrift://127.0.0.1:{port},{alive}")
        assert ["default"] in ours("SHOW DATABASES")


@pytest.mark.long
@pytest.mark.parametrize("kind", ["parquet", "iceberg"])
def test_a_metastore_without_get_table(on_4_0_1, kind, t):
    """Spark's own client cannot use it."""
    sql = on_4_0_1
    sql(f"CREATE TABLE {t} USING {kind} PARTITIONED BY (p) AS SELECT 1 AS n, 1 AS p")
    sql(f"ALTER TABLE {t} SET TBLPROPERTIES ('k' = 'v')")
    sql(f"INSERT OVERWRITE {t} PARTITION (p = 2) VALUES (2)")
    assert sql(f"SELECT * FROM {t}") == [[1, 1], [2, 2]]
    sql(f"DROP TABLE {t}")
    assert sql(f"SHOW TABLES LIKE '{t}'") == []


@pytest.mark.long
def test_one_partition_of_20000_is_read_without_listing_the_others(on_4_0_1, hdfs, t):
    sql = on_4_0_1
    sql(f"CREATE TABLE {t} (n INT, p INT) USING parquet PARTITIONED BY (p)")
    sql(f"INSERT INTO {t} SELECT 2, int(id) FROM range(20000)")
    assert len(sql(f"SHOW PARTITIONS {t}")) == 20_000

    # The NameNode logs each call before it answers.
    with hdfs.namenode.log.open() as log:
        log.seek(0, os.SEEK_END)
        assert sql(f"SELECT n FROM {t} WHERE p = 12345") == [[2]]
        calls = log.read()
    assert set(re.findall(rf"src=\S*/{t}/p=(\d+)", calls)) == {"12345"}
    assert not re.findall(rf"cmd=listStatus\s+src=\S*/{t}/?\s", calls)
