"""Runs a small job on YARN, in turns with Spark's spark-submit and Firesteel's, and prints time and memory.

usage: FIRESTEEL_BIN_DIR=target/release target/pyspark/bin/python tests/yarn/beside_spark.py [ROUNDS]
"""

import re
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "kubernetes"))

from bed import YarnCluster, yarn_cluster
from jobs.expected import TOTALS
from reaper import process_tree
from team import JOBS, Team

FLAGS = ["--deploy-mode", "cluster", "--num-executors", "2", str(JOBS / "job.py")]
LOOK_SECONDS = 0.2
# A sum of Rss counts a shared page in each process, and one of Pss once. Pss_Anon leaves out files, such as the programs.
KINDS = ("Rss", "Pss", "Pss_Anon")


def memory_mib(pids: list[int]) -> list[float]:
    text = ""
    for pid in pids:
        with suppress(OSError):
            text += Path(f"/proc/{pid}/smaps_rollup").read_text()
    return [sum(map(int, re.findall(rf"^{kind}: +(\d+)", text, re.MULTILINE))) / 1024 for kind in KINDS]


def measure(yarn: YarnCluster, command: list[str], env: dict[str, str]) -> list[float]:
    """Returns the seconds until the command ends, and then the peak MiB of each kind, of it and all containers."""
    began = time.monotonic()
    peaks = memory_mib([])
    with subprocess.Popen([*command, *FLAGS], env=env, stderr=subprocess.DEVNULL) as process:
        while process.poll() is None:
            now = memory_mib([one.pid for one in process_tree(process.pid) + yarn.container_processes()])
            peaks = list(map(max, peaks, now))
            time.sleep(LOOK_SECONDS)
    seconds = time.monotonic() - began

    logs = yarn.all_logs(yarn.applications()[-1])
    if process.returncode != 0 or TOTALS not in logs:
        sys.exit(f"{command[0]} has failed:\n{logs}")
    yarn.wait_until(lambda: not yarn.container_processes())
    return [seconds, *peaks]


def main(rounds: int) -> None:
    with tempfile.TemporaryDirectory() as home, yarn_cluster(Path(home, "yarn")) as yarn:
        team = Team(yarn, Path(home))
        commands = {"Spark": yarn.real_spark_submit(), "Firesteel": (["spark-submit", "--master", "yarn"], team.env)}
        # Spark's jars are on the node already, and ours get there in this run.
        print(f"first submission: {measure(yarn, *commands['Firesteel'])[0]:.1f} s")

        runs = [{name: measure(yarn, *command) for name, command in commands.items()} for _ in range(rounds)]
        for name in commands:
            seconds, *peaks = (statistics.median(values) for values in zip(*(run[name] for run in runs), strict=True))
            print(
                f"{name}: {seconds:.1f} s", *(f"{kind} {mib:.0f} MiB" for kind, mib in zip(KINDS, peaks, strict=True))
            )


if __name__ == "__main__":
    main(int(sys.argv[1]) if sys.argv[1:] else 3)
