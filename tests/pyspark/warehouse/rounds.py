"""Runs the rounds of `bench warehouse` for one layout: rounds.py ORDERS.json

Each engine has one session, and they take turns query by query. A failed query or a differing answer of ours gives status 1.
"""

import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
from argparse import Namespace
from collections import defaultdict
from contextlib import ExitStack, suppress
from multiprocessing.connection import Listener, wait
from pathlib import Path
from typing import Any

import layouts
import pyarrow.fs
import speed
from bucket import Bucket
from jobs import BUCKET, KEY, REGION
from ratios import OURS, Times, difference, exact_in_duckdb, print_times

SESSION = str(Path(__file__).resolve().with_name("session.py"))
REFERENCE = "duckdb"
SECONDS_BEFORE_KILL = 0.5


def drivers() -> set[Path]:
    found = set()
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            program, _, arguments = (process / "cmdline").read_bytes().partition(b"\0")
            if program.endswith(b"firesteel-engine") and not arguments.startswith(b"executor"):
                found.add(process)
    return found


def busy_seconds() -> float:
    """Of the whole machine, so that processes count which have ended."""
    user, nice, system, _idle, _waiting, *interrupts = map(int, Path("/proc/stat").read_text().split()[1:8])
    return (user + nice + system + sum(interrupts)) / os.sysconf("SC_CLK_TCK")


def kill_a_worker(workers: list[int]) -> None:
    """With all that it has started, as if its host had failed. The first with an executor is taken."""
    children = defaultdict(list)
    for status in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            parent = int(status.read_text().rpartition(") ")[2].split()[1])
            children[parent].append(int(status.parent.name))

    def with_descendants(pid: int) -> list[int]:
        return [pid, *(below for child in children[pid] for below in with_descendants(child))]

    for pid in next(tree for tree in map(with_descendants, workers) if len(tree) > 1):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    print("  a worker of the script is killed")


def environment(engine: str, orders: Namespace) -> dict[str, str]:
    if engine == REFERENCE and not orders.store_port:
        return dict(os.environ)
    peer = Namespace(
        endpoint=f"http://127.0.0.1:{orders.proxy_port or 0}",
        target=Path(orders.target),
        spark=orders.spark,
        cores=orders.cores,
        jobs=[orders.format],
    )
    variables = speed.environment(engine, peer)
    if engine == REFERENCE:
        variables["PYTHONPATH"] += f":{Path(speed.__file__).parent}"
    return variables


def store_settings(port: int) -> dict[str, str]:
    """`submit` sends the environment's keys only with a script that names a store, and a session's does not."""
    options = {
        "aws_access_key_id": KEY,
        "aws_secret_access_key": KEY,
        "aws_region": REGION,
        "aws_endpoint": f"http://127.0.0.1:{port}",
        "aws_allow_http": "true",
    }
    return {f"firesteel.store.{name}": value for name, value in options.items()}


class Session:
    def __init__(self, engine: str, orders: Namespace, home: Path) -> None:
        home.mkdir()
        self.log = home / "log"
        settings = dict(setting.split("=", 1) for setting in orders.conf)
        settings["spark.executor.memory"] = orders.executor_memory
        settings["spark.executor.cores"] = str(orders.executor_cores)
        if orders.proxy_port:
            settings |= store_settings(orders.proxy_port)
        variables = environment(engine, orders)
        launcher = [variables.get("PYSPARK_PYTHON", sys.executable)]
        if engine == "script":
            launcher = [orders.submit, "--master", orders.master, f"--num-executors={orders.executors}"]
            launcher += [f"--conf={name}={value}" for name, value in settings.items()]

        others = drivers()
        with Listener(str(home / "socket")) as listener, self.log.open("w") as log:
            command = [*launcher, SESSION, listener.address]
            self.process = subprocess.Popen(command, env=variables, cwd=home, stdout=log, stderr=log)
            while not wait([listener._listener._socket], timeout=1):
                self.check_alive()
            self.connection = listener.accept()
        self.connection.send(vars(orders) | {"engine": engine, "settings": settings, "port": orders.proxy_port})
        # So that no query pays for the start of the executors.
        first = self.answer(f"SELECT sum(hash(1)) FROM {orders.tables[0]}")
        if "error" in first:
            sys.exit(f"error: {engine} does not start: {first['error']}")
        self.drivers = drivers() - others

    def check_alive(self) -> None:
        if self.process.poll() is not None:
            sys.exit(f"error: a session has ended\n{self.log.read_text()[-3000:]}")

    def answer(self, sql: str) -> dict[str, Any]:
        try:
            before = busy_seconds()
            self.connection.send(sql)
            return {**self.connection.recv(), "cpu_seconds": busy_seconds() - before}
        except (EOFError, OSError):
            return {"error": f"the session has ended: {self.log.read_text()[-300:]}"}

    def driver_peak_mib(self) -> int:
        lines = [line for driver in self.drivers if driver.exists() for line in (driver / "status").open()]
        return max((int(line.split()[1]) >> 10 for line in lines if line.startswith("VmHWM")), default=0)

    def close(self) -> None:
        with suppress(OSError):
            self.connection.send("")
        self.process.wait()


