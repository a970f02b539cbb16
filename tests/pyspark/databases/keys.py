"""Key-value operations, from DataFrames and from SQL."""

from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal

import database
from checks import KIND, fails, plan, read, rows, run, same, server, spark, sql, stored, write


def accounts():
    server(
        "DROP TABLE IF EXISTS kv",
        "CREATE TABLE kv (id varchar(9) PRIMARY KEY, version int NOT NULL, name varchar(9) DEFAULT 'none', hits bigint)",
        "INSERT INTO kv VALUES ('a', 2, 'first', 10), ('b', 1, 'second', NULL)",
    )


def values(columns, *tuples):
    return spark.sql(f"SELECT * FROM VALUES {', '.join(tuples)} AS v({columns})")


A, B = ("a", 2, "first", 10), ("b", 1, "second", None)


def test_conflicts():
    new = values("id, version", "('a', 1)", "('c', 1)")
    c = ("c", 1, "none", None)
    for how, expected in [("ignore", A), ("replace", ("a", 1, "none", None)), ("update", ("a", 1, "first", 10))]:
        accounts()
        write(new, "kv", keys="ID", onConflict=how)
        same(stored("kv"), [expected, B, c])
    accounts()
    fails(lambda: write(new, "kv", keys="id"), "onConflict")
    fails(lambda: write(new, "kv", keys="version", onConflict="update"), "no primary key or unique index")
    fails(lambda: write(new, "kv", onConflict="merge"), "fail, ignore, replace or update")
    fails(lambda: write(values("id, version", "(string(NULL), 1)"), "kv", onConflict="update"), "id has a NULL")
    same(stored("kv"), [A, B])
    write(values("id, name", "('b', 'only')"), "kv", onConflict="update")
    write(values("id, version, name", "('a', 9, 'this')"), "kv", updateColumns="name")
    same(stored("kv"), [("a", 2, "this", 10), ("b", 1, "only", None)])


def test_a_condition_sees_the_old_row_for_all_columns():
    accounts()
    write(
        values("id, version, name", "('a', 2, 'stale')", "('b', 5, 'fresh')"), "kv", updateWhere="version < new.version"
    )
    same(stored("kv"), [A, ("b", 5, "fresh", None)])
    for wrong in ["1 = 1; DROP TABLE kv", "(SELECT 1) = 1", "verison < 1"]:
        fails(lambda wrong=wrong: write(values("id, version", "('a', 3)"), "kv", updateWhere=wrong))
    same(stored("kv"), [A, ("b", 5, "fresh", None)])


def test_a_key_twice_in_the_rows():
    accounts()
    write(values("id, hits", "('a', 1)", "('a', 2)", "('b', 4)"), "kv", increment="hits")
    same(stored("kv", "id, hits"), [("a", 13), ("b", 4)])
    twice = values("id, version, hits", "('c', 7, 1)", "('c', 9, 1)", "('c', 8, 1)")
    fails(lambda: write(twice, "kv", onConflict="update"), "(id)=(c)", "sequenceBy")
    fails(lambda: write(twice, "kv", onConflict="update", sequenceBy="hits"), "(id)=(c)", "tie")
    write(twice, "kv", increment="hits", sequenceBy="version")
    same(stored("kv")[2], ("c", 9, "none", 3))
    money = values("k, amount", "('x', 0.10)", "('x', 0.20)", "('X', 1.00)")
    for _ in range(2):
        write(money, "sums", keys="k", increment="amount")
    same(rows(read("sums")), [("X", Decimal("2.00")), ("x", Decimal("0.60"))])


