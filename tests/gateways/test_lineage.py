"""OpenLineage's events."""

import json
import socket
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

from bed import ended

JOB = """
import contextlib
from pyspark.sql import SparkSession

spark = SparkSession.builder.appName("Daily Orders").getOrCreate()
spark.range(3).selectExpr("id", "struct(id AS n) AS place").write.parquet("orders")
spark.read.parquet("orders").createTempView("recent")
spark.sql("CREATE TABLE totals USING delta AS SELECT sum(id) AS total FROM recent")
spark.table("totals").show()
with contextlib.suppress(Exception):
    spark.sql("INSERT OVERWRITE totals SELECT total DIV (total - total) FROM totals")
"""
PARENT = "0194a7f0-0000-7000-8000-000000000001"


def run(site, job=JOB, **settings):
    (site.home / "job.py").write_text(job)
    flags = [f"--conf=spark.openlineage.{key}={value}" for key, value in settings.items()]
    listener = "--conf=spark.extraListeners=io.openlineage.spark.agent.OpenLineageSparkListener"
    return ended(site.start("spark-submit", "--master=local[2]", listener, *flags, "job.py"))


def test_each_write_has_a_start_and_an_end_with_its_tables(site):
    received = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            received.append((self.path, self.headers["Authorization"], event))
            self.send_response(201)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever).start()
        http = {"type": "http", "url": f"http://127.0.0.1:{server.server_port}", "auth.type": "api_key"}
        settings = {f"transport.transports.a.{key}": value for key, value in {**http, "auth.apiKey": "dummy"}.items()}
        settings |= {"transport.transports.b.type": "file", "transport.transports.b.location": "events.json"}
        settings |= {"transport.type": "composite", "namespace": "shop", "parentRunId": PARENT}
        try:
            run(site, **settings, parentJobNamespace="airflow", parentJobName="nightly.orders")
        finally:
            server.shutdown()

    events = [json.loads(line) for line in (site.home / "events.json").read_text().splitlines()]
    assert received == [("/api/v1/lineage", "Bearer dummy", event) for event in events]

    def names(datasets):
        return [(one["namespace"], one["name"].removeprefix(f"{site.home}/")) for one in datasets]

    orders, totals = ("file", "orders"), ("file", "spark-warehouse/totals")
    assert [(one["eventType"], one["job"]["name"], names(one["inputs"]), names(one["outputs"])) for one in events] == [
        ("START", "daily_orders.save.orders", [], [orders]),
        ("COMPLETE", "daily_orders.save.orders", [], [orders]),
        ("START", "daily_orders.create_table_as_select.totals", [orders], []),
        ("COMPLETE", "daily_orders.create_table_as_select.totals", [orders], [totals]),
        ("START", "daily_orders.insert.totals", [totals], [totals]),
        ("FAIL", "daily_orders.insert.totals", [totals], [totals]),
    ]
    assert len({event["run"]["runId"] for event in events}) == 3
    assert {event["run"]["facets"]["parent"]["run"]["runId"] for event in events} == {PARENT}
    assert events[3]["inputs"][0]["facets"]["schema"]["fields"] == [
        {"name": "id", "type": "long"},
        {"name": "place", "type": "struct", "fields": [{"name": "n", "type": "long"}]},
    ]
    assert events[3]["outputs"][0]["facets"]["symlinks"]["identifiers"][0]["name"] == "default.totals"
    assert "DIVIDE_BY_ZERO" in events[5]["run"]["facets"]["errorMessage"]["message"]


def test_a_server_that_never_answers_fails_no_job(site):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}/lineage?key=dummy"
        printed, said = run(site, **{"transport.type": "http", "transport.url": url, "transport.timeoutInMillis": 100})

    assert "|    3|" in printed
    assert said.count("OpenLineage events do not reach") == 1 and "dummy" not in said, said


def test_a_database_is_named_without_its_login(site):
    names = {
        "jdbc:teradata://127.0.0.1/DATABASE=shop,USER=ann,PASSWORD=dummy": ("teradata://127.0.0.1", "shop.orders"),
        "jdbc:db2://127.0.0.1:1/SHOP:password=dummy;user=ann;": ("db2://127.0.0.1:1", "SHOP.orders"),
        "jdbc:oracle:thin:ann/dummy@tcps://127.0.0.1:1/shop": ("oracle://127.0.0.1:1", "shop.orders"),
        "jdbc:oracle:thin:@127.0.0.1:1:shop": ("oracle://127.0.0.1:1", "shop.orders"),
        "jdbc:sqlserver://127.0.0.1;password=a@dummy;databaseName=shop": ("sqlserver://127.0.0.1:1433", "shop.orders"),
    }
    # No driver is given, so each write fails before it connects.
    job = f"""
import contextlib
from pyspark.sql import SparkSession
for url in {list(names)}:
    with contextlib.suppress(Exception):
        SparkSession.builder.getOrCreate().range(1).write.jdbc(url, "orders")
"""
    run(site, job, **{"transport.type": "file", "transport.location": "events.json"})

    text = (site.home / "events.json").read_text()
    outputs = [json.loads(line)["outputs"][0] for line in text.splitlines()[::2]]
    assert [(output["namespace"], output["name"]) for output in outputs] == list(names.values())
    assert "dummy" not in text
