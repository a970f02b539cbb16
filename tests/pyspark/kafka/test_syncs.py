"""Syncs from Kafka. Each case has a topic, a source, a sync and a table of its name."""

import base64
import datetime
import shutil
from decimal import Decimal
from pathlib import Path

import pytest
from broker import SERVERS, create, expire, grow, recreate, send
from managed import home, rows, same, spark, sql, start, submit, until

NOON = 1_700_000_000_000


def test_mapped(name):
    first = {
        "id": 1,
        "amount": 1.5,
        "at": "2026-12-01T08:00:00Z",
        "card": {"no": "4111", "No": "4111"},
        "os": {"n": "a", "v": {"x": 1}},
    }
    send(name, first, {"id": 2, "ID": "b", "amount": "much", "at": NOON, "tags": [1]}, "{oops", b"\xff", None)
    assert "os_v" in submit("source", "sample", name, "--levels", "2")
    planned = submit("sync", "create", name, "--source", name, "--table", "t", "--levels", "2", "--dry-run")
    assert "card_no STRING PATH '$.card.no'" in planned, planned
    start(name, "(price DECIMAL(9,2) PATH 'amount') USING delta LEVELS 2 EXCEPT (card.no) PARTITIONED BY (day(at))")
    until(name, messages=5, bad_messages=2)
    same(
        rows("SELECT id, ID_2, price, os_n, os_v, tags, __at_day__, __rescued__ FROM db.mapped ORDER BY __offset__"),
        [
            (1, None, Decimal("1.50"), "a", '{"x": 1}', None, "2026-12-01", None),
            (2, "b", None, None, None, "[1]", "2023-11-14", '{"$.amount":"much"}'),
            (None,) * 7 + ('{"$":null}',),
        ],
    )
    errors = rows("SELECT offset, hex(value), reason FROM db.mapped__errors ORDER BY offset")
    same(errors, [(2, None, "it is no JSON"), (3, None, "it is not UTF-8")])
    assert "is read by mapped" in submit("source", "drop", name, fails=True)

    submit("sync", "stop", name)
    grow(name, 2)
    send(name, {"id": 2.5, "os": {"new": True}, "card": {"no": "4111"}, "CARD": [{"NO": 4111}]}, partition=1)
    submit("sync", "start", name)
    until(name, messages=1, lag=0)
    same(rows("SELECT id, os_new, __rescued__ FROM db.mapped WHERE __partition__ = 1"), [(2.5, True, None)])
    assert "4111" not in str(rows("SELECT * FROM db.mapped"))

    sql(f"DROP SYNC {name}")
    start(name)
    assert "INTO EXISTING" in until(name, "failed")["problem"]
    sql(f"DROP SYNC {name}")
    start(name, "LEVELS 0 START AT latest", into="EXISTING db.mapped")
    until(name, lag=0)
    send(name, "whole")
    until(name, messages=1)
    same(rows("SELECT count(*), max(__value__) FROM db.mapped"), [(5, "whole")])


def test_expired(name):
    for number in range(3):
        send(name, {"n": number}, timestamp=NOON + number * 1000)
    Path(home, "full").mkdir()
    Path(home, "full/file").touch()
    start(name, f"LOCATION '{home}/full'")
    assert "is not empty" in until(name, "failed")["problem"]
    sql(f"DROP SYNC {name}")
    start(name, f"LOCATION '{home}/own' START AT '2023-11-14 22:13:21' PARTITIONED BY (hour(__timestamp__))")
    assert "writes" in sql(f"CREATE SYNC inside FROM {name} INTO other LOCATION '{home}/own/a'", fails=True)
    until(name, messages=2)
    same(rows("SELECT n FROM db.expired ORDER BY n"), [(1,), (2,)])
    submit("sync", "stop", name)
    send(name, {"n": 3}, {"n": 4})
    expire(name, 4)
    assert "offsets 3 to 3" in submit("sync", "verify", name, fails=True)
    submit("sync", "start", name)
    assert "offsets 3 to 3" in until(name, "failed")["problem"]

    sql(f"ALTER SYNC {name} ON LOSS CONTINUE; START SYNC {name}")
    until(name, messages=1)
    assert "offsets 3 to 3" in submit("sync", "verify", name, fails=True)
    next(Path(home, "own").glob("_sync/*/sources/0/gaps")).unlink()
    submit("sync", "verify", name)


