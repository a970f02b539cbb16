import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from pyspark import SparkContext
from pyspark.errors import PySparkException, PySparkRuntimeError
from pyspark.sql import SparkSession


def children(pid):
    lists = Path(f"/proc/{pid}/task").glob("*/children")
    return [int(child) for listed in lists for child in listed.read_text().split()]


@pytest.mark.parametrize("cores", [1, 2, 3])
def test_each_session_begins_anew(cores, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with SparkSession.builder.master(f"local[{cores}]").getOrCreate() as spark:
        spark.range(cores).createGlobalTempView("numbers")
        spark.table("global_temp.numbers").write.parquet("out")
        assert spark.sparkContext.defaultParallelism == spark.read.parquet(str(tmp_path / "out")).count() == cores
    assert children(os.getpid()) == []


def test_a_context_without_a_session():
    with SparkContext("local[2]", "old") as sc:
        assert (sc.master, sc.parallelize([1, 2, 3]).sum()) == ("local[2]", 6)


def test_a_mistyped_master_is_named():
    with pytest.raises(PySparkRuntimeError, match=r"local\[two\].* is not a local master"):
        SparkSession.builder.master("local[two]").getOrCreate()


def test_an_engine_that_dies_is_an_error_and_the_next_session_has_another():
    spark = SparkSession.builder.getOrCreate()
    (engine,) = children(*children(os.getpid()))
    os.kill(engine, signal.SIGKILL)
    with pytest.raises(PySparkException, match="driver has ended"):
        spark.range(3).count()
    with SparkSession.builder.getOrCreate() as again:
        assert again.range(3).count() == 3


@pytest.mark.parametrize(("switch", "is_ours"), [("", True), ("off", False)])
def test_the_hook_can_be_switched_off(switch, is_ours):
    script = "import pyspark, sys; print('firesteel.launcher' in sys.modules)"
    environment = {**os.environ, "FIRESTEEL_PYSPARK": switch}
    assert subprocess.check_output([sys.executable, "-c", script], env=environment, text=True) == f"{is_ours}\n"


@pytest.mark.parametrize(("switch", "is_ours"), [("", False), ("on", True)])
def test_a_full_pyspark_is_taken_over_only_on_request(switch, is_ours, tmp_path):
    (tmp_path / "pyspark/core").mkdir(parents=True)
    (tmp_path / "pyspark/__init__.py").touch()
    script = "import importlib.util; print(type(importlib.util.find_spec('pyspark').loader).__module__)"
    environment = {**os.environ, "FIRESTEEL_PYSPARK": switch, "PYTHONPATH": str(tmp_path)}
    loader = subprocess.check_output([sys.executable, "-c", script], env=environment, text=True)
    assert (loader == "_firesteel_hook\n") == is_ours


def test_one_command_chooses_the_engine_of_a_full_pyspark_for_good(tmp_path):
    (tmp_path / "site/pyspark/core").mkdir(parents=True)
    (tmp_path / "site/pyspark/__init__.py").touch()
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", tmp_path], check=True)
    shutil.copy(sys.modules["_firesteel_hook"].__file__, tmp_path / "site")
    (tmp_path / "site/firesteel").symlink_to(sys.modules["firesteel"].__path__[0])
    (tmp_path / "bin/submit").write_text("ours")
    (tmp_path / "bin/spark-submit").write_text("theirs")

    def python(*arguments):
        command = [tmp_path / "bin/python", *arguments]
        return subprocess.check_output(
            command, env={"PYTHONPATH": tmp_path / "site"}, stderr=subprocess.STDOUT, text=True
        )

    assert "runs on Spark's JVM" in python("-c", "import _firesteel_hook, pyspark")

    python("-m", "firesteel", "on")
    assert "PySpark runs on Firesteel" in python("-m", "firesteel")
    assert (tmp_path / "bin/spark-submit").read_text() == "ours"

    python("-m", "firesteel", "off")
    assert python("-c", "import _firesteel_hook, pyspark") == ""
    assert (tmp_path / "bin/spark-submit").read_text() == "theirs"
