"""Syncs of change data. `debezium/record.py` has recorded the real connector's messages, and PostgreSQL's rows."""

import base64
import json
import lzma
from pathlib import Path

import pytest
from broker import grow, producer, send
from managed import home, rows, same, spark, sql, start, submit, until
from mock_server import serving

RECORDED = json.loads(lzma.decompress(Path(__file__).with_name("debezium").joinpath("recorded.json.xz").read_bytes()))
COLUMNS = """id, n, double(price), string(at), md5(note), json_array_length(ints), json_array_length(uuids),
    length(get_json_object(tags, '$.k')), length(unbase64(blob))"""


@pytest.mark.parametrize("kind", RECORDED)
def test_recorded(name, kind):
    total = 0
    for step in RECORDED[kind]:
        # So that a step is one batch.
        atomic = producer(**{"transactional.id": name})
        atomic.init_transactions()
        atomic.begin_transaction()
        for message in step["messages"]:
            atomic.produce(name, **message)
        atomic.commit_transaction()

        if not total:
            declared = "" if kind == "with_schemas" else "(price DECIMAL(9,2), at TIMESTAMP_NTZ) USING delta"
            start(name, f"{declared} FORMAT debezium KEYS (id)")
            if declared:
                # One row is of January 1970, which as milliseconds would be of 2008.
                assert "looks like milliseconds" in until(name, "failed")["problem"]
                sql(f"START SYNC {name}")
        total += len(step["messages"])
        until(name, total=total)
        same(rows(f"SELECT {COLUMNS} FROM db.{name} ORDER BY id"), list(map(tuple, step["rows"])))

    until(name, bad=0, rescued=0)
    spark.sql(f"UPDATE db.{name} SET n = 0 WHERE id = 1")
    assert 'source: 1 different (such as {"id":1});' in submit("sync", "verify", name, fails=True)


def change(op, lsn, ms, **row):
    return {"op": op, "source": {"lsn": lsn, "ts_ms": ms}, "before" if op == "d" else "after": row}


def test_tombstones_and_a_new_server(name):

    send(name, *(change("c", 9000, 1, id=n, yen=yen) for n, yen in enumerate(["999", "1200", "1", "1", "1"])))
    start(name, "(yen DECIMAL(9,0)) USING paimon FORMAT debezium KEYS (id)")
    until(name, total=5)

    send(name, None, key='{"id":4}')
    send(name, None, key='{"id":0,"region":"other"}')
    send(name, change("u", 30, 60_000, id=2, yen="2"), change("d", 31, 60_000, id=3), change("d", 32, 1, id=1))
    until(name, total=10, bad=0)
    same(rows(f"SELECT id, yen FROM db.{name} ORDER BY id"), [(0, 999), (1, 1200), (2, 2)])


def test_an_insert_that_is_sent_again_revives_no_row(name):
    def after(total, *messages):
        send(name, *messages)
        until(name, total=total)
        return rows(f"SELECT id FROM db.{name} ORDER BY id")

    inserts = [change("c", 10, 1, id=1), change("c", 11, 1, id=2)]
    send(name, *inserts)
    start(name, f"USING iceberg LOCATION '{home}/{name}' FORMAT debezium KEYS (id)")
    until(name, total=2)
    moved = change("u", 13, 1, id=3) | {"before": {"id": 2}}
    same(after(4, change("d", 12, 1, id=1), moved), [(3,)])

    # The next batch compacts the positions.
    sql(f"STOP SYNC {name}")
    (noted,) = Path(home, name).glob("_sync/*/compacted")
    noted.write_text("0")
    sql(f"START SYNC {name}")
    same(after(6, *inserts), [(3,)])
    same(after(8, *inserts), [(3,)])
    assert "not compacted" not in str(until(name)["events"])
    same(after(9, change("c", 14, 1, id=1)), [(1,), (3,)])


def test_order_across_partitions(name):
    grow(name, 2)
    send(name, change("t", 900, 1))
    send(name, change("c", 901, 1, id="old", s=0), partition=1)
    send(name, change("t", 5, 60_000))
    send(name, *(change("r", 6, 60_000, id=key, s=0) for key in ["", "gone", "kept"]), partition=1)
    send(name, change("u", 7, 60_000, id="", s=1), change("d", 8, 60_000, id="gone"))
    start(name, "USING delta FORMAT debezium KEYS (id) PARTITIONED BY (id)")
    assert "Delta reads its empty strings as NULL" in str(until(name, total=8)["events"])
    same(rows(f"SELECT id, s FROM db.{name} ORDER BY id"), [(None, 1), ("kept", 0)])

    send(name, change("d", 9, 60_000, id=""))
    send(name, change("c", 4, 60_000, id="late", s=0), partition=1)
    until(name, total=10)
    submit("sync", "verify", name)
    same(rows(f"SELECT id FROM db.{name}"), [("kept",)])


