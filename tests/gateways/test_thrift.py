"""The HiveServer2 gateway, judged by PyHive, SQLAlchemy and Beeline."""

import base64
import os
import re
import socket
import ssl
import struct
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from bed import CLIENTS, HERE, SPARK_4, Site, ended, expected, wait_until
from pyhive import exc, hive
from TCLIService.ttypes import TCloseSessionReq, TFetchResultsReq, TOperationState, TStatusCode
from thrift.transport.THttpClient import THttpClient

ENDLESS = "SELECT count(DISTINCT id % 7) FROM range(100000000000000)"


@pytest.fixture(scope="module")
def shared(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("thrift")) as site:
        site.start_cluster()
        site.server = site.thrift_server()
        yield site


def connect(server, **options):
    return hive.connect("127.0.0.1", server["port"], **{"username": "ann", **options})


def rows(connection, statement):
    cursor = connection.cursor(arraysize=10_000)
    cursor.execute(statement)
    return cursor.fetchall() if cursor.description[0][0] != "Result" else None


def running_jobs(site):
    jobs = [job for one in site.applications() for job in site.ask("status", one["id"]).get("jobs", [])]
    return [job for job in jobs if job["state"].lower() == "running"]


def print_transcript(site):
    env = {**site.env, "PYTHONPATH": str(CLIENTS / "python")}
    return ended(site.start(sys.executable, "-B", HERE / "thrift_transcript.py", site.server["port"], env=env))[0]


def test_clients_get_sparks_types_values_and_metadata(shared):
    assert print_transcript(shared).splitlines() == expected("thrift.txt").splitlines()


@pytest.mark.long
def test_beeline_prints_what_it_prints_for_spark(shared):
    print_transcript(shared)
    flags = ["--hivevar", "day=7", "--hiveconf", "region=north", "--silent=true", "--outputformat=csv2"]
    url = f"jdbc:hive2://{shared.server['address']}/bi"
    printed = shared.output(SPARK_4 / "bin/beeline", "-u", url, "-n", "ann", *flags, "-f", HERE / "beeline.sql")
    # Without a terminal, Beeline's prompts are the word "null" and blanks.
    assert re.sub(r"(?m)^(null\s*)+", "", printed).split() == expected("beeline.txt").split()


def test_fifty_connections_have_their_own_settings_and_views(shared):
    def begin(number):
        connection = connect(shared.server, configuration={"spark.sql.session.timeZone": f"+00:{number:02}"})
        rows(connection, f"CREATE TEMPORARY VIEW mine AS SELECT {number} AS n")
        return connection

    with ThreadPoolExecutor(50) as pool:
        connections = list(pool.map(begin, range(50)))
        found = list(pool.map(lambda one: rows(one, "SELECT n, minute(timestamp_seconds(0)) FROM mine"), connections))
    assert found == [[(number, number)] for number in range(50)]
    assert len(shared.applications()) == 1


def test_the_sessions_query_timeout_ends_a_statement(shared):
    connection = connect(shared.server)
    rows(connection, "SET spark.sql.thriftServer.queryTimeout = 1s")
    with pytest.raises(exc.OperationalError, match="query timeout"):
        rows(connection, ENDLESS)


@pytest.mark.parametrize("how", ["cancel", "close", "hang up"])
def test_a_query_stops_when_its_client_gives_up(shared, how):
    connection = connect(shared.server)
    cursor = connection.cursor()
    cursor.execute(ENDLESS, async_=True)
    wait_until(lambda: running_jobs(shared))

    {"cancel": cursor.cancel, "close": cursor.close, "hang up": connection._transport.close}[how]()
    wait_until(lambda: not running_jobs(shared))
    if how == "cancel":
        assert cursor.poll().operationState == TOperationState.CANCELED_STATE
        with pytest.raises(exc.OperationalError, match="cancelled"):
            cursor.fetchall()


def test_a_failure_after_the_first_rows_is_no_end_of_rows(shared):
    late = "SELECT id, repeat('x', 200), 1 / (id - 199999) FROM range(0, 200000, 1, 1)"
    with pytest.raises(exc.OperationalError, match="DIVIDE_BY_ZERO"):
        rows(connect(shared.server), late)


