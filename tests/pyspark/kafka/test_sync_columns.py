"""A sync's columns follow its messages, and people are told what has not fitted."""

import json
import ssl
import subprocess
from datetime import date
from decimal import Decimal

import pytest
from broker import send
from managed import page, rows, same, spark, sql, start, submit, until
from mock_server import serving


@pytest.mark.parametrize("lake", ["delta", "iceberg", "paimon"])
def test_widened(name, lake):
    send(name, {"price": 20, "long": 2**60 + 1, "exact": 1.5, "part": 1})
    start(name, f"(exact DECIMAL(4,2)) USING {lake} PARTITIONED BY (part)")
    until(name, total=1)
    columns = spark.table(f"db.{name}").columns

    send(name, {"price": 19.99, "long": 0.5, "exact": 0.0049, "part": 1.5}, '{"price": 1234567890123456.78}')
    assert "partitioned by it" in str(until(name, total=3, rescued=2)["events"])
    same(spark.table(f"db.{name}").columns, columns)
    same(
        rows(f"SELECT price, long, exact, __rescued__ FROM db.{name} ORDER BY __offset__"),
        [
            (20, 2**60 + 1, 1.5, None),
            (19.99, 0.5, Decimal("0.0049"), '{"$.part":1.5}'),
            (None, None, None, '{"$.price":1234567890123456.78}'),
        ],
    )


def test_altered(name):
    send(name, {"amount": 1, "at": 1_700_000_000_000, "code": 1})
    start(name)
    until(name, total=1)
    send(name, {"Amount": 2, "code": "x"})
    assert "PATH '$.amount' OR '$.Amount'" in str(until(name, total=2, rescued=1)["events"])

    sql(f"ALTER SYNC {name} (at INT) CORES 2")
    assert "1 of its values do not fit" in until(name, "failed")["problem"]
    submit("sync", "edit", name, "--columns", "at TIMESTAMP, code STRING, amount BIGINT PATH 'amount' OR 'Amount'")
    assert "has a PATH" in sql(f"ALTER SYNC {name} (amount BIGINT PATH 'amount')", fails=True)
    send(name, {"Amount": 3})
    submit("sync", "start", name)
    same(until(name, total=3, messages=1)["definition"]["cores"], 2)
    same(
        rows(f"SELECT amount, year(at), code FROM db.{name} ORDER BY __offset__"),
        [(1, 2023, "1"), (None, None, "x"), (3, None, None)],
    )

    metrics = page("/metrics").splitlines()
    assert f'firesteel_stream_rescued_rows_total{{application="{name}",query="{name}"}} 1' in metrics
    assert f'firesteel_sync_state{{application="{name}",state="running"}} 1' in metrics
    assert "has 0 bad and 1 rescued rows" in page("/")
    submit("sync", "stop", name)
    until(name, "stopped", total=3)
    assert all(words in page(f"/sync/{name}") for words in ["The last 3 batches", "do not fit that"])


def test_shapes(name):
    send(name, '[{"n": 1}, {"n": 2}]', '{"n": 3}\n{"n": 4}\n', b'\0\0\0\0\xc8{"n": 5}', "[1]", key=b"\0\0\0\xc8")
    start(name, "USING delta")
    until(name, total=4, bad=1)
    same(rows(f"SELECT n, __key__ FROM db.{name} ORDER BY n"), [(n, "0x000000C8") for n in range(1, 6)])

    said = sql(f"VERIFY SYNC {name}")
    assert "equals its source" in said and "values are not compared" in said
    spark.sql(f"DELETE FROM db.{name} WHERE n = 4")
    assert "1 missing (such as partition 0, offset 1)" in sql(f"VERIFY SYNC {name}", fails=True)


def test_a_registry_with_a_token_and_a_private_authority(name, tmp_path):
    request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
    extensions = "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE"
    subprocess.run(f"{request} -keyout ca.key -out ca.pem -subj /CN=ca".split(), cwd=tmp_path, check=True)
    signed = f"{request} -keyout s.key -out s.pem -subj /CN=s -CA ca.pem -CAkey ca.key {extensions}"
    subprocess.run(signed.split(), cwd=tmp_path, check=True)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "s.pem", tmp_path / "s.key")

    schema = {"type": "record", "name": "order", "fields": [{"name": "price", "type": "long"}]}
    send(name, b"\0\0\0\0\x01\x28")
    with serving("hunter2", {"/schemas/ids/1": {"schema": json.dumps(schema)}}, tls) as url:
        options = {"bearer.auth.token": "hunter2", "ssl.truststore.certificates": (tmp_path / "ca.pem").read_text()}
        listed = "".join(f", kafka.schema.registry.{key} '{value}'" for key, value in options.items())
        sql(f"ALTER SOURCE {name} OPTIONS (schema.registry.url '{url}'{listed})")
        assert "price" in submit("source", "sample", name)
    assert "hunter2" not in page(f"/source/{name}") + page(f"/source/{name}/edit")


def test_registry(name):
    def schema(name, **fields):
        fields = [{"name": field, "type": own} for field, own in fields.items()]
        return {"schema": json.dumps({"type": "record", "name": name, "fields": fields})}

    cents = {"type": "bytes", "logicalType": "decimal", "precision": 5, "scale": 2}
    answers = {
        "/schemas/ids/1": schema("order", price="long", day=["null", {"type": "int", "logicalType": "date"}]),
        "/schemas/ids/2": schema("order", price=cents, to="place") | {"references": [{"subject": "p", "version": 1}]},
        "/subjects/p/versions/1": schema("place", city="string"),
    }
    send(name, b"\0\0\0\0\x01\x28\x02\x02")
    with serving("lake:hunter2", answers) as url:
        sql(f"ALTER SOURCE {name} OPTIONS (schema.registry.url '{url}', schema.registry.user 'lake')")
        assert "401" in submit("source", "sample", name, fails=True)
        sql(f"ALTER SOURCE {name} OPTIONS (schema.registry.password 'hunter2')")
        start(name, "LEVELS 2")
        until(name, total=1)
        send(name, b"\0\0\0\0\x02\x02\xff\x08Oslo", b"\0\0\0\0\x03\x00", b"\0\0\0\0\x01")
        until(name, total=4, bad=2)

    same(
        rows(f"SELECT price, day, to_city FROM db.{name} ORDER BY __offset__"),
        [(20, date(1970, 1, 2), None), (Decimal("-0.01"), None, "Oslo")],
    )
    assert "hunter2" not in page(f"/source/{name}") + page(f"/source/{name}/edit")
