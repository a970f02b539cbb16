"""Writes to a PostgreSQL that has an administrator. Each case begins with a table `t` of one row."""

import os
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import database
import pytest
from checks import fails, notices_until, read, rows, server, spark, stages, stored, write
from pyspark.sql import functions as F

CLERK = {"user": "clerk", "password": "test"}
POOLED = re.sub(r":\d+/", f":{os.environ['PGBOUNCER_PORT']}/", database.URL)
OLD = (1, "old")
NEW = (2, "new")
new = spark.sql("SELECT 2 AS id, 'new' AS name")
server("CREATE USER clerk PASSWORD 'test'")


@pytest.fixture(autouse=True, params=["4m", "0"], ids=["small", "distributed"])
def table(request):
    spark.conf.set("spark.sql.files.openCostInBytes", request.param)
    server("DROP PUBLICATION IF EXISTS everything; DROP SCHEMA IF EXISTS public, sandbox CASCADE")
    server("CREATE SCHEMA public; GRANT USAGE ON SCHEMA public TO clerk")
    server("CREATE TABLE t (id int, name text); INSERT INTO t VALUES (1, 'old')")
    yield
    assert stages() == []


def own_connection(url):
    return spark._jvm.java.sql.DriverManager.getConnection(url, database.credentials())


def wait_for(condition):
    deadline = time.monotonic() + 100
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


def test_search_path_in_the_url():
    server("CREATE SCHEMA sandbox; CREATE TABLE sandbox.t (LIKE t)")
    write(new, "t", "overwrite", url=f"{database.URL}?options=-c%20search_path=sandbox")
    assert (stored("public.t"), stored("sandbox.t")) == ([OLD], [NEW])


def test_several_hosts():
    url = database.URL.replace("//", f"//127.0.0.1:{os.environ['PGBOUNCER_PORT']},")
    write(new, "t", url=url, targetServerType="primary")
    fails(lambda: write(new, "t", url=url, targetServerType="secondary"))
    assert stored("t") == [OLD, NEW]


def test_truncate_spares_an_inheriting_table():
    server("CREATE TABLE archive () INHERITS (t); INSERT INTO archive TABLE t")
    fails(lambda: write(new, "t", "overwrite"), "inherit")
    write(new, "t", "overwrite", truncate=True)
    assert (stored("archive"), stored("ONLY t")) == ([OLD], [NEW])


def test_truncate_fires_sparks_triggers():
    server("""CREATE TABLE fired (event text);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN INSERT INTO fired VALUES (TG_OP); RETURN NULL; END';
        CREATE TRIGGER note AFTER INSERT OR DELETE OR TRUNCATE ON t EXECUTE FUNCTION note()""")
    write(new, "t", "overwrite", truncate=True)
    assert stored("fired") == [("INSERT",), ("TRUNCATE",)]


@pytest.mark.parametrize("schema_rights", ["USAGE", "ALL"])
@pytest.mark.parametrize(
    "obstacle",
    [
        "CREATE RULE keep AS ON DELETE TO t DO INSTEAD NOTHING",
        "ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY adds ON t FOR INSERT WITH CHECK (true)",
        "CREATE PUBLICATION everything FOR ALL TABLES",
        "REVOKE DELETE ON t FROM clerk",
    ],
    ids=["rule", "policy", "publication", "right"],
)
def test_truncate_where_delete_would_not_do(obstacle, schema_rights):
    server(f"GRANT ALL ON t TO clerk; GRANT {schema_rights} ON SCHEMA public TO clerk", obstacle)
    write(new, "t", "overwrite", truncate=True, **CLERK)
    assert stored("t") == [NEW]


def test_cascade_truncate_needs_truncate():
    server("ALTER TABLE t ADD PRIMARY KEY (id); CREATE TABLE child (id int REFERENCES t); INSERT INTO child VALUES (1)")
    fails(lambda: write(new, "t", "overwrite", cascadeTruncate=True))
    assert (stored("t"), stored("child")) == ([OLD], [(1,)])