@pytest.mark.long
@pytest.mark.parametrize("executors", [1, 2])
def test_results_that_nobody_fetches_hold_up_no_other_statement(site, executors):
    site.start_cluster()
    sizes = [f"--num-executors={executors}", "--executor-cores=1"]
    server = site.thrift_server("--conf=firesteel.result.bufferSize=1m", *sizes)
    browsing = [connect(server).cursor(arraysize=10_000) for _ in range(3)]
    for cursor in browsing:
        cursor.execute("SELECT id, repeat('x', 1000) FROM range(50000000)")
        cursor.fetchmany(200)

    assert rows(connect(server), "SELECT count(DISTINCT id % 7) FROM range(5000000)") == [(7,)]
    assert len({row[0] for row in browsing[0].fetchmany(30_000)}) == 30_000


def test_a_wrong_setting_or_database_refuses_the_connection(shared):
    with pytest.raises(exc.OperationalError, match="INVALID_CONF_VALUE"):
        connect(shared.server, configuration={"spark.sql.session.timeZone": "Nowhere"})
    with pytest.raises(exc.OperationalError, match="SCHEMA_NOT_FOUND"):
        connect(shared.server, configuration={"use:database": "missing"})


def test_a_client_without_sasl_is_served(shared):
    assert rows(connect(shared.server, auth="NOSASL"), f"SELECT length('{'x' * 100_000}')") == [(100_000,)]


def framed(payload):
    return struct.pack(">I", len(payload)) + payload


LOGIN = b"\x01" + framed(b"PLAIN") + b"\x02" + framed(b"\0ann\0x")


@pytest.mark.parametrize(
    ("sent", "answer"),
    [
        (b"GET / HTTP/1.1\r\n\r\n", b"binary transport"),
        (b"\x01" + framed(b"GSSAPI"), b"Kerberos"),
        (b"\x01\xff\xff\xff\xff", b""),
        (LOGIN + b"\x7f\xff\xff\xff", b""),
        (LOGIN + framed(b"\x80\x01\x00\x01\x00\x00\x00\x09cut"), b""),
        (b"\x80\x01\x00\x01\x7f\xff\xff\xff", b""),
    ],
)
def test_what_is_no_call_closes_the_connection_at_once(shared, sent, answer):
    with socket.create_connection(("127.0.0.1", shared.server["port"]), timeout=30) as connection:
        connection.sendall(sent)
        assert answer in connection.makefile("rb").read()


@pytest.mark.long
def test_a_large_result_passes_in_little_memory(site):
    site.start_cluster()
    server = site.thrift_server()
    connection = connect(server)
    cursor = connection.cursor()
    cursor.execute("SELECT id, string(id) FROM range(20000000)")

    total = 0
    request = TFetchResultsReq(cursor._operationHandle, 0, 100_000)
    while numbers := connection.client.FetchResults(request).results.columns[0].i64Val.values:
        total += sum(numbers)
    assert total == sum(range(20_000_000))
    peak_kib = int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{server['pid']}/status").read_text())[1])
    print(f"the gateway's peak: {peak_kib >> 10} MiB")
    assert peak_kib < 200 << 10


def test_a_result_goes_on_through_a_failover_and_a_lost_application_is_replaced(site):
    site.start_cluster(masters=3)
    server = site.thrift_server()
    connection = connect(server)
    cursor = connection.cursor(arraysize=10_000)
    cursor.execute("SELECT id, repeat('x', 1000) FROM range(100000)")
    site.kill_first_master()
    assert sorted(row[0] for row in cursor.fetchall()) == list(range(100_000))

    site.output("submit", "kill", "--yes", site.applications()[0]["id"])
    with pytest.raises(exc.OperationalError, match="is over"):
        rows(connection, "SELECT 1")
    assert rows(connect(server), "SELECT 1") == [(1,)]


