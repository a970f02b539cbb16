"""Livy's batches, and Airflow's operators with the connections that they have for Spark."""

import json
import signal
import subprocess
from functools import partial

import pytest
from bed import HERE, JOBS, ended, request, wait_until
from paths import TARGET

GATED = JOBS / "gated.py"


def gate(site, name, go=None):
    directory = site.home / name
    directory.mkdir()
    if go is not None:
        (directory / "go").write_text(go)
    return directory


def states(site):
    return sorted(one["state"].lower() for one in site.applications())


def test_a_batch_runs_fails_and_is_killed(site):
    site.start_cluster()
    batches = f"http://{site.daemon('submit', 'livy-server', '--port=0')['address']}/batches"

    def submit(file, directory, **more):
        code, batch = request(batches, "POST", {"file": file, "args": [str(directory)], **more})
        assert code == 201, batch
        return f"{batches}/{batch['id']}"

    def log_at(batch, state):
        wait_until(lambda: request(f"{batch}/state")[1]["state"] in ("success", "dead", "killed"))
        log = "\n".join(request(f"{batch}/log?from=0")[1]["log"])
        assert request(batch)[1]["state"] == state, log
        return log

    good = gate(site, "good", "")
    assert "total 45" in log_at(submit(GATED.as_uri(), good, conf={"spark.driverEnv.REGION": "north"}), "success")
    assert (good / "runs").read_text() == "north\n"
    assert "do not balance" in log_at(submit(f"local:{GATED}", gate(site, "bad", "fail"), proxyUser="ann"), "dead")
    assert "missing.py" in log_at(submit("/missing.py", good), "dead")
    assert request(submit(str(GATED), gate(site, "endless")), "DELETE") == (200, {"msg": "deleted"})
    wait_until(lambda: states(site) == ["failed", "failed", "finished", "killed"])

    assert request(batches)[1]["total"] == 4
    assert "ann" in [one["user"] for one in site.applications()]
    assert request(f"{batches}/99")[0] == 404
    assert request(batches, "POST", {"fiel": "job.py"})[0] == 400
    assert request(batches, Origin="http://elsewhere.example")[0] == 403


def test_do_as_is_followed_or_refused(site):
    site.secure("ann")
    site.start_cluster()
    batches = f"http://{site.daemon('submit', 'livy-server', '--port=0')['address']}/batches"

    def code(token, method, body=None, path="?doAs=bob"):
        return request(f"{batches}{path}", method, body, Authorization=f"Bearer {site.token(token)}")[0]

    batch = {"file": "/missing.py"}
    assert code("ann", "POST", batch) == 403
    assert code("admin", "POST", {**batch, "proxyUser": "ann"}) == 400
    assert code("admin", "POST", batch) == 201
    assert [one["user"] for one in site.applications()] == ["bob"]

    assert [code(token, "GET") for token in ("admin", "ann")] == [200, 403]
    wait_until(lambda: states(site) == ["failed"])
    number = request(batches, Authorization=f"Bearer {site.token('admin')}")[1]["sessions"][0]["id"]
    assert [code("admin", "GET", path=f"/{number}/log?doAs={user}") for user in ("bob", "ann")] == [200, 403]


def test_a_killed_spark_submit_takes_its_job_along_if_asked(site):
    site.start_cluster()
    directory = gate(site, "endless")
    flags = ["--master=yarn", f"--conf=firesteel.yarn.master={site.url}", "--deploy-mode=cluster"]
    flags += ["--conf=firesteel.submit.killOnExit=true", "--conf=spark.yarn.appMasterEnv.REGION=south"]
    with site.start("spark-submit", *flags, GATED, directory) as process:
        wait_until(lambda: process.poll() is not None or (directory / "runs").exists())
        process.kill()
        assert process.wait() == -signal.SIGKILL, process.stderr.read()

    wait_until(lambda: states(site) == ["killed"])
    assert (directory / "runs").read_text() == "south\n"


def test_sparks_rest_port_answers_for_drivers(site):
    site.start_cluster()
    flags = ["--master", site.url.replace("firesteel:", "spark:"), "--deploy-mode=cluster"]
    ended(site.start("spark-submit", *flags, GATED, gate(site, "good", "")))
    driver = site.applications()[0]["id"].replace("app-", "driver-")
    status = f"{site.masters[0]['rest']}/v1/submissions/status/{driver}"
    wait_until(lambda: request(status)[1]["driverState"] == "FINISHED")


