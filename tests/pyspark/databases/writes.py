"""Writing: modes, transactions, write ids, and what a failure leaves."""

from decimal import Decimal

import database
from checks import KIND, fails, read, rows, run, same, server, spark, stages, stored, tables, write


def numbers(*values):
    return spark.createDataFrame([(value,) for value in values], "n int")


def failing_late(count):
    """Its last row fails, in another partition than the first."""
    return spark.range(count, numPartitions=2).selectExpr(f"int(if(id = {count - 1}, raise_error('late'), id)) AS n")


def test_modes():
    write(numbers(1), "modes", "error")
    fails(lambda: write(numbers(2), "modes", "error"), "TABLE_OR_VIEW_ALREADY_EXISTS")
    write(numbers(2), "modes", "ignore")
    numbers(3).write.jdbc(database.URL, "modes", "append", database.credentials())
    write(numbers(4), "modes", atomic=False)
    same(stored("modes"), [(1,), (3,), (4,)])
    write(spark.sql("SELECT 'a' AS other"), "modes", "overwrite")
    same(stored("modes", "other"), [("a",)])
    write(spark.sql("SELECT string(NULL) AS other"), "modes", "overwrite")
    same(stored("modes"), [(None,)])
    write(numbers().limit(0), "modes", "overwrite")
    same(stored("modes", "n"), [])


def test_overwriting_the_table_that_is_read_keeps_its_rows():
    write(spark.range(20_000), "own")
    write(read("own").selectExpr("id + 1 AS id"), "own", "overwrite")
    write(read("own").selectExpr("id", "id * 2 AS twice"), "own", "overwrite")
    same(server("SELECT count(*), min(id), max(twice) FROM own"), [(20_000, 1, 40_000)])


def test_a_failure_in_the_second_partition_keeps_the_old_rows():
    write(numbers(-1), "kept")
    for mode in ["append", "overwrite"]:
        fails(lambda mode=mode: write(failing_late(20), "kept", mode), "late")
    fails(lambda: write(failing_late(20), "never"), "late")
    same(stored("kept"), [(-1,)])
    assert "never" not in tables()


def test_an_overwrite_keeps_indexes_and_views():
    server("CREATE TABLE indexed (id int PRIMARY KEY, n int)", "CREATE UNIQUE INDEX by_n ON indexed (n)")
    write(spark.sql("SELECT 1L AS id, 1 AS n, 'a' AS more"), "indexed", "overwrite")
    fails(lambda: server("INSERT INTO indexed VALUES (1, 2, 'b')"))
    fails(lambda: server("INSERT INTO indexed VALUES (2, 1, 'b')"))
    server("CREATE VIEW over_it AS SELECT id FROM indexed")
    write(spark.sql("SELECT 5 AS id, 5 AS n, 'b' AS more"), "indexed", "overwrite")
    same(stored("over_it"), [(5,)])
    server("CREATE TABLE parent (n int PRIMARY KEY)", "INSERT INTO parent VALUES (1)")
    server(
        "CREATE TABLE child (n int, FOREIGN KEY (n) REFERENCES parent (n) ON DELETE CASCADE)",
        "INSERT INTO child VALUES (1)",
    )
    fails(lambda: write(numbers(1), "parent", "overwrite"), "foreign keys")
    same(stored("child"), [(1,)])


def test_the_server_converts_text_and_fills_in_defaults():
    types = {
        "postgresql": ["uuid", "jsonb", "mood"],
        "mariadb": ["uuid", "json", "enum('sad', 'ok')"],
        "sqlite": ["text"] * 3,
    }[KIND]
    if KIND == "postgresql":
        server("CREATE TYPE mood AS ENUM ('sad', 'ok')")
    server("CREATE TABLE typed (id {}, doc {}, mood {}, short varchar(3), filled int DEFAULT 7)".format(*types))
    uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
    write(spark.sql(f"""SELECT 'ok' AS MOOD, '{uuid}' AS Id, '{{"a": 1}}' AS doc"""), "typed")
    same(rows(read("typed")), [(uuid, '{"a": 1}', "ok", None, 7)])
    fails(lambda: write(spark.sql("SELECT 'ok' AS modd"), "typed"), "modd", "did you mean mood")
    if KIND != "sqlite":
        fails(
            lambda: write(spark.sql("SELECT 'ok' AS mood, 'long' AS short"), "typed"),
            "column",
            "short",
            "No table has changed",
        )
        fails(lambda: write(spark.sql("SELECT 'so so' AS mood"), "typed"), "column", "mood")
        fails(lambda: write(spark.sql("SELECT 3000000000 AS filled"), "typed"), "column", "filled")
    same(len(stored("typed")), 1)