def is_right(session: Session, reference: Session, query: dict[str, Any], rows: list[Any], expected: list[Any]) -> bool:
    found = difference(rows, expected)
    # Ties may lie on either side of a LIMIT.
    if found:
        sql = query["in_total_order"] or query["sql"]
        again, expected_again = session.answer(sql), reference.answer(exact_in_duckdb(sql))
        if "rows" in again and "rows" in expected_again:
            found = difference(again["rows"], expected_again["rows"])
    if found:
        print(f"  q{query['number']} DIFFERENT: {found}")
    return found is None


def run_rounds(sessions: dict[str, Session], orders: Namespace) -> bool:
    times: Times = {engine: {} for engine in sessions}
    faults = dict.fromkeys(sessions, 0)
    cpu_seconds = dict.fromkeys(sessions, 0.0)
    for round_number in range(orders.rounds):
        for query in orders.queries:
            number = query["number"]
            if round_number == 0 and number == orders.kill_worker_in:
                threading.Timer(SECONDS_BEFORE_KILL, kill_a_worker, [orders.worker_pids]).start()
            answers = {engine: session.answer(query["sql"]) for engine, session in sessions.items()}
            progress = (f"{engine} {answer.get('seconds', 0):.2f} s" for engine, answer in answers.items())
            print(f"round {round_number + 1}, q{number}: {', '.join(progress)}", file=sys.stderr)
            expected = answers.get(REFERENCE, {}).get("rows") if round_number == 0 else None
            for engine, answer in answers.items():
                if "error" in answer:
                    print(f"  q{number} fails in {engine}: {answer['error']}")
                    faults[engine] += 1
                    continue
                times[engine].setdefault(number, []).append(answer["seconds"])
                cpu_seconds[engine] += answer["cpu_seconds"] / orders.rounds
                if expected is not None and engine in OURS:
                    faults[engine] += not is_right(
                        sessions[engine], sessions[REFERENCE], query, answer["rows"], expected
                    )

    print_times(times, [query["number"] for query in orders.queries])
    print("  CPU time of a round: " + ", ".join(f"{engine} {own:.1f} s" for engine, own in cpu_seconds.items()))
    ours = [engine for engine in sessions if engine in OURS]
    for engine in ours:
        peak = sessions[engine].driver_peak_mib()
        print(f"  {engine}: {faults[engine]} failed or different; its driver took at most {peak} MiB")
    return not any(faults[engine] for engine in ours)


def main() -> None:
    orders = Namespace(**json.loads(Path(sys.argv[1]).read_text()))
    if "spark" in orders.engines and not orders.spark:
        sys.exit("error: Spark needs --spark PYTHON")
    layout = orders.layout.removeprefix("store-")
    data = layouts.made(layout, Path(orders.source), orders.submit)
    orders.cores = orders.executors * orders.executor_cores
    orders.format = "delta" if layout == "delta" else "parquet"
    orders.tables = layouts.tables(data)
    orders.root = str(data)
    if orders.store_port:
        os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
        pyarrow.fs.copy_files(str(data), f"{BUCKET}/data", destination_filesystem=Bucket(orders.store_port).files)
        orders.root = f"s3://{BUCKET}/data"
        # A notebook takes its store's keys from the cluster, which has none.
        orders.engines = [engine for engine in orders.engines if engine != "notebook"]

    print(f"== warehouse: {orders.layout} of {Path(orders.source).name}, {orders.cores} cores, {orders.rounds} rounds")
    with tempfile.TemporaryDirectory() as home, ExitStack() as stack:
        sessions = {}
        for engine in orders.engines:
            sessions[engine] = Session(engine, orders, Path(home, engine))
            stack.callback(sessions[engine].close)
        are_right = run_rounds(sessions, orders)
    sys.exit(0 if are_right else 1)


if __name__ == "__main__":
    main()
