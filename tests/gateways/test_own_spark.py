"""firesteel.engine=spark: the user's own Spark as an application of the cluster."""

import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from bed import CLIENTS, JOBS, SPARK_3, SPARK_4, ended, wait_until
from reaper import process_tree

ON_SPARK = "--conf=firesteel.engine=spark"
# Spark 3.5 does not run on the Java that is the default now.
JAVA_17 = next(Path("/usr/lib/jvm").glob("java-17-*"), None)


def build_jar(site, spark):
    (site.home / "classes").mkdir()
    compiler = ["-cp", f"{spark}/jars/*", "scala.tools.nsc.Main", "-usejavacp", "-d", "classes"]
    site.output(JAVA_17 / "bin/java" if spark == SPARK_3 else "java", *compiler, JOBS / "OnSpark.scala")
    site.output("jar", "--create", "--file=job.jar", "--main-class=OnSpark", "-C", "classes", ".")
    return site.home / "job.jar"


def flags_for(spark):
    java = [f"--conf=firesteel.jvm.javaHome={JAVA_17}"] if spark == SPARK_3 else []
    return [ON_SPARK, f"--conf=firesteel.spark.home={spark}", *java, "--executor-cores=1"]


def of_the_job(printed):
    """Spark prints Python's standard error too, where PySpark 4.3 warns of pandas 3."""
    return re.sub(r".*FutureWarning: PySpark does not yet fully support pandas.*\n.*\n", "", printed)


def run_with_a_lost_executor(site, *arguments):
    site.start_cluster(f"--spark-home={SPARK_4}", f"--spark-home={SPARK_3}", workers=2)
    (gate := site.home / "gate").mkdir()
    with open(site.home / "said", "w+") as said:
        process = site.start("submit", "--num-executors=2", *arguments, gate, stderr=said)
        wait_until(lambda: process.poll() is not None or (gate / "waiting").exists())
        members = [member.pid for worker in site.daemons[1:] for member in process_tree(worker.pid)]
        executors = [
            pid for pid in members if b"CoarseGrainedExecutorBackend" in Path(f"/proc/{pid}/cmdline").read_bytes()
        ]
        assert len(executors) == 2, Path(said.name).read_text()[-5000:]
        os.kill(executors[0], signal.SIGKILL)
        (gate / "go").touch()
        printed, _ = process.communicate()
    said = Path(said.name).read_text()
    assert process.returncode == 0 and "this runs on Spark" in said, said[-5000:]
    assert [one["engine"] for one in site.applications()] == ["spark"]
    return of_the_job(printed)


@pytest.mark.long
@pytest.mark.parametrize(("spark", "mode"), [(SPARK_4, "cluster"), (SPARK_3, "client")], ids=["4", "3.5"])
def test_rdds_and_graphx_of_a_jar(site, spark, mode):
    jar = build_jar(site, spark)
    on_our_engine = site.start("submit", "--master=local", f"--conf=firesteel.jvm.clientJars={SPARK_4}/jars", jar)
    assert "firesteel.engine=spark" in ended(on_our_engine, 101)[1]
    assert run_with_a_lost_executor(site, *flags_for(spark), f"--deploy-mode={mode}", jar) == "links 540\nbest 1\n"


@pytest.mark.long
def test_a_script_of_mllib(site):
    assert (
        run_with_a_lost_executor(site, ON_SPARK, f"--conf=firesteel.spark.home={SPARK_4}", JOBS / "old_mllib.py")
        == "points 40\nclasses 0.0 1.0\n"
    )


@pytest.mark.long
def test_our_engine_reads_hudis_upsert(site):
    table = site.home / "pay"
    run_with_a_lost_executor(site, *flags_for(SPARK_3), "--jars", CLIENTS / "hudi.jar", JOBS / "hudi_upsert.py", table)
    query = f"SELECT id, pay FROM hudi.`{table}` ORDER BY id"
    assert site.output("spark-sql", "--master=local", "-e", query) == "0\t1\n1\t1\n2\t2\n3\t2\n"


