"""MySQL itself, which keeps a binary log for its replicas."""

import database
import pytest
from checks import fails, notices_until, read, rows, server, spark, sql, stored, tables, write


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


def test_the_servers_own_zone():
    options = {"connectionTimeZone": "SERVER", "sessionVariables": "time_zone='+08:00'"}
    server("CREATE TABLE t (at datetime)")
    write(spark.sql("SELECT TIMESTAMP '2026-03-01 00:00:00' AS at"), "t", **options)

    assert stored("t", "hour(at)") == [(8,)]
    assert rows(read("t", **options).where("at < '2026-03-01 01:00:00'").selectExpr("hour(at)")) == [(0,)]
    assert read("t", connectionTimeZone="SERVER").count() == 1


@pytest.mark.parametrize("is_staged", [False, True], ids=["spooled", "staged"])
def test_truncate_counts_from_one_again(is_staged):
    def overwrite(*names):
        frame = spark.createDataFrame([(name,) for name in names], "name string")
        options = {"keys": "name", "onConflict": "ignore"} if is_staged else {}
        write(frame, "t", "overwrite", truncate=True, **options)

    server("CREATE TABLE t (id int AUTO_INCREMENT PRIMARY KEY, name varchar(3) UNIQUE)")
    server("INSERT INTO t VALUES (70, 'old')")
    fails(lambda: overwrite("a", "too long"), "No table has changed")
    assert stored("t") == [(70, "old")]

    overwrite("a", "b")
    server("INSERT INTO t (name) VALUES ('c')")
    assert stored("t", "id") == [(1,), (2,), (3,)]


def test_a_filter_that_asks_for_bytes_gets_them():
    server("CREATE TABLE t (id int PRIMARY KEY, state text)")
    server("INSERT INTO t VALUES (1, 'paid'), (2, 'PAID')")
    for condition in [
        "state COLLATE UTF8_BINARY = 'paid'",
        "state IN ('paid' COLLATE UTF8_BINARY, 'open')",
        "state COLLATE UTF8_BINARY LIKE 'pa%'",
    ]:
        assert spark.sql(f"SELECT id FROM db.t WHERE {condition}").collect() == [(1,)], condition


def create_states():
    server("CREATE TABLE t (id int PRIMARY KEY, state text, code text COLLATE utf8mb4_bin)")
    server("INSERT INTO t VALUES (1, 'paid', 'a'), (2, 'PAID', 'a'), (3, 'paid', 'A'), (4, 'open', 'a')")


@pytest.mark.parametrize(
    ("condition", "ids"),
    [
        ("code = 'a' AND state = 'paid'", [1, 2]),
        ("state <> 'paid'", [4]),
        ("state LIKE 'pa%' AND id + 0 < 3", [1, 2]),
        ("state IN ('paid', 'x') AND state IN ('PAID', 'open')", [1, 2, 3]),
        ("state IN ('paid', 'open', 'x', 'y') AND state NOT IN ('PAID', 'z', 'w', 'v')", [4]),
        ("state = (SELECT min('open') FROM range(2))", [4]),
        ("code = (SELECT min('a') FROM range(2))", [1, 2, 4]),
        ("CAST(state AS BINARY) = (SELECT CAST(min('paid') AS BINARY) FROM range(2))", [1, 3]),
    ],
)
def test_a_condition_changes_the_rows_that_it_finds(condition, ids):
    create_states()
    assert sql(f"SELECT id FROM db.t WHERE {condition}") == [(id,) for id in ids]
    assert sql(f"UPDATE db.t SET id = id WHERE {condition}") == [(len(ids),)]
    spark.sql(f"DELETE FROM db.t WHERE {condition}")
    assert stored("t", "id") == [(id,) for id in range(1, 5) if id not in ids]


def test_a_subquery_is_not_compared_by_bytes_where_the_collation_finds_other_rows():
    create_states()
    paid = "(SELECT min('paid') FROM range(2))"
    for statement in [
        f"SELECT * FROM db.t WHERE state = {paid}",
        f"SELECT * FROM (SELECT state AS s FROM db.t) v JOIN range(1) WHERE {paid} <> v.s",
        f"DELETE FROM db.t WHERE state = {paid}",
    ]:
        fails(lambda statement=statement: sql(statement), "comparing state with a subquery")
    assert len(stored("t")) == 4


def test_a_merge_is_refused_where_the_collation_finds_other_rows():
    create_states()
    merge = "MERGE INTO db.t t USING range(5) s ON t.id = s.id"
    for rest in ["WHEN MATCHED AND t.state = 'paid' THEN DELETE", "AND state IN ('paid') WHEN MATCHED THEN DELETE"]:
        fails(lambda rest=rest: sql(f"{merge} {rest}"), "MERGE compares the bytes of state")

    spark.sql(f"{merge} WHEN MATCHED AND t.state = 'open' THEN DELETE")
    assert stored("t", "id") == [(1,), (2,), (3,)]


def test_a_merge_matches_the_keys_that_a_join_matches():
    create_states()
    source = "(SELECT 'PAID' state) s ON t.state = s.state"
    assert sql(f"SELECT id FROM db.t t JOIN {source}") == [(2,)]
    spark.sql(f"MERGE INTO db.t t USING {source} WHEN MATCHED THEN DELETE")
    assert stored("t", "id") == [(1,), (3,), (4,)]


def test_an_overwrite_tells_that_json_is_parsed():
    server("CREATE TABLE t (note longtext, doc json)")
    write(spark.sql("SELECT 'a' AS note, '[1,2]' AS doc"), "t", "overwrite")

    assert stored("t") == [("a", "[1, 2]")]
    assert "t.note keeps" not in notices_until("t.doc keeps its type json")


def test_a_query_may_fill_a_temporary_table():
    server(
        "CREATE TABLE t (id int)",
        "DROP FUNCTION IF EXISTS seven",
        """CREATE FUNCTION seven() RETURNS int DETERMINISTIC
           BEGIN CREATE TEMPORARY TABLE scratch AS SELECT 7 AS n; RETURN (SELECT n FROM scratch); END""",
    )
    assert rows(read(query="SELECT seven() AS n", readOnly=False)) == [(7,)]


def test_a_query_changes_no_table_unasked():
    server(
        "CREATE TABLE t (id int)",
        "DROP FUNCTION IF EXISTS added",
        "CREATE FUNCTION added() RETURNS int DETERMINISTIC BEGIN INSERT INTO t VALUES (1); RETURN 1; END",
    )
    fails(lambda: rows(read(query="SELECT added() AS n")), "a retry would repeat")
    assert stored("t") == []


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
