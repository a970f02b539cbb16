"""replication.py DIRECTORY KILLS CHECK…: syncs from PostgreSQL. Each function has a table, a source and a sync of its name."""

import datetime
import os
import random
import shutil
import sys
import time
from decimal import Decimal
from pathlib import Path
from urllib.parse import urlsplit

import database
from managed import home, page, polls, rows, same, spark, sql, start, submit, until
from pyspark.errors import AnalysisException

SERVER, LOGIN = urlsplit(database.URL.removeprefix("jdbc:")).netloc, database.credentials()
# Too long and too random to stay in its row.
TOASTED = random.Random(0).randbytes(9000).hex()


def run(statements):
    with database.connect() as connection:
        return database.execute(connection, statements)


def kill(victim):
    print(victim, flush=True)
    sys.stdin.readline()


def enable_logical_replication():
    run("ALTER SYSTEM SET wal_level = logical")
    kill("database")


def unless_altered(look):
    """A sync may change a column between the analysis of a query and its run. The next poll reads the table again."""
    try:
        return look()
    except AnalysisException as error:
        if error.getCondition() != "INCOMPATIBLE_TABLE_CHANGE_AFTER_ANALYSIS.COLUMNS_MISMATCH":
            raise
        return error


def eventually(look, expected):
    deadline = time.monotonic() + 180
    for _ in polls():
        if (found := unless_altered(look)) == expected:
            return
        assert time.monotonic() < deadline, (str(found)[:2000], str(expected)[:2000], submit("sync"))


def follows(name, columns):
    def synced():
        assert "failed" not in (said := submit("sync")), said
        is_there = spark.catalog.tableExists(f"db.{name}") and set(columns) <= set(spark.table(f"db.{name}").columns)
        return is_there and rows(f"SELECT {', '.join(columns)} FROM db.{name} ORDER BY 1, 2")

    eventually(synced, run(f"SELECT {', '.join(columns)} FROM {name} ORDER BY 1, 2"))


def tells(name, words):
    eventually(lambda: words in str(until(name)["events"]), True)


def fails(name, words, rest=""):
    start(name, rest)
    assert words in (problem := until(name, "failed")["problem"]), problem
    sql(f"DROP SYNC {name}")


def mistakes(name):
    assert "wal_level = logical" in submit("source", "sample", name, fails=True)
    enable_logical_replication()
    assert "does not exist" in submit("source", "sample", name, fails=True)
    run(f"CREATE TABLE {name} (id int, card text)")
    fails(name, "primary key")
    run(f"ALTER TABLE {name} ADD PRIMARY KEY (id); CREATE PUBLICATION part FOR TABLE {name} WHERE (id > 5)")
    fails(name, "no column Card", "EXCEPT (Card)")
    assert "leave out FORMAT" in sql(f"CREATE SYNC s FROM {name} INTO t LEVELS 2", fails=True)
    sql(f"ALTER SOURCE {name} OPTIONS (publication 'part')")
    fails(name, "does not have all changes")
    run("DROP PUBLICATION part")
    page(f"/source/{name}/edit", type="postgresql", name=name, password="wrong")
    assert "password authentication failed" in submit("source", "sample", name, fails=True)