def test_decimals_become_text(name):
    def event(key, big, price, price_type):
        fields = [{"field": "big", **decimal}, {"field": "price", **price_type}]
        row = change("c", key, 1, id=key, big=big, price=price, users=[{"card": "private", "n": key}])
        return {"schema": {"fields": [{"field": "after", "fields": fields}]}, "payload": row}

    def encoded(number):
        return base64.b64encode((number * 10**30).to_bytes(20, "big", signed=True)).decode()

    decimal = {"name": "Decimal", "parameters": {"scale": "30", "connect.decimal.precision": "65"}}
    send(name, event(1, encoded(1), None, decimal), event(2, None, encoded(1), decimal))
    start(name, "FORMAT debezium KEYS (id) LEVELS 2 EXCEPT (users.card)")
    until(name, total=2)
    send(name, event(3, encoded(-500_000_000), "free", {"type": "string"}))
    until(name, total=3, rescued=0)

    zeros = "0" * 30
    expected = [(f"1.{zeros}", None, '[{"n":1}]'), (f"-500000000.{zeros}", "free", '[{"n":3}]')]
    same(rows(f"SELECT big, price, users FROM db.{name} WHERE id <> 2 ORDER BY id"), expected)


def test_arrays_and_what_is_misread(name):
    def array(field, items):
        return {"field": field, "type": "array", "items": items}

    decimal = {"name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}}
    fields = [
        array("days", {"name": "io.debezium.time.Date"}),
        array("prices", {"type": "array", "items": decimal}),
        array("times", {"name": "io.debezium.time.MicroTimestamp"}),
        array("words", {"type": "string"}),
    ]
    arrays = {"days": [1, None], "prices": [["+y4="], []], "times": [1_500_000], "words": ["AQ=="]}
    row = change("c", 1, 1, id="007", at=1_700_000_000_000, **arrays)
    send(name, {"schema": {"fields": [{"field": "after", "fields": fields}]}, "payload": row})
    start(name, "(id INT, at TIMESTAMP) USING delta FORMAT debezium KEYS (id)")
    assert "007 and 7 would be one row" in until(name, "failed")["problem"]
    sql(f"START SYNC {name}")
    until(name, total=1)
    same(
        rows(f"SELECT days, prices, times, words FROM db.{name}"),
        [('["1970-01-02",null]', "[[-12.34],[]]", '["1970-01-01T00:00:01.500"]', '["AQ=="]')],
    )

    send(name, change("u", 2, 1, id=7, at=1_700_000_000_000_000))
    assert "now has one that looks like microseconds" in until(name, "failed")["problem"]


def test_an_order_or_a_value_that_is_in_doubt_fails_once(name):
    grow(name, 2)
    send(name, {"op": "c", "after": {"id": "7", "note": "first"}})
    start(name, "(id INT) USING delta FORMAT debezium KEYS (id)")
    until(name, total=1)

    doubts = {
        "two partitions": {"id": 7, "note": "second"},
        "lack long values": {"id": 8, "note": "__debezium_unavailable_value"},
    }
    for total, (words, row) in enumerate(doubts.items(), 2):
        send(name, {"op": "u", "after": row}, partition=1)
        assert words in until(name, "failed")["problem"]
        sql(f"START SYNC {name}")
        until(name, total=total)
    same(rows(f"SELECT id, note FROM db.{name} ORDER BY id"), [(7, "second"), (8, None)])


def test_avro_values_that_fit_no_column(name):
    def record(name, **fields):
        return {"type": "record", "name": name, "fields": [{"name": key, "type": own} for key, own in fields.items()]}

    big = {"type": "bytes", "logicalType": "decimal", "precision": 65, "scale": 30}
    at = {"type": "long", "connect.name": "io.debezium.time.Timestamp"}
    row = record("row", id=big | {"scale": -2}, yen="string", big=big, at=at)
    schema = record("event", op="string", after=row)
    infinity = b"\xfe" + b"\xff" * 8 + b"\x01"
    send(name, b"\0\0\0\0\x01\x02c\x02\x03\x081200\x28" + (5 * 10**38 + 1).to_bytes(20, "big") + infinity)

    with serving("lake:key", {"/schemas/ids/1": {"schema": json.dumps(schema)}}) as url:
        login = "schema.registry.user 'lake', schema.registry.password 'key'"
        sql(f"ALTER SOURCE {name} OPTIONS (schema.registry.url '{url}', {login})")
        start(name, "(yen DECIMAL(9,0)) FORMAT debezium KEYS (id)")
        until(name, total=1, rescued=1)
    same(rows(f"SELECT id, yen, big, at FROM db.{name}"), [(300, 1200, f"500000000.{1:030}", None)])