@pytest.mark.long
def test_spark_shell_computes_on_the_cluster(site):
    site.start_cluster()
    flags = [f"--master={site.url}", f"--conf=firesteel.spark.home={SPARK_4}", "--num-executors=1"]
    shell = site.start("spark-shell", *flags, stdin=subprocess.PIPE)
    printed, said = shell.communicate('println("sum " + sc.range(0, 10).map(_ * 2).reduce(_ + _))\n:quit\n')
    assert "sum 90" in printed and shell.returncode == 0, said


def test_a_job_runs_on_one_executor_of_spark(site):
    site.start_cluster(f"--spark-home={SPARK_4}")
    (site.home / "job.py").write_text("import pyspark\nprint(pyspark.SparkContext().range(10, numSlices=1).sum())")
    printed, said = ended(site.start("submit", ON_SPARK, "--deploy-mode=cluster", "--num-executors=1", "job.py"))
    assert of_the_job(printed) == "45\n" and "this runs on Spark 4.3.0" in said, said


@pytest.mark.long
@pytest.mark.parametrize("mode", ["cluster", "client"])
def test_executors_run_the_python_of_an_archive(site, mode):
    site.start_cluster(f"--spark-home={SPARK_4}")
    (python := site.home / "packed/bin/python").parent.mkdir(parents=True)
    python.with_name("python3").write_text(f'#!/bin/sh\nSTARTED_AS=$0 exec {sys.executable} "$@"\n')
    python.with_name("python3").chmod(0o755)
    python.symlink_to("python3")
    (site.home / "packed/words").write_text("packed")
    archive = shutil.make_archive(site.home / "environment", "gztar", site.home / "packed")
    (site.home / "job.py").write_text(
        "import os, pyspark\n"
        "look = lambda _: (os.environ['STARTED_AS'], open('env/words').read())\n"
        "print(*pyspark.SparkContext().range(1, numSlices=1).map(look).first())"
    )

    flags = [*flags_for(SPARK_4), f"--deploy-mode={mode}", "--num-executors=1", f"--archives={archive}#env"]
    printed = site.output("submit", *flags, "--conf=spark.pyspark.python=./env/bin/python", "job.py")
    assert of_the_job(printed) == "./env/bin/python packed\n"


@pytest.mark.long
def test_dynamic_allocation_grows_and_shrinks(site):
    site.start_cluster(f"--spark-home={SPARK_4}")
    allocation = {"enabled": "true", "minExecutors": 0, "maxExecutors": 2, "executorIdleTimeout": "2s"}
    flags = [f"--conf=spark.dynamicAllocation.{name}={value}" for name, value in allocation.items()]
    printed = site.output("submit", *flags_for(SPARK_4), *flags, JOBS / "elastic.py")
    assert of_the_job(printed) == "grown to 2\nshrunk\nsum 45\n"


@pytest.mark.long
def test_the_defaults_of_the_workers_spark_count(site):
    (home := site.home / "spark/conf").mkdir(parents=True)
    (home / "spark-defaults.conf").write_text("spark.team data\nspark.region north\nspark.master yarn\n")
    shutil.copytree(SPARK_4 / "bin", home.parent / "bin")
    for name in ("jars", "python"):
        (home.parent / name).symlink_to(SPARK_4 / name)
    site.start_cluster(f"--spark-home={home.parent}", f"--spark-home={SPARK_4}")
    (site.home / "job.py").write_text(
        "import pyspark\nconf = pyspark.SparkContext().getConf()\nprint(conf.get('spark.team'), conf.get('spark.region'))"
    )
    flags = [ON_SPARK, "--deploy-mode=cluster", "--num-executors=1", "--conf=spark.region=south"]
    assert site.output("submit", *flags, "job.py") == "data south\n"


def test_without_a_spark_it_says_where_it_has_looked(site):
    job = [f"--conf=firesteel.spark.home={site.home}", JOBS / "old_mllib.py"]
    _, said = ended(site.start("submit", "--master=local", ON_SPARK, *job), 1)
    assert "needs a Spark" in said and str(site.home) in said, said