def typed(name):
    run(f"""CREATE TABLE {name} (id int PRIMARY KEY, note text, price numeric(9, 2), x float8, ok bool, born date,
            seen timestamp, at timestamptz, tags int[], "a ""b" jsonb, card text)""")
    values = f"""'{TOASTED}', -12.3, '-Infinity', false, '0044-03-15 BC', '1969-12-31 23:59:59.5',
                 '2026-12-01 10:00+02', '{{1,2}}', '{{"é": "\\n"}}', 'secret'"""
    run(f"INSERT INTO {name} VALUES (1, {values})")
    assert "DECIMAL(9,2)" in submit("source", "sample", name)
    start(name, "USING delta EXCEPT (card) ON LOSS CONTINUE")
    until(name, messages=1)
    run(f"INSERT INTO {name} VALUES (2, {values}); INSERT INTO {name} (id, price) VALUES (3, 'NaN')")
    until(name, messages=3)
    times = "1969-12-31 23:59:59.5", datetime.datetime(2026, 12, 1, 8)
    row = (Decimal("-12.30"), float("-inf"), False, -43, *times, "{1,2}", '{"é": "\\n"}', None)
    columns = "price, x, ok, year(born), string(seen), at, tags, a__b, __rescued__"
    same(rows(f"SELECT {columns} FROM db.{name} ORDER BY id"), [row, row, (None,) * 8 + ('{"$.price":NaN}',)])
    assert "card" not in spark.table(f"db.{name}").columns
    for path in [f"/source/{name}", f"/source/{name}/edit", f"/sync/{name}", f"/app/{until(name)['run']}"]:
        assert LOGIN["password"] not in page(path)

    # The log has neither of these notes.
    run(f"UPDATE {name} SET ok = true; UPDATE {name} SET id = 8 WHERE id = 2; UPDATE {name} SET id = 9 WHERE id = 8")
    follows(name, ["id", "ok", "note"])
    run(f"UPDATE {name} SET ok = NULL; ALTER TABLE {name} ADD due date DEFAULT '2027-01-01'")
    follows(name, ["id", "ok", "note", "due"])
    run(f"INSERT INTO {name} (id) VALUES (4); TRUNCATE {name}; INSERT INTO {name} (id) VALUES (5), (6)")
    follows(name, ["id", "due"])

    run("CREATE TABLE other AS SELECT 1")
    ((lsn,),) = run("SELECT pg_current_wal_flush_lsn()")
    eventually(lambda: run(f"SELECT confirmed_flush_lsn >= '{lsn}' FROM pg_replication_slots"), [(True,)])
    same(list(Path(home, "warehouse").glob("**/events/*")), [])
    assert "fills the server's disk" in sql(f"STOP SYNC {name}")
    eventually(lambda: run("SELECT pid FROM pg_stat_activity WHERE application_name = 'firesteel'"), [])
    run(f"DELETE FROM {name} WHERE id = 5; SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")
    sql(f"START SYNC {name}")
    follows(name, ["id", "due"])

    # An older table comes back with its checkpoint, after the slot has gone on for another.
    for key, renames in [(10, [(name, "older")]), (11, [(name, "newer"), ("older", name)])]:
        sql(f"STOP SYNC {name}")
        eventually(lambda: run("SELECT pid FROM pg_stat_activity WHERE application_name = 'firesteel'"), [])
        for old, new in renames:
            spark.sql(f"ALTER TABLE db.{old} RENAME TO db.{new}")
        sql(f"START SYNC {name}")
        for inserted in (key, -key):
            run(f"INSERT INTO {name} (id) VALUES ({inserted})")
            follows(name, ["id", "due"])


def restored_while_idle(name):
    table, backup = Path(home, name), Path(home, f"{name}-backup")
    run(f"CREATE TABLE {name} (id int PRIMARY KEY, n int); INSERT INTO {name} VALUES (1)")
    start(name, f"USING delta LOCATION '{table}' ON LOSS STOP")
    until(name, messages=1)
    sql(f"STOP SYNC {name}")
    shutil.copytree(table, backup)

    run(f"INSERT INTO {name} VALUES (2)")
    sql(f"START SYNC {name}")
    follows(name, ["id", "n"])
    eventually(lambda: len(list(table.glob("_sync/*/commits/*"))), 2)

    # The idle sync confirms another table's log, and notes that in the restored checkpoint.
    table.rename(Path(home, f"{name}-away"))
    backup.rename(table)
    run(f"CREATE TABLE {name}_other AS SELECT 1")
    ((lsn,),) = run("SELECT pg_current_wal_flush_lsn()")
    eventually(lambda: run(f"SELECT confirmed_flush_lsn >= '{lsn}' FROM pg_replication_slots"), [(True,)])

    run(f"INSERT INTO {name} VALUES (3)")
    assert "COPY AGAIN" in until(name, "failed")["problem"]
    sql(f"ALTER SYNC {name} COPY AGAIN; START SYNC {name}")
    follows(name, ["id", "n"])


