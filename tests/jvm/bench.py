"""Times whole commands for one jar in local mode, beside Spark: bench.py SUBMIT SPARK_HOME"""

import ctypes
import os
import resource
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

PR_SET_CHILD_SUBREAPER = 36


class Run(NamedTuple):
    seconds: float
    cpu_seconds: float
    printed: bytes


def children_cpu_seconds() -> float:
    """It waits for all of them: the JVM for functions ends just after its executor."""
    while True:
        try:
            os.wait()
        except ChildProcessError:
            usage = resource.getrusage(resource.RUSAGE_CHILDREN)
            return usage.ru_utime + usage.ru_stime


def run(submit: str, jar: str, program: str) -> Run:
    cpu_before = children_cpu_seconds()
    began = time.monotonic()

    with tempfile.TemporaryDirectory() as directory:
        command = [submit, "--master", "local[2]", jar, program]
        done = subprocess.run(command, cwd=directory, capture_output=True, check=True)
    return Run(time.monotonic() - began, children_cpu_seconds() - cpu_before, done.stdout)


def main(submit: str, spark_home: str) -> None:
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    os.environ.update(SPARK_HOME=spark_home, SPARK_LOCAL_IP="127.0.0.1")
    directory = Path(os.environ.get("CARGO_TARGET_DIR", "target"), "jvm-programs")
    jar = subprocess.check_output([Path(__file__).with_name("build.sh"), spark_home, directory], text=True).strip()

    # The first run compiles our classes.
    run(submit, jar, "JavaFrames")

    for program in ("JavaFrames", "ManyCalls"):
        ours = run(submit, jar, program)
        spark = run(f"{spark_home}/bin/spark-submit", jar, program)
        assert ours.printed == spark.printed, (ours, spark)

        for name in ("seconds", "cpu_seconds"):
            here, there = getattr(ours, name), getattr(spark, name)
            print(f"{program} {name}: {here:.1f} here, {there:.1f} in Spark, ratio {here / there:.2f}")


if __name__ == "__main__":
    main(*map(os.path.abspath, sys.argv[1:]))