def test_an_overwrite_below_a_view_rounds_nothing():
    server("CREATE VIEW v AS TABLE t")
    fails(lambda: write(new.withColumn("id", F.lit(0.49)), "t", "overwrite"))
    assert stored("t") == [OLD]


def test_a_user_who_may_only_insert_writes_atomically():
    server("GRANT INSERT ON t TO clerk; ALTER TABLE t ADD CHECK (id < 20000)")
    fails(lambda: write(spark.range(0, 20001, 1, 4), "t", **CLERK), "check")
    write(new.where("false"), "t", **CLERK)
    write(new, "t", **CLERK)
    assert stored("t") == [OLD, NEW]


def test_a_subscriber_goes_on():
    login = database.credentials()
    source = database.URL.removeprefix("jdbc:").replace("//", f"//{login['user']}:{login['password']}@")
    server("CREATE DATABASE replica", "CREATE PUBLICATION everything FOR ALL TABLES")
    server("SELECT pg_create_logical_replication_slot('copy', 'pgoutput')")
    with database.connect(database.URL.replace("/test", "/replica")) as replica:
        replica.execute("CREATE TABLE t (id int, name text)")
        replica.execute(f"""CREATE SUBSCRIPTION copy CONNECTION '{source}' PUBLICATION everything
            WITH (create_slot = false, copy_data = false)""")

        write(new, "t")
        write(new, "t", "overwrite")
        server("INSERT INTO t VALUES (1, 'old')")
        wait_for(lambda: database.execute(replica, "TABLE t ORDER BY id") == [OLD, NEW])
        replica.execute("DROP SUBSCRIPTION copy")
    server("DROP DATABASE replica WITH (FORCE)")


def test_staged_rows_are_private():
    server("ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO clerk")
    with ThreadPoolExecutor() as pool, database.connect() as holder, database.connect() as clerk:
        holder.execute("BEGIN; LOCK t IN SHARE MODE")
        writer = pool.submit(write, new, "t")
        wait_for(lambda: server("SELECT 1 FROM pg_locks WHERE NOT granted"))
        assert stages()

        clerk.execute("SET ROLE clerk")
        readable = database.execute(
            clerk, "SELECT table_name FROM information_schema.tables WHERE table_schema = 'public'"
        )
        assert [row for (name,) in readable for row in database.execute(clerk, f"TABLE {name}")] == []
    writer.result()


def test_a_poolers_connections_stay_as_they_were():
    server("CREATE SCHEMA sandbox; CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE sandbox.t (LIKE t, m mood)")
    state = """SELECT current_setting('statement_timeout'), current_setting('lock_timeout'), current_schema(),
        (SELECT count(*) FROM pg_prepared_statements), (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory')"""
    with database.connect(POOLED) as one, database.connect(POOLED) as other:
        one.prepare_threshold = None
        with one.transaction():
            before = database.execute(other, state)

        pooled = {"url": POOLED, "queryTimeout": 90, "currentSchema": "sandbox"}
        write(new, "t", **pooled)
        write(new, "t", **pooled)
        assert rows(read("t", **pooled)) == [(*NEW, None)] * 2

        fails(lambda: own_connection(f"{POOLED}?currentSchema=sandbox"))
        assert [database.execute(one, state) for _ in range(8)] == [before] * 8


def test_dbtable_is_any_from_clause():
    assert rows(read("t JOIN (SELECT 1 AS id, 5 AS n) u USING (id)")) == [(*OLD, 5)]
    assert rows(read("t AS x")) == [OLD]
    assert rows(read("generate_series(1, 2)")) == [(1,), (2,)]


def test_a_query_keeps_its_order():
    frame = read(query="SELECT generate_series(1, 30000) AS id ORDER BY id DESC").where("id % 7 > 0")
    assert frame.first().id == 30000
    assert rows(frame.agg(F.first("id"), F.last("id"))) == [(30000, 1)]