def latest(name):
    run(f"CREATE TABLE {name} (id int PRIMARY KEY, note text); INSERT INTO {name} VALUES (1, ''), (3, '{TOASTED}')")
    sql(f"CREATE SYNC {name} FROM {name} INTO db.{name} USING paimon START AT latest ON LOSS STOP EVERY '1 day'")
    sql(f"START SYNC {name}")
    until(name, lag=0)
    run(f"INSERT INTO {name} VALUES (2); UPDATE {name} SET id = 3 WHERE id = 3")
    # Unless midnight has come between.
    eventually(lambda: sum(map(until(name).get, ["lag", "messages"])), 2)
    sql(f"STOP SYNC {name}; START SYNC {name}")
    assert "lack long values that no event has, such as of note" in until(name, "failed")["problem"]
    sql(f"START SYNC {name}")
    eventually(lambda: rows(f"SELECT id FROM db.{name} ORDER BY id"), [(2,), (3,)])
    run(f"DROP TABLE {name}; CREATE TABLE {name} (id int PRIMARY KEY)")
    sql(f"STOP SYNC {name}; START SYNC {name}")
    assert "are lost" in until(name, "failed")["problem"]


def warned(name):
    run(f"""CREATE TABLE {name} (id int NOT NULL UNIQUE, n int, note text, twice int GENERATED ALWAYS AS (2 * n) STORED)
                PARTITION BY RANGE (id);
            ALTER TABLE {name} REPLICA IDENTITY USING INDEX {name}_id_key;
            CREATE TABLE bare PARTITION OF {name} FOR VALUES FROM (0) TO (10);
            CREATE TABLE keyed PARTITION OF {name} (PRIMARY KEY (n)) FOR VALUES FROM (10) TO (20);
            CREATE UNLOGGED TABLE scratch PARTITION OF {name} DEFAULT;
            INSERT INTO {name} VALUES (1, 1, '__debezium_unavailable_value'), (11, 1, '')""")
    fails(name, "unlogged partitions")
    run("DROP TABLE scratch")
    fails(name, "generated column twice")
    fails(name, "ALTER TABLE bare REPLICA IDENTITY", "EXCEPT (twice)")
    same(run("SELECT pubname FROM pg_publication"), [])

    run("ALTER TABLE bare REPLICA IDENTITY FULL; ALTER TABLE keyed REPLICA IDENTITY FULL")
    start(name, "USING delta EXCEPT (twice)")
    until(name, messages=2)
    tells(name, f"{name}.note has the text")

    run(f"""ALTER TABLE bare REPLICA IDENTITY DEFAULT; ALTER TABLE keyed REPLICA IDENTITY DEFAULT;
            ALTER TABLE {name} ADD thrice int GENERATED ALWAYS AS (3 * n) STORED; INSERT INTO {name} VALUES (3, 3)""")
    assert "generated column thrice" in until(name, "failed")["problem"]
    sql(f"START SYNC {name}")
    tells(name, "ALTER TABLE bare REPLICA IDENTITY")
    tells(name, "ALTER TABLE keyed REPLICA IDENTITY")

    # The log does not say that 12 was 11.
    run(f"INSERT INTO {name} VALUES (2, 2); UPDATE {name} SET id = 12 WHERE id = 11")
    follows(name, ["id", "n"])


def while_stopped(name, *steps):
    sql(f"STOP SYNC {name}")
    eventually(lambda: run("SELECT pid FROM pg_stat_activity WHERE application_name = 'firesteel'"), [])
    for step in steps:
        step() if callable(step) else run(step)
    sql(f"START SYNC {name}")