def test_recreated(name):
    send(name, *({"n": n} for n in range(5)))
    start(name, "ON LOSS CONTINUE")
    sql(f"CREATE SYNC strict FROM {name} INTO db.strict ON LOSS STOP EVERY '100 ms'; START SYNC strict")
    until("strict", messages=5)
    until(name, messages=5)
    sql("STOP SYNC strict")

    for shorter_or_longer in [range(5, 7), range(7, 20)]:
        sql(f"STOP SYNC {name}")
        recreate(name)
        send(name, *({"n": n} for n in shorter_or_longer))
        sql(f"START SYNC {name}")
        until(name, messages=len(shorter_or_longer))
    same(rows(f"SELECT n FROM db.{name} ORDER BY n"), [(n,) for n in range(20)])

    sql("START SYNC strict")
    assert "created again" in until("strict", "failed")["problem"]
    sql("ALTER SYNC strict ON LOSS CONTINUE; START SYNC strict")
    until("strict", total=18)
    sql("DROP SYNC strict")


def test_compacted(name):
    def each(command):
        sql(";".join(f"{command} SYNC {table}" for table in tables))

    def arrives(number, count):
        send(name, {"n": number})
        for table in tables:
            until(table, messages=count)
        return [rows(f"SELECT sum(n), count(DISTINCT input_file_name()) FROM db.{table}")[0] for table in tables]

    tables = ["delta", "iceberg", "paimon"]
    sql(";".join(f"CREATE SYNC {table} FROM {name} INTO db.{table} USING {table} EVERY '100 ms'" for table in tables))
    each("START")
    arrives(1, 1)
    same(arrives(2, 2), [(3, 2)] * 3)
    each("STOP")
    for table in tables:
        (noted,) = Path(home, "warehouse/db.db", table).glob("_sync/*/compacted")
        noted.write_text(str(int(noted.read_text()) - 3_600_000))
    each("START")
    same(arrives(4, 1), [(7, 1)] * 3)
    same(arrives(8, 2), [(15, 2)] * 3)
    each("DROP")


def test_mostly_bad(name):
    send(name, *["a,b"] * 1000)
    start(name, "USING paimon")
    assert "1000 of 1000 messages are bad" in until(name, "failed")["problem"]

    send(name, {"n": 1})
    submit("sync", "start", name)
    assert "1000 of 1000" in str(until(name, total=1001, bad=1000)["events"])
    same(rows("SELECT n FROM db.mostly_bad"), [(1,)])
    same(rows("SELECT count(*), string(value) FROM db.mostly_bad__errors GROUP BY value"), [(1000, "a,b")])


def test_changes(name):
    unavailable = "__debezium_unavailable_value"
    fields = [
        {"field": "price", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}},
        {"field": "day", "name": "io.debezium.time.Date"},
        {"field": "ms", "name": "io.debezium.time.Timestamp"},
        {"field": "us", "name": "io.debezium.time.MicroTimestamp"},
        {"field": "ns", "name": "io.debezium.time.NanoTimestamp"},
    ]

    def change(op, lsn, before=None, **after):
        return {"op": op, "before": before, "after": after or None, "source": {"lsn": lsn, "ts_ms": 99 - lsn}}

    def cents(number):
        return base64.b64encode(number.to_bytes(2, "big", signed=True)).decode()

    def after(count, *messages):
        send(name, *messages)
        until(name, messages=count)
        return rows("SELECT id, note FROM db.changes ORDER BY id")

    snapshot = change("r", 50, id=1, note="long", price=cents(-1234), day=1, ms=1000, us=2_000_000, ns=3_000_000_000)
    send(name, {"schema": {"fields": [{"field": "after", "fields": fields}]}, "payload": snapshot})
    start(name, "FORMAT debezium KEYS (id)")
    until(name, messages=1)
    seconds = [datetime.datetime(1970, 1, 1, 0, 0, second) for second in [1, 2, 3]]
    same(
        rows("SELECT price, day, ms, us, ns FROM db.changes"),
        [(Decimal("-12.34"), datetime.date(1970, 1, 2), *seconds)],
    )
    batch = [
        change("u", 10, id=1, note=unavailable, price=cents(5), day=2),
        change("c", 11, id=2, note="a"),
        change("u", 12, id=2, note="b"),
        change("u", 13, id=2, note=unavailable),
        change("c", 14, id=3, note="gone"),
        change("d", 15, before={"id": 3}),
        None,
        change("c", 11, id=2, note="a"),
        change("c", 16, note="no key"),
    ]
    same(after(10, *batch), [(1, "long"), (2, "b")])
    same(rows("SELECT price, day FROM db.changes WHERE id = 1"), [(Decimal("0.05"), datetime.date(1970, 1, 3))])
    same(rows("SELECT reason FROM db.changes__errors"), [("it has no value for the key id",)])
    again, moved = change("u", 11, id=2, note="a"), change("u", 20, before={"id": 1}, id=4, note="moved", new=1)
    same(after(12, again, moved), [(2, "b"), (4, "moved")])
    emptied = [change("c", 21, id=5, note="c"), change("t", 22), change("c", 23, id=2, note="d")]
    same(after(15, *emptied), [(2, "d")])