def test_names_and_values_stay_text():
    column, text = "a\"b`c'; DROP TABLE x; --", "'); DROP TABLE x; --\\' \" ` %s ?"
    table = '"odd ""table"" `name`"'
    write(spark.createDataFrame([(text, Decimal("1.50"))], "a string, d decimal(5,2)").toDF(column, "Select"), table)
    frame = read(table)
    same(frame.columns, [column, "Select"])
    renamed = frame.toDF("a", "d")
    same(rows(renamed.filter(renamed.a == text)), [(text, Decimal("1.50"))])


def test_a_transaction_publishes_all_its_tables_or_none():
    server("CREATE TABLE one (n int PRIMARY KEY)", "INSERT INTO one VALUES (0)")
    spark.sql("START TRANSACTION")
    write(numbers(1), "one")
    write(numbers(1), "two")
    write(numbers(2), "two")
    fails(lambda: read("one").collect(), "COMMIT")
    fails(lambda: numbers(1).write.parquet("files"), "transaction")
    fails(lambda: write(numbers(1), "t", url="jdbc:sqlite:elsewhere.db"), "together")
    same((stored("one"), "two" in tables()), ([(0,)], False))
    spark.sql("COMMIT")
    same((stored("one"), stored("two")), ([(0,), (1,)], [(1,), (2,)]))

    spark.sql("START TRANSACTION")
    spark.sql("INSERT OVERWRITE db.two VALUES (9)")
    write(numbers(9), "three")
    spark.sql("INSERT INTO db.one VALUES (1)")
    fails(lambda: spark.sql("COMMIT"), "No table has changed")
    spark.sql("START TRANSACTION")
    spark.sql("DELETE FROM db.two")
    spark.sql("ROLLBACK")
    same((stored("two"), "three" in tables()), ([(1,), (2,)], False))


def test_a_write_with_an_id_is_there_once():
    for _ in range(2):
        write(numbers(1), "once", writeId="first")
    write(numbers(2), "once", writeId="second")
    for _ in range(2):
        spark.conf.set("firesteel.write.id", "night 1")
        write(numbers(3), "once")
        write(numbers(4), "once")
    spark.conf.unset("firesteel.write.id")
    same(stored("once"), [(1,), (2,), (3,), (4,)])


def test_a_resumed_write_sends_only_what_is_missing():
    count, wide = 30_000, "repeat('x', 1000) AS text"
    frame = spark.range(count, numPartitions=1)
    options = {"writeId": "long", "resume": True, "keys": "n"}
    server(
        "CREATE TABLE resumed (n bigint PRIMARY KEY, text text)",
        f"INSERT INTO resumed VALUES ({count - 1}, 'in the way')",
    )
    fails(lambda: write(frame.selectExpr("id AS n", wide), "resumed", **options), "No table has changed")
    assert stages()
    server("DELETE FROM resumed")
    if KIND == "mariadb":
        # A row that is sent again would lose its mark.
        server(f"UPDATE {stages()[0]} SET text = 'kept' WHERE n = 0")
    elif KIND == "postgresql":
        server(f"ALTER TABLE {stages()[0]} ADD CHECK (n <> 0) NOT VALID")
    # Its last rows differ from those of the first try.
    write(frame.selectExpr(f"if(id = {count - 1}, -1, id) AS n", wide), "resumed", **options)
    same(server("SELECT count(*), min(n), max(n) FROM resumed"), [(count, -1, count - 2)])
    if KIND == "mariadb":
        same(server("SELECT text FROM resumed WHERE n = 0"), [("kept",)])
    fails(lambda: write(numbers(1), "resumed", resume=True), "writeId")


def test_num_partitions_and_a_cached_read():
    write(spark.range(1000).repartition(6), "cached", numPartitions=1)
    cached = read("cached").cache()
    same(cached.count(), 1000)
    write(spark.range(5), "cached")
    same((cached.count(), read("cached").count()), (1000, 1005))


run(globals())