def test_driver_manager():
    connection = spark._jvm.java.sql.DriverManager.getConnection(database.URL, *database.credentials().values())
    connection.setAutoCommit(False)
    assert connection.createStatement().executeUpdate("DELETE FROM t") == 1
    connection.rollback()

    statement = connection.prepareStatement("UPDATE t SET name = ?")
    statement.setString(1, "it's \\ ?")
    statement.executeUpdate()
    connection.commit()
    connection.close()
    assert stored("t") == [(1, "it's \\ ?")]


def test_a_transaction_writes_the_tables_that_it_has_joined():
    server("CREATE TABLE u AS SELECT 1 AS id, 5 AS n")
    joined = read("t").join(read("u"), "id")
    spark.sql("START TRANSACTION")
    write(joined.select("id", "name"), "t")
    write(joined.select("id", "n"), "u")
    spark.sql("COMMIT")
    assert (stored("t"), stored("u")) == ([OLD] * 2, [(1, 5)] * 2)


@pytest.mark.parametrize(("fraction", "digits"), [("7", 1), ("97", 6)])
def test_an_overwrite_replaces_a_table_only_if_it_would_round_a_time(fraction, digits):
    server("CREATE TABLE u (at timestamptz(1))")
    write(spark.sql(f"SELECT TIMESTAMP '2020-01-01 23:59:59.{fraction}' AS at"), "u", "overwrite")
    assert stored("u", "extract(day FROM at)") == [(1,)]
    assert stored("information_schema.columns WHERE table_name = 'u'", "datetime_precision") == [(digits,)]


def test_driver_manager_keeps_its_schema_and_its_transaction_mode():
    server("CREATE SCHEMA sandbox; CREATE TABLE sandbox.t AS TABLE t")
    connection = own_connection(f"{database.URL}?currentSchema=sandbox")
    connection.setAutoCommit(False)
    connection.createStatement().execute("RESET search_path; INSERT INTO t VALUES (2, 'new'); COMMIT")
    run = connection.createStatement().execute
    fails(lambda: run("SAVEPOINT s; SELECT 1 / 0"))
    run("ROLLBACK TO s")
    fails(lambda: run("SELECT 1 / 0"))
    run("-- nothing")
    fails(connection.commit, "aborted")
    fails(lambda: run("CREATE TABLE d (n int UNIQUE INITIALLY DEFERRED); INSERT INTO d VALUES (1), (1); COMMIT"))
    run("DELETE FROM t")
    connection.rollback()
    connection.close()
    assert (stored("public.t"), stored("sandbox.t")) == ([OLD], [OLD, NEW])


def test_driver_manager_follows_a_transaction_that_sql_has_begun():
    connection = own_connection(database.URL)
    statement = connection.createStatement()
    statement.execute("BEGIN")
    statement.addBatch("DELETE FROM t")
    statement.executeBatch()
    statement.execute("ROLLBACK")

    statement.execute("BEGIN; INSERT INTO t VALUES (2, 'new')")
    connection.setAutoCommit(False)
    connection.commit()
    connection.close()
    assert stored("t") == [OLD, NEW]


def test_each_stream_has_its_own_write_id():
    both = threading.Barrier(2, timeout=100)

    def start(name):
        def append(*_):
            spark.conf.set("firesteel.write.id", name)
            both.wait()
            write(new, "t")

        return (
            spark.readStream.load(format="rate-micro-batch", rowsPerBatch=1)
            .writeStream.foreachBatch(append)
            .trigger(once=True)
            .start()
        )

    for names in (["a", "b"], ["a", "c"]):
        for query in [start(name) for name in names]:
            query.awaitTermination()
    assert spark.conf.get("firesteel.write.id", None) is None
    assert stored("t") == [OLD, NEW, NEW, NEW]


def test_an_overwrite_keeps_the_date_where_the_table_had_a_time_of_day():
    server("CREATE TABLE times (at time)")
    write(spark.sql("SELECT TIMESTAMP '2020-01-02 12:04:05' AS at"), "times", "overwrite")
    assert server("SELECT at::date::text FROM times") == [("2020-01-02",)]


