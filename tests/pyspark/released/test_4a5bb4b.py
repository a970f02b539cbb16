"""A master at feature level 18, an event log, a shadow run, a DStream's checkpoint, and dropped partitions."""

import json
import os
import subprocess
import sys
import urllib.request

import pytest
import resumed
from deployment import HERE, PROGRAMS, ROOT, SHOP


def rows(spark, sql):
    return sorted(map(tuple, spark.sql(sql).collect()))


def test_a_dropped_partition_stays_away_until_it_is_added(spark):
    assert rows(spark, "SELECT id FROM landed") == [(0,), (2,), (3,), (5,)]
    spark.sql("ALTER TABLE landed ADD PARTITION (day = 1)")
    assert rows(spark, "SELECT count(*) FROM landed") == [(6,)]


@pytest.mark.parametrize("lake", ["iceberg", "paimon"])
def test_a_replaced_table(spark, lake):
    spark.sql(f"INSERT INTO replaced_{lake} VALUES (3)")
    assert rows(spark, f"TABLE replaced_{lake}") == [(2,), (3,)]


def test_a_limit_and_a_source_in_python_go_on(spark, monkeypatch):
    monkeypatch.chdir(SHOP)
    assert resumed.first_five(spark, 9) == [3, 4]
    assert resumed.counted(spark, 6) == [3, 4, 5]


def test_a_dstream_has_its_state(deployment):
    """Its pickled functions need the Python that has written them."""
    python = f"--python={os.environ['RELEASED_PYTHON_3_14']}"
    assert deployment.submit("--master=local[2]", python, HERE / "word_totals.py") == "[('a', 2), ('b', 1)]\n"


def test_a_shadow_is_compared(deployment):
    firesteel = ROOT / "home/firesteel"
    firesteel.symlink_to(PROGRAMS / "submit")
    deployment.variables["PYSPARK_PYTHON"] = sys.executable

    report = json.loads(deployment.printed(firesteel, "compare", "trial", "--ignore=loaded_at", "-o", "json"))
    (output,) = report["outputs"]
    assert (report["verdict"], output["name"], output["comparison"]["rows"]["equal"]) == ("same", f"{SHOP}/stamped", 4)


def test_an_event_log_is_shown(deployment):
    command = [PROGRAMS / "submit", "history", ROOT / "events", "--port=0"]
    with subprocess.Popen(command, env=deployment.variables, stdout=subprocess.PIPE, text=True) as history:
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(history.stdout.readline()) as page:
                assert "ailing.py" in page.read().decode()
        finally:
            history.terminate()


@pytest.fixture(scope="module")
def cluster(deployment):
    deployment.start_master()
    return deployment


def test_a_finished_application_has_its_jobs(cluster):
    status = cluster.ask("status", "0001")
    assert (status["state"], status["name"], len(status["jobs"])) == ("FINISHED", "ailing.py", 3)


def test_an_application_for_the_users_own_spark_still_waits(cluster):
    status = cluster.ask("status", "0004")
    assert (status["state"], status["name"]) == ("WAITING", "own-spark")


def test_a_schedule_in_the_former_dialect_stays_and_the_doctor_names_it(cluster):
    (standing,) = cluster.ask("standing")
    assert [standing[field] for field in ("name", "cron", "stopped")] == ["yearly", "30 2 1 1 *", False]
    assert any("yearly" in line and "dialect" in line for line in cluster.run("submit", "doctor").stdout.splitlines())


def test_a_waiting_script_never_runs_in_another_dialect(cluster):
    cluster.start_worker()
    cluster.assert_former_dialect_fails("0002")
    assert cluster.submit("result", "0003") == "half\n3.5\n"
    cluster.assert_former_dialect_fails(cluster.run_schedule("yearly"))
