"""Runs jobs through the command `firesteel`, which is SUBMIT under another name."""

import json
import os
import re
import select
import socket
import subprocess
import sys
import textwrap
from pathlib import Path

import pytest

PRELUDE = """\
import os, socket, sys, threading
from pyspark.sql import SparkSession, functions as F
spark = SparkSession.builder.getOrCreate()
sql = spark.sql
def rows(frame): print(sorted(map(tuple, (sql(frame) if isinstance(frame, str) else frame).collect()), key=str))
def numbers(start, end): return spark.range(start, end).select("id", (F.col("id") % 2).cast("int").alias("k"))

# With HALFWAY set, a write of these rows stops in a task, which then calls that port.
def stalling(frame):
    if "HALFWAY" not in os.environ: return frame
    port = int(os.environ["HALFWAY"])
    def wait(value):
        socket.create_connection(("127.0.0.1", port)).close()
        threading.Event().wait()
    return frame.filter(F.udf(wait, "boolean")(frame.columns[0]))
"""


class Team:
    """A working directory, and beside it the shadows. With MASTER, jobs run on that cluster."""

    def __init__(self, home):
        self.home = home
        self.work = home / "work"
        self.work.mkdir()
        self.flags = os.environ.get("STORE_FLAGS", "").split()
        self.bucket = Path(os.environ["BUCKET_DIRECTORY"]) if "BUCKET_DIRECTORY" in os.environ else None
        self.is_on_cluster = "MASTER" in os.environ
        if self.is_on_cluster:
            self.flags += [f"--master={os.environ['MASTER']}", "--executor-cores=1"]
        self.shadow_store = "s3a://tables"
        (home / "firesteel").symlink_to(os.environ["SUBMIT"])
        kept = {name: value for name, value in os.environ.items() if name.startswith(("AWS_", "DATABASE_"))}
        path = f"{Path(sys.executable).parent}:/usr/bin:/bin"
        self.variables = {**kept, "PATH": path, "HOME": str(home), "TZ": "UTC", "AWS_EC2_METADATA_DISABLED": "true"}

    def line(self, code, *flags, name="job.py"):
        (self.home / name).write_text(PRELUDE + textwrap.dedent(code))
        if self.is_on_cluster and any(flag.startswith("--shadow=") for flag in flags):
            flags = (*flags, f"--shadow-store={self.shadow_store}")
        return ["run", *flags, *self.flags, f"../{name}"]

    def command(self, *words):
        line = [self.home / "firesteel", *words]
        return subprocess.run(line, cwd=self.work, env=self.variables, capture_output=True, text=True, check=False)

    def run(self, code, *flags, name="job.py"):
        done = self.command(*self.line(code, *flags, name=name))
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def shadow(self, code, *flags, name="job.py"):
        return self.run(code, "--shadow=../shadow", *flags, name=name)

    def refusals(self, code, *flags):
        """Of a job that catches its errors, in a shadow of its own."""
        done = self.command(*self.line(code + '\n        print("end")', "--shadow=../refusing", *flags))
        assert done.stdout == "end\n", done.stdout + done.stderr
        assert done.returncode == 1 and "the shadow run has refused:" in done.stderr, done.stderr
        return done.stderr.partition("the shadow run has refused:")[2]

    def kill_halfway(self, code):
        with socket.create_server(("127.0.0.1", 0)) as server:
            port = server.getsockname()[1]
            line = [self.home / "firesteel", *self.line(code, "--shadow=../killed", f"--allow-host=127.0.0.1:{port}")]
            variables = {**self.variables, "HALFWAY": str(port)}
            output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
            with subprocess.Popen(line, cwd=self.work, env=variables, **output) as job:
                printed = b""
                while server not in select.select([server, job.stdout], [], [])[0]:
                    piece = job.stdout.read1()
                    assert piece, printed.decode()
                    printed += piece
                job.kill()
                # Its end says that no process of the driver is left.
                printed += job.stdout.read()

        # The masters would keep its executors for two minutes.
        if self.is_on_cluster:
            application = re.search(r"app-[\d-]+", printed.decode())[0]
            subprocess.run([os.environ["SUBMIT"], "--master", os.environ["MASTER"], "kill", application], check=True)

    def compare(self, *flags):
        done = self.command("compare", "../shadow", "-o", "json", *flags, *self.flags)
        assert done.stdout, done.stderr
        report = json.loads(done.stdout)
        assert done.returncode == {"same": 0, "different": 1, "incomplete": 2}[report["verdict"]]
        return report

    def files(self):
        """All that is known of the disk, and of MinIO's."""
        roots = filter(None, [self.work, self.bucket])
        paths = [path for root in roots for path in root.rglob("*") if "/_firesteel-shadow-" not in str(path)]
        return {path: path.is_file() and (path.read_bytes(), path.stat().st_ctime_ns) for path in paths}

    def prove(self, code, outputs, state=lambda: None):
        """The job changes nothing, also if it is killed; it prints what a real run prints; and `compare` agrees."""
        before = (self.files(), state())
        self.kill_halfway(code)
        printed = self.shadow(code)
        assert (self.files(), state()) == before

        assert printed == self.run(code)
        report = self.compare()
        unequal = [output for output in report["outputs"] if output["verdict"] != "same"]
        assert report["verdict"] == "same", (report["jobs"], unequal)
        assert sorted(output["name"].rpartition("/")[2] for output in report["outputs"]) == sorted(outputs)


@pytest.fixture
def team(tmp_path):
    return Team(tmp_path)
