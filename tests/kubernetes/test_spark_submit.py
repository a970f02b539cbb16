"""`--master k8s://…`, with no cluster of ours."""

import json
import os
import re
import signal
import ssl
import subprocess
import sys
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import Request, urlopen

import paths
import pytest
from jobs import expected
from jobs.expected import conf

EXECUTORS = "spark-role%3Dexecutor"
DRIVERS = "spark-role%3Ddriver"
JOBS = "local:///opt/spark/jobs"
# What Kubeflow's operator gives a driver.
OPERATORS_ROLE = ["pods", "services", "configmaps", "persistentvolumeclaims"]


class Team:
    """A namespace, a shell that is logged in to it, and a directory that all its pods have as /shared."""

    def __init__(self, cluster, home, **options):
        self.cluster = cluster
        self.namespace = cluster.namespace(**options)
        self.shared = cluster.shared / self.namespace.name
        self.shared.mkdir()
        self.shared.chmod(0o777)
        self.env = {"PATH": f"{cluster.spark_submit.parent}:{os.environ['PATH']}", "HOME": str(home)}
        self.env["KUBECONFIG"] = str(self.namespace.kubeconfig)
        # /tmp is the host's, where another root may have left a directory of `submit`.
        self.env["TMPDIR"] = os.environ["TMPDIR"]
        self.settings = {
            "spark.kubernetes.container.image": cluster.image,
            "spark.kubernetes.namespace": self.namespace.name,
            "spark.kubernetes.authenticate.driver.serviceAccountName": "spark",
        }
        for role in ("driver", "executor"):
            volume = f"spark.kubernetes.{role}.volumes.hostPath.shared"
            self.settings |= {f"{volume}.mount.path": self.shared, f"{volume}.options.path": self.shared}

    def command(self, *arguments, program=None):
        start = [program or "spark-submit", "--master", f"k8s://{self.cluster.url}", "--deploy-mode", "cluster"]
        return [str(word) for word in [*start, *conf(self.settings), *arguments]]

    def start(self, *arguments):
        return subprocess.Popen(self.command(*arguments), env=self.env, stderr=subprocess.PIPE, text=True)

    def submit(self, *arguments, code=0):
        return ended(self.start(*arguments), code)

    def driver(self):
        return self.cluster.wait(lambda: self.namespace.pods(DRIVERS))[0]

    def driver_log(self):
        return self.namespace.logs(name(self.driver()))

    def executors(self):
        return [name(pod) for pod in self.namespace.pods(EXECUTORS)]

    def start_gated(self, *arguments, executors=2):
        process = self.start(*arguments, f"{JOBS}/gated.py", self.shared)
        self.cluster.wait(lambda: process.poll() is not None or len(list(self.shared.glob("entered-*"))) >= executors)
        assert process.poll() is None, process.stderr.read()
        return process

    def open(self, *gates):
        for gate in gates:
            (self.shared / gate).touch()

    def wait_until_nothing_is_left(self):
        self.cluster.wait(lambda: not self.executors())
        self.cluster.wait(lambda: not [path for path in self.shared.glob("uploads/**/*") if path.is_file()])
        self.cluster.wait(lambda: not firesteel_processes())


def name(pod):
    return pod["metadata"]["name"]


def ended(process, code=0):
    _, said = process.communicate(timeout=300)
    assert process.returncode == code, said
    return said


def firesteel_processes(program="firesteel-"):
    """The test shares its pid namespace only with the cluster."""
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if Path(file.read_text().partition("\0")[0]).name.startswith(program):
                found.append(int(file.parent.name))
        except OSError:
            pass
    return found


@pytest.fixture
def team(cluster, tmp_path):
    return Team(cluster, tmp_path)


def staged_files(team, directory):
    return [*expected.make_files(directory), *conf({"spark.kubernetes.file.upload.path": team.shared / "uploads"})]


def test_a_job_runs_as_typed(cluster, team):
    # Without settings, the pods are the default account's.
    team.namespace.kubectl(
        "create", "rolebinding", "default", "--role=spark", f"--serviceaccount={team.namespace}:default"
    )
    team.settings = {"spark.kubernetes.container.image": cluster.image, "spark.executor.instances": 5}
    team.settings["spark.kubernetes.namespace"] = team.namespace.name
    team.submit(f"{JOBS}/job.py")

    log = team.driver_log()
    assert expected.TOTALS in log
    assert f"master k8s://{cluster.url} id {team.driver()['metadata']['labels']['spark-app-selector']}" in log
    started = [event for event in team.namespace.get("events")["items"] if event["reason"] == "Started"]
    assert len(started) == 6
    team.wait_until_nothing_is_left()


