"""Runs a small job on YARN, in turns with Spark's spark-submit and Firesteel's, and prints time and memory.

usage: FIRESTEEL_BIN_DIR=target/release target/pyspark/bin/python tests/yarn/beside_spark.py [ROUNDS]
"""

import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "kubernetes"))

from bed import YarnCluster, yarn_cluster
from jobs.expected import TOTALS
from reaper import process_tree
from team import JOBS, Team

FLAGS = ["--deploy-mode", "cluster", "--num-executors", "2", str(JOBS / "job.py")]
LOOK_SECONDS = 0.2


def measure(yarn: YarnCluster, command: list[str], env: dict[str, str]) -> tuple[float, float]:
    """Returns the seconds until the command ends, and the peak MiB that it and all containers hold together."""
    began = time.monotonic()
    peak = 0
    with subprocess.Popen([*command, *FLAGS], env=env, stderr=subprocess.DEVNULL) as process:
        while process.poll() is None:
            peak = max(peak, sum(one.resident_bytes for one in process_tree(process.pid) + yarn.container_processes()))
            time.sleep(LOOK_SECONDS)
    seconds = time.monotonic() - began

    logs = yarn.all_logs(yarn.applications()[-1])
    if process.returncode != 0 or TOTALS not in logs:
        sys.exit(f"{command[0]} has failed:\n{logs}")
    yarn.wait_until(lambda: not yarn.container_processes())
    return seconds, peak / (1 << 20)


def main(rounds: int) -> None:
    with tempfile.TemporaryDirectory() as home, yarn_cluster(Path(home, "yarn")) as yarn:
        team = Team(yarn, Path(home))
        commands = {"Spark": yarn.real_spark_submit(), "Firesteel": (["spark-submit", "--master", "yarn"], team.env)}
        # Spark's jars are on the node already, and ours get there in this run.
        print("first submission: {:.1f} s, {:.0f} MiB".format(*measure(yarn, *commands["Firesteel"])))

        runs = [{name: measure(yarn, *command) for name, command in commands.items()} for _ in range(rounds)]
        for name in commands:
            seconds, mib = (statistics.median(values) for values in zip(*(run[name] for run in runs), strict=True))
            print(f"{name}: {seconds:.1f} s, {mib:.0f} MiB")


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 3)