def test_counters_of_concurrent_writers_add_up():
    server("CREATE TABLE counters (id bigint PRIMARY KEY, hits bigint)")
    ones = spark.range(20).selectExpr("id", "1 AS hits")
    ones.createOrReplaceTempView("ones")
    merge = "MERGE INTO db.counters c USING ones o ON c.id = o.id WHEN MATCHED THEN UPDATE SET hits = c.hits + 1 WHEN NOT MATCHED THEN INSERT *"
    with ThreadPoolExecutor(4) as pool:
        list(
            pool.map(lambda turn: spark.sql(merge) if turn % 2 else write(ones, "counters", increment="hits"), range(8))
        )
    same(server("SELECT count(*), min(hits), max(hits) FROM counters"), [(20, 8, 8)])


def test_merge_update_and_delete():
    accounts()
    server("INSERT INTO kv VALUES ('c', 1, 'third', 3), ('d', 1, 'fourth', 4)")
    values("id, version", "('a', 3)", "('b', 0)", "('c', 1)", "('e', 1)").createOrReplaceTempView("changes")
    counts = sql("""MERGE INTO db.kv t USING changes s ON t.id = s.id
        WHEN MATCHED AND s.version > t.version THEN UPDATE SET version = s.version, name = upper(t.name) || t.version
        WHEN MATCHED AND s.version = 0 THEN DELETE
        WHEN NOT MATCHED THEN INSERT (id, version) VALUES (id, version)
        WHEN NOT MATCHED BY SOURCE THEN UPDATE SET hits = hits * 2""")
    same(counts, [(4, 2, 1, 1)])
    same(stored("kv"), [("a", 3, "FIRST2", 10), ("c", 1, "third", 3), ("d", 1, "fourth", 8), ("e", 1, "none", None)])
    twice = "MERGE INTO db.kv t USING (SELECT 'a' AS id FROM range(2)) s ON t.id = s.id WHEN MATCHED THEN UPDATE SET hits = 0"
    fails(lambda: sql(twice), "MERGE_CARDINALITY_VIOLATION")
    # MySQL's collation ignores the case.
    updated = sql("UPDATE db.kv SET hits = version, version = hits WHERE name = 'first2' OR hits < 5")
    same(updated, [(1 if KIND in ("postgresql", "sqlite") else 2,)])
    same(sql("DELETE FROM db.kv WHERE id IN (SELECT id FROM changes WHERE version <> 1) OR hits IS NULL"), [(2,)])
    same(stored("kv"), [("c", 3, "third", 1), ("d", 1, "fourth", 8)])

    spark.sql("START TRANSACTION")
    spark.sql("UPDATE db.kv SET hits = hits + 1")
    server("UPDATE kv SET hits = 100 WHERE id = 'c'")
    fails(lambda: spark.sql("COMMIT"), "another transaction")
    same(stored("kv", "hits"), [(100,), (8,)])


def test_partitions_and_range_scans():
    events = spark.range(30).selectExpr(
        "id % 3 AS device", "timestamp_seconds(id * 86400 + 1) AS at", "if(id < 20, 'eu', 'us') AS region"
    )

    def writer(frame):
        return frame.write.format("jdbc").options(**database.options("events", keys="region, device, at"))

    writer(events.filter("region = 'eu'")).partitionBy("region").save()
    writer(events.filter("region = 'us'")).mode("append").save()
    scan = (
        read("events")
        .filter("region = 'us' AND device = 1 AND at >= '1970-01-24' AND at < '1970-02-01'")
        .selectExpr("day(at)")
    )
    same(rows(scan), [(26,), (29,)])
    query = plan(scan).partition("query=")[2].splitlines()[0]
    if KIND == "postgresql":
        same(server("SELECT count(DISTINCT tableoid) FROM events"), [(2,)])
        same(str(server("SET enable_seqscan = off", f"EXPLAIN {query}")).count(" on events_part_"), 1)
        assert "Index Cond" in str(server(f"EXPLAIN {query}"))
    elif KIND == "mariadb":
        same(server(f"EXPLAIN PARTITIONS {query}")[0][3].count("p"), 1)
    else:
        assert "USING" in str(server(f"EXPLAIN QUERY PLAN {query}"))


run(globals())
