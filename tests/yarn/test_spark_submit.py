"""`--master yarn`, with no cluster of ours."""

import json
import os
import signal
import subprocess
import sys
import venv
import zipfile

import pytest
from bed import yarn_cluster
from jobs import expected
from jobs.expected import conf
from paths import REPOSITORY, TARGET
from team import JOBS, Team, ended

SIZES = ["--driver-memory", "4g", "--executor-memory", "8g", "--executor-cores", "4", "--num-executors", "10"]
BOTH_MODES = pytest.mark.parametrize("mode", ["cluster", "client"])


@pytest.fixture
def team(yarn, tmp_path):
    return Team(yarn, tmp_path)


@BOTH_MODES
def test_a_job_runs_as_typed(team, mode):
    output = team.submit("--deploy-mode", mode, *SIZES, "--queue", "etl", JOBS / "job.py")

    report = team.report()
    assert (report.final_status, report.type, report.queue, report.user) == ("SUCCEEDED", "SPARK", "root.etl", "alice")
    assert expected.TOTALS in output
    assert f"master yarn id {report.id}" in output
    executors = [container for container in team.yarn.containers(report.id) if not container.is_master]
    assert 8 <= len(executors) <= 10
    assert {container.memory_mib for container in executors} == {9216}
    team.wait_until_nothing_is_left()


@BOTH_MODES
def test_files_of_the_submitter_arrive_and_history_stays(team, tmp_path, mode):
    events = f"/events-{mode}"
    team.yarn.make_directory(events)
    settings = {"spark.eventLog.enabled": "true", "spark.eventLog.dir": f"hdfs://{events}"}
    team.env["TEAM"] = settings["spark.yarn.appMasterEnv.TEAM"] = "driver"
    output = team.submit("--deploy-mode", mode, *expected.make_files(tmp_path), *conf(settings), JOBS / "with_files.py")

    assert expected.TASK_WITH_FILES in output
    assert expected.DRIVER_WITH_FILES in output
    team.wait_until_nothing_is_left()
    [log] = [file.path for file in team.yarn.list_files(events) if not file.is_directory]
    assert log.startswith(f"{events}/firesteel-alice/app-")
    assert log.endswith(f"-{team.report().id[-4:]}.firesteel")


@BOTH_MODES
def test_a_failed_job_is_failed_in_yarn(team, tmp_path, mode):
    output = team.submit("--deploy-mode", mode, *expected.make_files(tmp_path), JOBS / "job.py", "fail", code=1)

    assert "the books do not balance" in output
    report = team.report()
    assert (report.final_status, report.attempts) == ("FAILED", 2 if mode == "cluster" else 1)
    team.wait_until_nothing_is_left()


def test_sparks_recipes_for_python_variables_and_tables(team, tmp_path):
    with zipfile.ZipFile(tmp_path / "env.zip", "w") as archive:
        python = zipfile.ZipInfo("bin/python")
        python.external_attr = 0o100755 << 16
        archive.writestr(python, f'#!/bin/sh\nPACKED=yes exec {sys.executable} "$@"\n')
    (tmp_path / "table.py").write_text(
        "import os\n"
        "from pyspark.sql import SparkSession, functions as F\n"
        "spark = SparkSession.builder.getOrCreate()\n"
        "look = F.udf(lambda _: os.environ.get('PACKED', 'no') + ' ' + os.environ['OWNER'])\n"
        "spark.range(1).select(look('id').alias('seen')).write.saveAsTable('seen')\n"
        "print('driver:', os.environ.get('PACKED'), 'task:', spark.table('seen').first()[0])\n"
    )
    team.env |= {"PYSPARK_DRIVER_PYTHON": sys.executable, "PYSPARK_PYTHON": "./env/bin/python"}
    flags = ["--archives", f"{tmp_path}/env.zip#env", *conf({"spark.executorEnv.OWNER": "{{USER}}"})]

    assert "driver: None task: yes alice" in team.submit(*flags, tmp_path / "table.py")
    assert [file for file in team.yarn.list_files("/user/alice/spark-warehouse/seen") if file.path.endswith(".parquet")]