@pytest.mark.parametrize(
    "kind, value",
    [
        ("name", "repeat('x', 70)"),
        ("numeric(5, -2)", "1234567BD"),
        ('"char"', "'yes'"),
        ("interval day", "'1 day 02:00:00'"),
        ("timestamptz(0)[]", "array(TIMESTAMP '2020-01-02 03:04:05.678')"),
        ("time[]", "array(TIMESTAMP '2020-01-02 03:04')"),
    ],
)
def test_an_overwrite_keeps_no_type_that_cuts_values(kind, value):
    server(f"CREATE TABLE cut (v {kind}); CREATE VIEW of_cut AS TABLE cut")
    new = spark.sql(f"SELECT {value} AS v")
    fails(lambda: write(new, "cut", "overwrite"), "cuts values")

    server("DROP VIEW of_cut")
    write(new, "cut", "overwrite")
    assert read("cut").collect() == new.collect()
    server("DROP TABLE cut")


def test_a_time_of_day_that_others_depend_on_takes_no_date():
    server("CREATE TABLE hours AS SELECT time '12:04' AS at; CREATE VIEW of_hours AS TABLE hours")
    write(read("hours"), "hours", "overwrite")
    dated = spark.sql("SELECT TIMESTAMP '2020-01-02 03:04' AS at")
    fails(lambda: write(dated, "hours", "overwrite"), "TIME to TIMESTAMP")
    assert server("SELECT at::text FROM hours") == [("12:04:00",)]


def test_an_overwrite_tells_of_kept_types_that_parse_strings():
    server("""CREATE TYPE size AS ENUM ('big');
        CREATE TABLE kept (tags text[], size size, exact timestamptz, doc jsonb, day text);
        CREATE VIEW of_kept AS TABLE kept""")
    values = "array('a'), 'big', now(), '[1,2]', 'x'"
    write(spark.sql(f"SELECT {values}").toDF(*read("kept").columns), "kept", "overwrite")

    assert stored("kept", "doc::text") == [("[1, 2]",)]
    assert re.findall(r"kept\.(\w+) keeps", notices_until("kept.doc keeps its type jsonb")) == ["doc"]


@pytest.mark.parametrize("kind", ["timestamptz(0)", "timestamp(2)", "second"])
def test_an_overwrite_rounds_no_time(kind):
    server(f"""DROP DOMAIN IF EXISTS second; CREATE DOMAIN second AS timestamptz(0);
        CREATE TABLE coarse (at {kind}); CREATE VIEW of_coarse AS TABLE coarse""")
    whole, fine = (spark.sql(f"SELECT TIMESTAMP '2031-01-02 03:04:05{part}' AS at") for part in ["", ".678"])
    write(whole, "coarse", "overwrite")
    fails(lambda: write(fine, "coarse", "overwrite"), "rounding the times of at")
    assert read("coarse").collect() == whole.collect()

    write(fine, "coarse", "overwrite", truncate=True)
    server("DROP VIEW of_coarse")
    write(fine, "coarse", "overwrite")
    assert read("coarse").collect() == fine.collect()
    server("DROP TABLE coarse")


def test_a_query_may_call_a_function_that_writes():
    server("""CREATE FUNCTION report() RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN
        CREATE TEMP TABLE scratch AS SELECT generate_series(1, 20000) AS n;
        RETURN QUERY TABLE scratch; END $$;
        CREATE FUNCTION add() RETURNS int LANGUAGE sql AS $$ INSERT INTO t VALUES (2, 'new') RETURNING id $$""")
    assert rows(read(query="SELECT n FROM report() n").selectExpr("sum(n + 0)")) == [(200_010_000,)]

    fails(read(query="SELECT add()", readOnly=True).collect, "read-only")
    fails(read(query="SELECT add()").first, "a retry would repeat")
    assert stored("t") == [OLD]
    assert read(query="SELECT add()", readOnly=False).first() == (2,)
    assert stored("t") == [OLD, NEW]