def task(site, kind, connection, *flags, **arguments):
    command = [HERE.parent / "airflow/run_operator.py", json.dumps(connection), json.dumps(arguments), f"--kind={kind}"]
    return site.start(TARGET / "airflow/bin/python", *command, *flags, stderr=subprocess.STDOUT)


def gated_task(site, kind, livy, directory):
    """Returns once its job runs."""
    state = f"--state={directory}/state"
    if kind == "livy":
        connection = {"conn_type": "livy", "host": "127.0.0.1", "port": int(livy.rpartition(":")[2])}
        process = task(site, kind, connection, state, file=str(GATED), args=[str(directory)], polling_interval=1)
    else:
        # A test has no fixed port. With 6066 the connection needs no such extra.
        extra = {"deploy-mode": "cluster", "rest-port": int(site.masters[-1]["rest"].rpartition(":")[2])}
        connection = {"host": site.url.replace("firesteel:", "spark:"), "extra": extra}
        process = task(site, kind, connection, state, application=str(GATED), application_args=[str(directory)])
    wait_until(lambda: process.poll() is not None or all((directory / name).exists() for name in ("runs", "state")))
    return process


@pytest.mark.long
@pytest.mark.parametrize(("kind", "masters"), [("submit", 1), ("submit", 3), ("livy", 3)])
def test_airflows_retry_finds_the_job_of_a_lost_try(site, kind, masters):
    site.start_cluster(masters=masters)
    livy = site.daemon("submit", "livy-server", "--port=0")["address"]
    with gated_task(site, kind, livy, directory := gate(site, "good")) as lost:
        lost.kill()
    if masters > 1:
        site.kill_first_master()

    retry = gated_task(site, kind, livy, directory)
    assert any("reconnecting" in line.lower() for line in retry.stdout)
    (directory / "go").touch()
    ended(retry)
    assert states(site) == ["finished"]


@pytest.mark.long
@pytest.mark.parametrize("kind", ["submit", "livy"])
def test_airflows_task_succeeds_through_a_failover_fails_and_is_killed(site, kind):
    site.start_cluster(masters=3)
    start = partial(gated_task, site, kind, site.daemon("submit", "livy-server", "--port=0")["address"])

    process = start(directory := gate(site, "good"))
    site.kill_first_master()
    (directory / "go").touch()
    ended(process)
    assert len((directory / "runs").read_text().splitlines()) == 1

    ended(start(gate(site, "bad", "fail")), 1)
    with start(gate(site, "endless")) as process:
        process.terminate()
        process.communicate()
    wait_until(lambda: states(site) == ["failed", "finished", "killed"])


@pytest.mark.long
def test_airflows_sql_task_succeeds_and_fails(site):
    site.start_cluster()
    connection = {"conn_type": "spark_sql", "host": site.url.replace("firesteel:", "spark:")}
    assert "3.5" in ended(task(site, "sql", connection, sql="SELECT 7 / 2"))[0]
    assert "TABLE_OR_VIEW_NOT_FOUND" in ended(task(site, "sql", connection, sql="TABLE missing"), 1)[0]


@pytest.mark.long
def test_airflows_sql_task_is_killed_and_retried_through_a_failover(site):
    site.start_cluster(masters=3)
    site.env["AIRFLOW_CTX_TASK_ID"] = "sql"
    connection = {"conn_type": "spark_sql", "host": site.url.replace("firesteel:", "spark:")}

    def running(sql):
        process = task(site, "sql", connection, sql=sql)
        wait_until(lambda: process.poll() is not None or "running" in states(site))
        return process

    with running("SELECT count(DISTINCT id % 7) FROM range(100000000000000)") as process:
        process.terminate()
        process.communicate()
    assert process.returncode == 1
    wait_until(lambda: "running" not in states(site))
    assert states(site) == ["killed"]

    retry = running("SELECT concat('remainders ', count(DISTINCT id % 7)) FROM range(100000000)")
    site.kill_first_master()
    assert "remainders 7" in ended(retry)[0]