def test_a_python_without_pyspark_is_named(team, tmp_path):
    venv.create(tmp_path / "bare")
    settings = {"spark.pyspark.python": tmp_path / "bare/bin/python", "spark.yarn.maxAppAttempts": 1}
    assert "has no PySpark" in ended(team.start("--deploy-mode", "cluster", *conf(settings), JOBS / "job.py"), 1)


def test_a_killed_container_costs_no_row(team):
    process = team.start_gated("--deploy-mode", "cluster")
    for victim in team.executors()[0].processes():
        os.kill(victim.pid, signal.SIGKILL)
    team.yarn.wait_until(lambda: len(team.yarn.containers(team.report().id)) == 4)

    team.open("go", "end")
    assert team.output(process).count(expected.GATED_TOTALS) == 2


def test_dynamic_allocation_grows_and_shrinks(team):
    process = team.start_gated(*expected.dynamic_allocation(3), executors=3)
    assert len(team.executors()) == 3

    team.open("go")
    team.yarn.wait_until(lambda: (team.shared / "done").exists() and len(team.executors()) == 1)
    team.open("end")
    assert team.output(process).count(expected.GATED_TOTALS) == 2


@BOTH_MODES
def test_a_kill_leaves_nothing(team, tmp_path, mode):
    process = team.start_gated("--deploy-mode", mode, *expected.make_files(tmp_path))
    subprocess.run(["spark-submit", "--master", "yarn", "--kill", team.report().id], env=team.env, check=True)

    assert "killed" in ended(process, 5)
    assert team.report().state == "KILLED"
    team.wait_until_nothing_is_left()


@BOTH_MODES
def test_a_killed_driver_leaves_nothing(team, tmp_path, mode):
    once = conf({"spark.yarn.maxAppAttempts": 1})
    process = team.start_gated("--deploy-mode", mode, *once, *expected.make_files(tmp_path))
    if mode == "client":
        process.kill()
    else:
        os.killpg(team.yarn.containers(team.report().id)[0].pid, signal.SIGKILL)

    assert process.wait(300) != 0
    assert team.yarn.wait_for_state(team.report().id).final_status in ("FAILED", "KILLED")
    team.wait_until_nothing_is_left()


def test_an_unknown_queue_is_named(team, tmp_path):
    process = team.start(
        "--deploy-mode", "cluster", "--queue", "nightly", *expected.make_files(tmp_path), JOBS / "job.py"
    )
    assert "unknown queue: nightly" in ended(process, 4)
    team.wait_until_nothing_is_left()


def test_too_large_an_executor_is_refused_before_anything_starts(team):
    before = team.yarn.applications()
    said = ended(team.start("--executor-memory", "32g", JOBS / "job.py"), 4)
    assert "yarn.scheduler.maximum-allocation-mb" in said
    assert team.yarn.applications() == before


def start_hog(team, function, *flags):
    (team.shared / "hog.py").write_text(
        "import subprocess, sys, time\n"
        "from pyspark.sql import SparkSession, functions as F\n"
        f"hog = F.udf(lambda _: {function} and 'done')\n"
        "SparkSession.builder.getOrCreate().range(1).select(hog('id')).collect()\n"
    )
    return team.start("--executor-memory", "512m", "--num-executors", "1", *flags, team.shared / "hog.py")


@pytest.mark.long
def test_python_may_use_the_overhead(team):
    # The executor looks at Python's memory several times in a second.
    ended(start_hog(team, "(b'x' * (900 << 20), time.sleep(1))", *conf({"spark.executor.memoryOverhead": "2g"})))


@pytest.mark.long
def test_a_container_that_is_killed_for_its_memory_is_named(team):
    # The executor would end a Python process of its own before YARN does.
    child = "subprocess.run([sys.executable, '-c', 'import time; held = b\"x\" * (1200 << 20); time.sleep(60)'])"
    said = ended(start_hog(team, child, *conf({"spark.executor.maxNumFailures": 1})), 1)
    assert "beyond the 'PHYSICAL' memory limit" in said
    assert "spark.executor.memoryOverhead" in said