def altered(name):
    def after(*steps):
        if any(map(callable, steps)):
            while_stopped(name, *steps)
        else:
            run("; ".join(steps))
        follows(name, ["id", "n", "mood"])

    run(f"""CREATE TYPE mood AS ENUM ('sad');
            CREATE TABLE {name} (id int NOT NULL UNIQUE, n bigint, mood mood DEFAULT 'sad', card text DEFAULT 'private')
            PARTITION BY RANGE (id); CREATE TABLE low PARTITION OF {name} FOR VALUES FROM (0) TO (10);
            ALTER TABLE {name} REPLICA IDENTITY USING INDEX {name}_id_key; INSERT INTO {name} VALUES (1, 1), (2, 2)""")
    run(f"""UPDATE {name} SET n = n + 1; ALTER TABLE {name} ADD PRIMARY KEY (id), REPLICA IDENTITY DEFAULT;
            CREATE PUBLICATION own FOR TABLE {name} WITH (publish_via_partition_root)""")
    run(f"ALTER TABLE {name} ADD code int DEFAULT 1")
    sql(f"ALTER SOURCE {name} OPTIONS (publication 'own')")
    with database.connect() as migration:
        # The slot waits for this transaction, after the table was described.
        database.execute(migration, "BEGIN; SELECT txid_current()")
        start(name, "USING delta EXCEPT (card) ON LOSS CONTINUE")
        eventually(lambda: run("SELECT count(*) FROM pg_replication_slots"), [(1,)])
        database.execute(migration, f"ALTER TABLE {name} ALTER code TYPE text USING 'C-' || id")
        database.execute(migration, f"ALTER TABLE {name} ADD filled int; UPDATE {name} SET filled = id; COMMIT")
    follows(name, ["id", "n", "filled", "code"])

    # None of these is a reason to copy.
    first_row = f"SELECT __offset__ FROM db.{name} WHERE id = 1"
    copied = rows(first_row)
    after(
        f"ALTER TABLE {name} ADD note text, ALTER n SET NOT NULL; ALTER TYPE mood ADD VALUE 'glad'",
        f"CREATE TABLE high PARTITION OF {name} FOR VALUES FROM (10) TO (20); INSERT INTO {name} VALUES (3, 3)",
        lambda: kill("database"),
    )
    after(f"INSERT INTO {name} VALUES (11, 1)")
    same(rows(first_row), copied)

    after(f"ALTER TABLE {name} ALTER n TYPE bigint USING n * 100")
    after("ALTER TYPE mood RENAME VALUE 'sad' TO 'blue'")
    after("TRUNCATE high")
    after(
        f"ALTER TABLE {name} DETACH PARTITION high",
        "INSERT INTO high VALUES (12, 1)",
        f"ALTER TABLE {name} ATTACH PARTITION high FOR VALUES FROM (10) TO (20)",
    )
    after(
        f"CREATE TABLE brief PARTITION OF {name} DEFAULT",
        f"INSERT INTO {name} VALUES (4, 4), (99, 1)",
        "DROP TABLE brief",
    )
    after(f"ALTER TABLE {name} RENAME n TO m", f"UPDATE {name} SET m = m + 1", f"ALTER TABLE {name} RENAME m TO n")
    after(f"ALTER PUBLICATION own DROP TABLE {name}", "DELETE FROM high", f"ALTER PUBLICATION own ADD TABLE {name}")
    after(f"ALTER TABLE {name} RENAME card TO card_number", f"INSERT INTO {name} VALUES (5, 5)")
    assert "private" not in str(rows(f"SELECT * FROM db.{name}"))

    # The restored server has written past the sync's position when the sync comes back.
    kill("database, backed up")
    after(f"INSERT INTO {name} VALUES (6, 6)")
    after(
        lambda: kill("database, restored"),
        f"INSERT INTO {name} VALUES (7, 7)",
        "CREATE TABLE filler AS SELECT generate_series(1, 50000)",
    )
    sql(f"STOP SYNC {name}")
    run("DROP PUBLICATION own")


