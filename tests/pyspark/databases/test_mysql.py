"""MySQL itself, which keeps a binary log for its replicas."""

import database
import pytest
from checks import fails, read, rows, server, spark, stored, tables, write


@pytest.fixture(autouse=True, params=["4m", "0"], ids=["small", "distributed"])
def only_one_table(request):
    spark.conf.set("spark.sql.files.openCostInBytes", request.param)
    server("DROP TABLE IF EXISTS t", "SET GLOBAL sql_require_primary_key = 0")
    yield
    assert tables() == {"t"}


def test_server_timezone():
    url = f"{database.URL}?serverTimezone=Asia/Shanghai"
    server("CREATE TABLE t (at datetime)")
    write(spark.sql("SELECT TIMESTAMP '2026-03-01 00:00:00' AS at"), "t", url=url)

    assert stored("t", "hour(at)") == [(8,)]
    assert rows(read("t", url=url).where("at < '2026-03-01 01:00:00'").selectExpr("hour(at)")) == [(0,)]


def test_session_variables():
    server("CREATE TABLE t AS SELECT repeat('x', 2000) AS s")
    frame = read(query="SELECT group_concat(s) AS s FROM t", sessionVariables="group_concat_max_len=9999")
    assert len(frame.first().s) == 2000


def test_filters_follow_the_collation():
    server("CREATE TABLE t (s varchar(9))", "INSERT INTO t VALUES ('paid'), ('Paid'), ('PAID'), ('open')")
    for condition in ["s = 'paid'", "s IN ('paid', 'x')", "s LIKE 'pa%'", "endswith(s, 'id')", "contains(s, 'ai')"]:
        assert read("t").where(condition).count() == 3, condition
    assert read("t").where("s <> 'paid'").count() == 1
    assert read("t", pushDownPredicate=False).where("s = 'paid'").count() == 1


def test_few_rights_and_required_primary_keys():
    clerk = {"user": "clerk", "password": "test"}
    server("CREATE TABLE t (id bigint PRIMARY KEY)", "SET GLOBAL sql_require_primary_key = 1")
    server("CREATE USER IF NOT EXISTS clerk IDENTIFIED BY 'test'", "GRANT SELECT, INSERT, CREATE ON test.* TO clerk")

    write(spark.range(9999, 10000), "t", **clerk)
    fails(lambda: write(spark.range(0, 10000, 1, 4), "t", **clerk), "Duplicate")
    assert stored("t") == [(9999,)]


def test_replicas_get_no_staging_table():
    server("CREATE TABLE t (id bigint)", "RESET BINARY LOGS AND GTIDS")
    write(spark.range(3), "t")
    write(spark.range(2), "t", "overwrite")

    events = str(server("SHOW BINLOG EVENTS"))
    assert "test.t" in events and "firesteel_stage" not in events
    assert stored("t") == [(0,), (1,)]


def test_floats_arrive_by_their_shortest_digits():
    server("CREATE TABLE t (a decimal(12, 2), b double, c int)")
    write(spark.sql("SELECT 1234567.9F AS a, 0.1F AS b, 2.5D AS c"), "t")
    assert stored("t", "concat(a), b, c") == [("1234567.90", 0.1, 3)]


def test_a_trigger_that_the_user_cannot_see():
    server("CREATE TABLE t AS SELECT 7 AS id", "CREATE TABLE notes AS SELECT 7 AS id")
    server("CREATE TRIGGER tidy AFTER DELETE ON t FOR EACH ROW DELETE FROM notes")
    server("CREATE USER IF NOT EXISTS etl IDENTIFIED BY 'test'", "GRANT SELECT, INSERT, DELETE, DROP ON test.t TO etl")

    write(spark.range(1), "t", "overwrite", truncate=True, user="etl", password="test")
    assert (stored("t"), stored("notes")) == ([(0,)], [(7,)])
    server("DROP TABLE notes")


def test_a_rollback_after_ddl():
    connection = spark._jvm.java.sql.DriverManager.getConnection(database.URL, database.credentials())
    connection.setAutoCommit(False)
    connection.createStatement().execute("CREATE TABLE t AS SELECT 1 AS id")
    connection.createStatement().execute("DELETE FROM t")
    connection.rollback()
    connection.close()
    assert stored("t") == [(1,)]