@pytest.mark.long
def test_a_job_outlives_a_failover_a_new_key_and_the_check_of_virtual_memory(tmp_path):
    settings = {"yarn.nodemanager.vmem-check-enabled": "true"}
    with yarn_cluster(tmp_path / "yarn", resource_managers=2, settings=settings) as yarn:
        team = Team(yarn, tmp_path)
        # The first ResourceManager of the list is the standby.
        yarn.fail_over()
        process = team.start_gated("--deploy-mode", "cluster")
        yarn.fail_over()
        yarn.roll_tokens(team.report().id)

        os.killpg(team.executors()[0].pid, signal.SIGKILL)
        yarn.wait_until(lambda: len(yarn.containers(team.report().id)) == 4)
        team.open("go", "end")
        assert team.output(process).count(expected.GATED_TOTALS) == 2
        assert (team.report().final_status, team.report().attempts) == ("SUCCEEDED", 1)
        assert len(yarn.containers(team.report().id)) == 4


@pytest.mark.long
def test_kerberos_by_ticket_and_by_keytab(tmp_path):
    with yarn_cluster(tmp_path / "yarn", kerberos=True) as yarn:
        team = Team(yarn, tmp_path)
        job = team.shared / "write.py"
        job.write_text(
            "import sys\n"
            "from pyspark.sql import SparkSession\n"
            "spark = SparkSession.builder.getOrCreate()\n"
            "spark.range(100, numPartitions=4).write.parquet(sys.argv[1])\n"
            "print('rows', spark.read.parquet(sys.argv[1]).count())\n"
        )
        files = expected.make_files(tmp_path)
        for mode in ("cluster", "client"):
            assert "rows 100" in team.submit("--deploy-mode", mode, *files, job, f"/user/alice/ticket-{mode}")

        team.env["KRB5CCNAME"] = str(tmp_path / "no-ticket")
        assert "kinit" in ended(team.start(job, "/user/alice/never"), 3)
        keytab = ["--principal", yarn.principal, "--keytab", yarn.keytab]
        for mode in ("cluster", "client"):
            assert "rows 100" in team.submit("--deploy-mode", mode, *keytab, *files, job, f"/user/alice/keytab-{mode}")

        assert {file.owner for file in yarn.list_files("/user/alice")} == {"alice"}
        team.wait_until_nothing_is_left()


def start_airflow(team, mode, job, argument):
    extra = {"deploy-mode": mode, "queue": "etl", "yarn_resourcemanager_webapp_address": team.yarn.web_url()}
    operator = {"application": str(JOBS / job), "application_args": [str(argument)], "durable": False}
    command = [TARGET / "airflow/bin/python", REPOSITORY / "tests/airflow/run_operator.py"]
    arguments = [json.dumps({"host": "yarn", "extra": extra}), json.dumps(operator)]
    return subprocess.Popen([*command, *arguments], env=team.env, stdout=sys.stderr)


@pytest.mark.long
@BOTH_MODES
@pytest.mark.parametrize(("argument", "code", "status"), [("succeed", 0, "SUCCEEDED"), ("fail", 1, "FAILED")])
def test_airflows_task_ends_as_its_job(team, mode, argument, code, status):
    assert start_airflow(team, mode, "job.py", argument).wait(300) == code
    assert team.report().final_status == status


@pytest.mark.long
@BOTH_MODES
def test_airflow_kills_a_job(team, mode):
    task = start_airflow(team, mode, "gated.py", team.shared)
    team.yarn.wait_until(lambda: task.poll() is not None or list(team.shared.glob("entered-*")))
    task.terminate()

    assert task.wait(300) == 1
    assert team.yarn.wait_for_state(team.report().id).final_status != "SUCCEEDED"
    team.wait_until_nothing_is_left()