def test_a_misspelled_topic():
    create("spelled")
    submit("source", "create", "typo", "--servers", SERVERS, "--topic", "spellde")
    assert "did you mean spelled?" in submit("source", "sample", "typo", fails=True)


class BackedUpSync:
    """Its backup has the message 1, and its table the messages 2, "bad" and 3 as well, each of a batch of its own."""

    def __init__(self, name, form):
        self.name = name
        self.table = Path(home, name)
        self.backup = Path(home, f"{name}-backup")

        send(name, {"n": 1})
        start(name, f"USING {form} LOCATION '{self.table}'")
        until(name, messages=1)
        submit("sync", "stop", name)
        shutil.copytree(self.table, self.backup)

        submit("sync", "start", name)
        for count, message in enumerate([{"n": 2}, "bad", {"n": 3}], 1):
            send(name, message)
            until(name, messages=count)

    def restore(self, part=""):
        (self.table / part).rename(Path(home, f"{self.name}-away"))
        (self.backup / part).rename(self.table / part)

    def numbers(self):
        return [n for (n,) in rows(f"SELECT n FROM db.{self.name} ORDER BY n")]


def test_restored_while_running(name):
    sync = BackedUpSync(name, "delta")
    sync.restore()

    send(name, "worse", {"n": 4})
    assert "some bad messages a second time" in str(until(name, messages=5)["events"])
    same(sync.numbers(), [1, 2, 3, 4])
    assert ("worse",) in rows(f"SELECT string(value) FROM db.{name}__errors")


@pytest.mark.parametrize("kind", ["managed", "external"])
def test_dropped_while_running(name, kind):
    send(name, {"n": 1})
    start(name, "USING delta" + (f" LOCATION '{home}/{name}'" if kind == "external" else ""))
    until(name, messages=1)
    spark.sql(f"DROP TABLE db.{name}")

    send(name, {"n": 2}, {"n": 3})
    # An external table keeps its files and its checkpoint.
    until(name, messages=2 if kind == "external" else 3)
    same(rows(f"SELECT n FROM db.{name} ORDER BY n"), [(1,), (2,), (3,)])


def test_older_checkpoint(name):
    sync = BackedUpSync(name, "iceberg")
    submit("sync", "stop", name)
    sync.restore("_sync")

    submit("sync", "start", name)
    assert "and the checkpoint only 1" in until(name, "failed")["problem"]


def test_older_table_that_was_changed_since(name):
    sync = BackedUpSync(name, "delta")
    submit("sync", "stop", name)
    sync.restore("_delta_log")
    for number in range(3):
        spark.sql(f"ALTER TABLE db.{name} SET TBLPROPERTIES (changed = {number})")

    submit("sync", "start", name)
    assert "older than its checkpoint" in until(name, "failed")["problem"]


def test_existing_table_whose_commits_others_let_expire(name):
    log, backup = Path(home, name, "_delta_log"), Path(home, f"{name}-backup")
    checkpoints = "TBLPROPERTIES ('delta.checkpointInterval' = '1')"
    spark.sql("CREATE DATABASE IF NOT EXISTS db")
    spark.sql(f"CREATE TABLE db.{name} (n BIGINT) USING delta LOCATION '{log.parent}' {checkpoints}")

    def change_and_start():
        for _ in range(3):
            spark.sql(f"INSERT INTO db.{name} (n) VALUES (0)")
        for file in sorted(log.glob("0*.json"))[:-1]:
            for part in log.glob(f"{file.stem}.*"):
                part.unlink()
        submit("sync", "start", name)

    send(name, {"n": 1})
    start(name, into=f"EXISTING db.{name}")
    until(name, messages=1)
    submit("sync", "stop", name)
    shutil.copytree(log, backup)

    change_and_start()
    send(name, {"n": 2})
    until(name, messages=1)
    submit("sync", "stop", name)

    shutil.rmtree(log)
    backup.rename(log)
    spark.sql(f"INSERT INTO db.{name} (n) VALUES (0)")
    spark.sql(f"INSERT INTO db.{name} (n) VALUES (0)")
    change_and_start()
    assert "older than its checkpoint" in until(name, "failed")["problem"]


def test_older_table(name):
    sync = BackedUpSync(name, "delta")
    sync.restore("_delta_log")

    send(name, {"n": 4})
    assert "older than its checkpoint" in until(name, "failed")["problem"]

    next(sync.table.glob("_sync/*/sequence-number")).unlink()
    submit("sync", "start", name)
    until(name, messages=1)
    same(sync.numbers(), [1, 4])

    submit("sync", "stop", name)
    (sync.table / "_sync").rename(Path(home, f"{name}-checkpoint"))
    submit("sync", "start", name)
    assert "has rows of this sync" in until(name, "failed")["problem"]