def test_files_of_the_submitter_arrive_and_history_stays(cluster, team, tmp_path):
    events = team.shared / "events"
    events.mkdir()
    events.chmod(0o777)
    settings = {
        "spark.eventLog.enabled": "true",
        "spark.eventLog.dir": events,
        "spark.kubernetes.driverEnv.TEAM": "driver",
    }
    team.submit(
        *staged_files(team, tmp_path), *conf(settings), "--name", "with files", paths.HERE / "jobs/with_files.py"
    )

    assert expected.TASK_WITH_FILES in team.driver_log()
    assert expected.DRIVER_WITH_FILES in team.driver_log()
    team.wait_until_nothing_is_left()

    command = [cluster.programs / "submit", "history", events, "--port", "0"]
    with subprocess.Popen(command, env=team.env, stdout=subprocess.PIPE, text=True) as history:
        try:
            url = history.stdout.readline().removesuffix("/apps\n")
            [application] = json.load(urlopen(f"{url}/api/v1/applications"))
        finally:
            history.terminate()
    assert application["name"] == "with files"


def test_a_failed_job_leaves_nothing(team, tmp_path):
    said = team.submit(*staged_files(team, tmp_path), f"{JOBS}/job.py", "fail", code=1)
    assert "the books do not balance" in said
    team.wait_until_nothing_is_left()


def test_a_write_to_a_pods_own_disk_is_refused(team, tmp_path):
    (tmp_path / "write.py").write_text(
        "import sys\n"
        "from pyspark.sql import SparkSession\n"
        "spark = SparkSession.builder.getOrCreate()\n"
        "spark.range(100).write.parquet(sys.argv[1])\n"
        "print('rows', spark.read.parquet(sys.argv[1]).count())\n"
        "spark.range(100).write.saveAsTable('lost')\n"
    )
    said = team.submit("--num-executors", 1, tmp_path / "write.py", team.shared / "kept", code=1)
    assert "rows 100" in team.driver_log()
    assert "is on the disk of an executor's container" in said


def test_a_deleted_pod_costs_no_row(cluster, team):
    process = team.start_gated()
    lost, _ = before = team.executors()
    team.namespace.delete(f"pods/{lost}?gracePeriodSeconds=0")
    cluster.wait(lambda: set(team.executors()) - set(before))

    team.open("go", "end")
    ended(process)
    assert team.driver_log().count(expected.GATED_TOTALS) == 2


def test_the_pages_need_the_submitters_token(team):
    process = team.start_gated()
    url = f"https://{team.driver()['status']['podIP']}:4040/api/v1/applications"
    anyone = ssl._create_unverified_context()
    with pytest.raises(HTTPError, match="401"):
        urlopen(url, context=anyone)

    token = Path(team.env["HOME"], ".config/firesteel/ui-token").read_text().strip()
    assert len(json.load(urlopen(Request(url, headers={"Authorization": f"Bearer {token}"}), context=anyone))) == 1
    assert token not in team.namespace.kubectl("get", "pods,configmaps", "--output=json")
    team.open("go", "end")
    ended(process)


def test_dynamic_allocation_grows_and_shrinks(cluster, team):
    process = team.start_gated(*expected.dynamic_allocation(3), executors=3)
    assert len(team.executors()) == 3

    team.open("go")
    cluster.wait(lambda: (team.shared / "done").exists() and len(team.executors()) == 1)
    team.open("end")
    ended(process)
    assert team.driver_log().count(expected.GATED_TOTALS) == 2


def test_a_kill_leaves_nothing(team, tmp_path):
    process = team.start_gated(*staged_files(team, tmp_path))
    kill = [
        "spark-submit",
        "--kill",
        f"{team.namespace}:{name(team.driver())}",
        "--master",
        f"k8s://{team.cluster.url}",
    ]
    subprocess.run(kill, env=team.env, check=True)

    assert "was deleted" in ended(process, 5)
    team.wait_until_nothing_is_left()


def test_a_killed_driver_leaves_nothing(cluster, team, tmp_path):
    process = team.start_gated(*staged_files(team, tmp_path))
    # Every process of the driver's container ends with its first, which is how the kernel's OOM killer ends one.
    for pid in firesteel_processes("submit"):
        if b"\0driver\0" in Path(f"/proc/{pid}/cmdline").read_bytes():
            os.kill(pid, signal.SIGKILL)

    assert "137" in ended(process, 137)
    team.wait_until_nothing_is_left()