def several(name):
    def all_follow():
        follows("prices", ["id", "a", "b"])
        follows("people", ["id", "n"])

    run("""CREATE TABLE prices (id int PRIMARY KEY, a numeric(8, 2), b int); INSERT INTO prices VALUES (1, 1.5, 1);
           CREATE TABLE people (id int PRIMARY KEY, n int, card text DEFAULT 'private');
           INSERT INTO people VALUES (1, 1), (2, 2), (3, 3)""")
    assert "INTO DATABASE.*" in sql(f"CREATE SYNC s FROM {name} INTO t", fails=True)
    start(name, "USING delta EXCEPT (people.card)", into="db.*")
    all_follow()
    same(run("SELECT count(*) FROM pg_replication_slots"), [(1,)])
    assert "card" not in spark.table("db.people").columns

    run("""ALTER TABLE prices ALTER a TYPE numeric(12, 4), ALTER b TYPE float8; INSERT INTO prices VALUES (2, 0.0049, 2.5);
           ALTER TABLE people ALTER id TYPE text USING 'C-' || id""")
    all_follow()
    while_stopped(name, lambda: spark.sql("DROP TABLE db.people"))
    all_follow()

    # A table that does not hold the checkpoint comes back from a backup.
    people = next(Path(home, "warehouse").glob("*/people"))
    backup = Path(home, "people")
    while_stopped(name, lambda: shutil.copytree(people, backup))
    for key in ("C-1", "C-2"):
        run(f"UPDATE people SET n = -n WHERE id = '{key}'")
        all_follow()
    while_stopped(name, lambda: shutil.rmtree(people), lambda: backup.rename(people))
    all_follow()

    # The same while the sync runs.
    while_stopped(name, lambda: shutil.copytree(people, backup))
    for key in ("C-1", "C-2"):
        run(f"UPDATE people SET n = -n WHERE id = '{key}'")
        all_follow()
    people.rename(Path(home, "newer"))
    backup.rename(people)
    run("UPDATE prices SET b = b + 1")
    all_follow()

    def verify():
        assert "db.people: 2 rows compared, and 1 left out" in submit("sync", "verify", name)
        spark.sql("UPDATE db.people SET n = 9 WHERE id = 'C-1'")
        spark.sql("UPDATE db.people SET id = 'other' WHERE id = 'C-2'")
        said = submit("sync", "verify", name, fails=True)
        for verdict, key in [("different", "C-1"), ("missing", "C-2"), ("extra", "other")]:
            assert f'1 {verdict} (such as {{"id":"{key}"}})' in said, said

    # Changes that wait in the slot are no differences.
    while_stopped(name, "DELETE FROM people WHERE n = 3; UPDATE prices SET id = 7 WHERE id = 1", verify)
    submit("sync", "edit", name, "--copy-again")
    all_follow()


def rekeyed(name):
    run(f"""CREATE TABLE {name} (id int, n int, at timestamptz DEFAULT '2020-01-01Z', price text, note text,
            PRIMARY KEY (id, at)); INSERT INTO {name} (id, n, price) VALUES (1, 5, 'none'), (2, 5, '1200'), (3, 6, '1')""")
    start(name, "(price DECIMAL(12,2)) USING delta")
    follows(name, ["id", "n"])
    same(rows(f"SELECT price FROM db.{name} ORDER BY id"), [(None,), (1200,), (1,)])

    sql(f"ALTER SYNC {name} (at STRING)")
    run(f"UPDATE {name} SET note = '{TOASTED}' WHERE id = 3")
    follows(name, ["id", "n", "note"])
    run(f"UPDATE {name} SET id = id + 1 WHERE n = 6;" * 105)
    follows(name, ["id", "n", "note"])

    # The delete lacks the new key, which the lake table has twice.
    new_key = f"ALTER TABLE {name} DROP CONSTRAINT {name}_pkey, ADD PRIMARY KEY (n)"
    while_stopped(name, f"DELETE FROM {name} WHERE id = 2", new_key)
    follows(name, ["id", "n"])

    run(f'ALTER TABLE {name} RENAME n TO "N"; UPDATE {name} SET id = -id')
    follows(name, ["id", "note"])

    sql(f"DROP SYNC {name}")
    run(f"DROP TABLE {name}; CREATE TABLE {name} (id int PRIMARY KEY); INSERT INTO {name} VALUES (1)")
    spark.sql(f"DELETE FROM db.{name}")
    start(name, into=f"EXISTING db.{name}")
    until(name, messages=1)
    run(f"ALTER TABLE {name} DROP CONSTRAINT {name}_pkey, ADD tenant int DEFAULT 7, ADD PRIMARY KEY (tenant, id)")
    assert "lack or share" in until(name, "failed")["problem"]
    spark.sql(f"UPDATE db.{name} SET tenant = 7")
    run(f"INSERT INTO {name} VALUES (2)")
    sql(f"START SYNC {name}")
    follows(name, ["id", "tenant"])


