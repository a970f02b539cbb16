"""A master at feature level 9 with kept results, a warehouse, and a pickle file."""

import json
import sys

import pytest
from deployment import SHOP


@pytest.fixture(scope="module")
def cluster(deployment):
    deployment.start_master()
    return deployment


@pytest.mark.parametrize(
    ("number", "expected"),
    [
        ("0001", "FINISHED ana etl.nightly report"),
        ("0002", "FINISHED ben default notebook"),
        ("0003", "KILLED ben default too-slow"),
        ("0006", "WAITING ana etl.nightly packed"),
        ("0007", "WAITING ben default afterwards"),
        ("0008", "WAITING ben default far-ahead"),
    ],
)
def test_an_application(cluster, number, expected):
    status = cluster.ask("status", number)
    assert " ".join(status[field] for field in ("state", "user", "queue", "name")) == expected


def test_results_logs_and_jobs_outlive_their_worker(cluster):
    assert "north 60\nsouth 24\nwest 200" in cluster.submit("result", "0001")
    log = cluster.run("submit", "logs", "0001", "--stderr")
    assert "a note" in log.stdout + log.stderr
    assert any("collect at report.py" in job["description"] for job in cluster.ask("status", "0001")["jobs"])
    assert cluster.run("submit", "wait", "0003").returncode == 5


def test_queues_schedules_and_the_bill(cluster):
    (queue,) = [queue["settings"] for queue in cluster.ask("queues") if queue["name"] == "etl.nightly"]
    assert [queue[key] for key in ("weight", "max-cores", "users")] == ["3", "4", "ana"]

    (standing,) = cluster.ask("standing")
    schedule = [standing[field] for field in ("name", "cron", "time_zone", "stopped")]
    assert schedule == ["nightly", "30 2 * * 1-5", "Europe/Berlin", True]

    usage = cluster.ask("usage", "--by", "queue")
    bill = [(row["key"], round(row["core_seconds"], 1), round(row["cost"], 6), row["currency"]) for row in usage]
    assert sorted(bill) == [("default", 2.6, 3.5e-05, "USD"), ("etl.nightly", 79.0, 0.001097, "USD")]


def test_the_consoles_views_and_results(cluster):
    assert "primes" in cluster.get("/sql", Cookie="firesteel-name=ana")
    application = cluster.ask("status", "0004")["id"]
    assert json.loads(cluster.get(f"/sql/{application}/2/json")) == [{"total": 10}]


def test_a_worker_runs_what_waits_and_what_is_new(cluster):
    wanted = json.loads(cluster.get("/api/firesteel/v1/demand"))["wanted"]
    assert "zone=a" in str([worker["labels"] for worker in wanted])

    cluster.start_worker("--label=zone=a")

    assert "36 from the archive ['x'] UTC" in cluster.submit("result", "0006")
    cluster.assert_former_dialect_fails("0007")
    assert "2199" in cluster.submit("why", "0008")

    as_csv = ["--num-executors", "1", "-o", "csv"]
    assert cluster.submit(*as_csv, "-e", "SELECT sum(amount) AS n FROM 'sales.csv'") == "n\n142\n"
    assert cluster.submit(*as_csv, "--dialect", "spark", "-e", 'SELECT "x" AS `a`') == "a\nx\n"

    address = cluster.master["connect"] + "/;queue=default;num_executors=1"
    assert "45" in cluster.printed(sys.executable, "notebook.py", address, "again", "stop")


def test_a_partitioned_table_and_a_pickle_file(spark):
    assert spark.table("sales").schema.simpleString() == "struct<day:date,amount:int,region:string>"
    totals = spark.sql("SELECT region, sum(amount) FROM sales GROUP BY region").collect()
    assert sorted(totals) == [("north", 30), ("south", 12), ("west", 100)]
    assert spark.sparkContext.pickleFile(f"{SHOP}/things.pickle").collect() == [1, "two", (3, 4.5)]


def test_its_example(deployment):
    deployment.make_sample_data()
    deployment.assert_example_prints("top-customers.py")