def test_a_driver_in_a_pod_runs_in_client_mode(cluster, team):
    arguments = [
        *("spark-submit", "--master", "k8s://https://kubernetes.default.svc"),
        *conf({"spark.kubernetes.container.image": cluster.image, "spark.kubernetes.namespace": team.namespace}),
        "/opt/spark/jobs/job.py",
    ]
    container = {"name": "main", "image": cluster.image, "command": arguments}
    spec = {"serviceAccountName": "spark", "restartPolicy": "Never", "containers": [container]}
    team.namespace.create("pods", {"metadata": {"name": "notebook"}, "spec": spec})

    assert team.namespace.wait_for_end("notebook") == 0
    assert expected.TOTALS in team.namespace.logs("notebook")
    team.wait_until_nothing_is_left()


@pytest.mark.parametrize("role", ["driver", "executor"])
def test_an_image_that_cannot_be_pulled_is_named(team, role):
    # The node has no route out, and this registry is its own loopback.
    image = {f"spark.kubernetes.{role}.container.image": "localhost:1/missing:1"}
    process = team.start(*conf(image), f"{JOBS}/job.py")
    _, said = process.communicate(timeout=120)

    assert process.returncode != 0
    assert "localhost:1/missing:1" in said
    assert re.search("ErrImagePull|ImagePullBackOff", said)
    team.wait_until_nothing_is_left()


def test_a_quota_is_named(cluster, team):
    team.namespace.create("resourcequotas", {"metadata": {"name": "small"}, "spec": {"hard": {"pods": "0"}}})
    hard = {"status": {"hard": {"pods": "0"}, "used": {"pods": "0"}}}
    cluster.request("PATCH", f"{team.namespace.path}/resourcequotas/small/status", hard)
    cluster.wait(lambda: "exceeded quota: small" in team.start(f"{JOBS}/job.py").communicate()[1])
    assert not team.namespace.get("secrets")["items"]


def test_a_missing_right_is_named(team):
    said = team.submit(
        *conf({"spark.kubernetes.authenticate.driver.serviceAccountName": "default"}), f"{JOBS}/job.py", code=1
    )
    assert f'User "system:serviceaccount:{team.namespace}:default" cannot' in said


@pytest.mark.long
def test_sparks_own_spark_submit_starts_the_image(cluster, tmp_path):
    team = Team(cluster, tmp_path, resources=OPERATORS_ROLE)
    spark_home = (paths.TARGET / "hadoop/spark").resolve().parent
    env = {
        **team.env,
        "KUBECONFIG": str(cluster.kubeconfig),
        "SPARK_HOME": str(spark_home),
        "SPARK_LOCAL_IP": "127.0.0.1",
    }
    subprocess.run(team.command(f"{JOBS}/job.py", program=spark_home / "bin/spark-submit"), env=env, check=True)

    assert team.namespace.wait_for_end(name(team.driver())) == 0
    assert expected.TOTALS in team.driver_log()
    assert "may not create a Secret" in team.driver_log()
    team.wait_until_nothing_is_left()


def start_airflow(team, job, *arguments):
    connection = {
        "host": f"k8s://{team.cluster.url}",
        "extra": {"deploy-mode": "cluster", "namespace": team.namespace.name},
    }
    settings = {key: str(value) for key, value in team.settings.items()}
    operator = {"application": f"{JOBS}/{job}", "application_args": arguments, "conf": settings, "durable": False}
    command = [paths.TARGET / "airflow/bin/python", paths.REPOSITORY / "tests/airflow/run_operator.py"]
    # Airflow deletes the driver's pod with a client of its own.
    team.env["AIRFLOW__KUBERNETES_EXECUTOR__IN_CLUSTER"] = "false"
    return subprocess.Popen([*command, json.dumps(connection), json.dumps(operator)], env=team.env, stdout=sys.stderr)


@pytest.mark.long
@pytest.mark.parametrize(("argument", "code"), [("succeed", 0), ("fail", 1)])
def test_airflows_task_ends_as_its_job(team, argument, code):
    assert start_airflow(team, "job.py", argument).wait(300) == code
    assert expected.TOTALS in team.driver_log()


@pytest.mark.long
def test_airflow_kills_a_job(cluster, team):
    task = start_airflow(team, "gated.py", str(team.shared))
    cluster.wait(lambda: list(team.shared.glob("entered-*")))
    task.terminate()

    assert task.wait(300) == 1
    cluster.wait(lambda: not team.namespace.pods())
    team.wait_until_nothing_is_left()