def test_tokens_decide_over_https(site):
    site.secure("ann", "bob")
    site.start_cluster()
    names = ["-subj", "/CN=gateway", "-addext", "subjectAltName=IP:127.0.0.1"]
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "key.pem"]
    site.output("openssl", "req", "-x509", *key, *names, "-out", "certificate.pem")
    tls = ["--tls-certificate=certificate.pem", "--tls-key=key.pem"]
    server = site.thrift_server("--hiveconf=hive.server2.transport.mode=http", *tls)

    def log_in(user, token):
        trust = ssl.create_default_context(cafile=site.home / "certificate.pem")
        transport = THttpClient(f"https://{server['address']}/cliservice/", ssl_context=trust)
        transport.setCustomHeaders({"Authorization": "Basic " + base64.b64encode(f"{user}:{token}".encode()).decode()})
        return hive.connect(thrift_transport=transport)

    with pytest.raises(exc.OperationalError, match="token"):
        log_in("ann", "guessed")
    ann, bob = log_in("ann", site.token("ann")), log_in("ann", site.token("bob"))
    assert [rows(one, "SELECT current_user()") for one in (ann, bob)] == [[("ann",)], [("bob",)]]
    assert sorted(one["user"] for one in site.applications()) == ["ann", "bob"]

    cursor = ann.cursor()
    cursor.execute("SELECT 'mine'")
    attempts = [
        bob.client.FetchResults(TFetchResultsReq(cursor._operationHandle, 0, 10)),
        bob.client.CloseSession(TCloseSessionReq(ann.sessionHandle)),
    ]
    assert [attempt.status.statusCode for attempt in attempts] == [TStatusCode.ERROR_STATUS] * 2
    assert cursor.fetchall() == [("mine",)]


def test_a_proxy_user_is_followed_for_admins_and_refused_for_others(site):
    site.secure("ann", "bob")
    site.start_cluster()
    server = site.thrift_server("--hiveconf=hive.server2.transport.mode=http")

    def log_in(token, query="", configuration=None):
        transport = THttpClient(f"http://{server['address']}/cliservice/{query}")
        login = base64.b64encode(f"superset:{site.token(token)}".encode()).decode()
        transport.setCustomHeaders({"Authorization": f"Basic {login}"})
        return hive.connect(thrift_transport=transport, configuration=configuration)

    service = log_in("admin")
    rows(service, "CREATE TABLE pay USING parquet AS SELECT 1 AS amount")
    as_bob = {"hive.server2.proxy.user": "bob"}
    for query, configuration in [("", as_bob), ("?doAs=bob", None)]:
        bob = log_in("admin", query, configuration)
        assert rows(bob, "SELECT current_user()") == [("bob",)]
        with pytest.raises(exc.OperationalError, match="bob"):
            rows(bob, "SELECT * FROM pay")
        with pytest.raises(exc.OperationalError, match="ann may not act for another user"):
            log_in("ann", query, configuration)

    with pytest.raises(exc.OperationalError, match="several proxy users"):
        log_in("admin", "?doAs=ann", as_bob)
    assert rows(service, "SELECT * FROM pay") == [(1,)]


def test_sparks_script_starts_it_and_only_on_loopback(shared):
    scripts = HERE.parents[1] / "scripts"
    env = {**shared.env, "FIRESTEEL_BIN_DIR": os.environ["FIRESTEEL_BIN_DIR"]}
    flags = ["--hiveconf", "hive.server2.thrift.port=0", "--connect-port", shared.masters[0]["connect"].split(":")[-1]]
    everywhere = ["--hiveconf", "hive.server2.thrift.bind.host=0.0.0.0"]
    assert (
        "has no security" in ended(shared.start(scripts / "start-thriftserver.sh", *flags, *everywhere, env=env), 1)[1]
    )

    printed, _ = ended(shared.start(scripts / "start-thriftserver.sh", *flags, env=env))

    try:
        assert rows(connect({"port": int(re.search(r":(\d+)", printed)[1])}, username="cy"), "SELECT 7 / 2") == [(3.5,)]
    finally:
        ended(shared.start(scripts / "stop-thriftserver.sh", env=env))
    wait_until(lambda: [one["state"].lower() for one in shared.applications() if one["user"] == "cy"] == ["finished"])