def killed(name):
    def change():
        some, number = f"id % 50 = {chance.randrange(50)}", next(numbers)
        statements = [
            f"UPDATE {name} SET n = n + 1 WHERE {some}",
            f"UPDATE {name} SET part = 1 - part WHERE {some}",
            f"DELETE FROM {name} WHERE id = {chance.randrange(3000)}",
            f"INSERT INTO {name} VALUES ({number}, 0, 0)",
        ]
        run(f"BEGIN; {'; '.join(chance.sample(statements, 3))}; {chance.choice(['COMMIT', 'COMMIT', 'ROLLBACK'])}")

    def alter():
        number = next(numbers)
        statements = [
            f"ALTER TABLE {name} ALTER n TYPE bigint USING n + 1",
            f"ALTER TABLE {name} ADD c{number} int DEFAULT {chance.choice(['NULL', 7])}",
            f"ALTER TABLE {name} RENAME n TO m; UPDATE {name} SET m = 5 WHERE id < 9; ALTER TABLE {name} RENAME m TO n",
            f"ALTER TABLE {name} DETACH PARTITION rest; UPDATE rest SET n = -n; ALTER TABLE {name} ATTACH PARTITION rest DEFAULT",
            f"CREATE TEMP TABLE kept AS SELECT * FROM zero OFFSET 1; TRUNCATE zero; INSERT INTO {name} TABLE kept",
        ]
        run(chance.choice(statements))

    chance, numbers = random.Random(int(os.environ.get("SEED", "1"))), iter(range(10_000, 10**6))
    # Its snapshot is too large for one task.
    run(f"""CREATE TABLE {name} (id int, part int, n int, note text, PRIMARY KEY (id, part)) PARTITION BY LIST (part);
            CREATE TABLE zero PARTITION OF {name} FOR VALUES IN (0); CREATE TABLE rest PARTITION OF {name} DEFAULT;
            INSERT INTO {name} SELECT id, id % 2, 0, repeat('x', 1500) FROM generate_series(1, 3000) id""")
    start(name, "CORES 2")
    for turn in range(int(sys.argv[2])):
        for _ in range(chance.randrange(5, 15)):
            change()
        if chance.random() < 0.5:
            alter()
        kill(["executor", "database", "driver"][turn % 3])
        change()
        follows(name, ["id", "part", "n", "note"])


options = Path(home, "login.conf")
options.write_text("".join(f"{option}={value}\n" for option, value in LOGIN.items()))
# That check begins with a server that is not set up.
if sys.argv[3] != "mistakes":
    enable_logical_replication()

for name in sys.argv[3:]:
    check = globals()[name]
    if check is typed:
        page(
            "/sources/new", type="postgresql", name=name, servers=SERVER, database="test", table="public.typed", **LOGIN
        )
    else:
        tables = "prices, public.people" if check is several else name
        submit(
            "source", "create", name, "--servers", SERVER, "--database=test", "--table", tables, "--options", options
        )
    check(name)
    sql(f"DROP SYNC IF EXISTS {name}; DROP SOURCE {name}")
    same(run("SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication"), [])
