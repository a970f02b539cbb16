"""A cluster on loopback, with its gateways."""

import json
import os
import subprocess
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path

from paths import BIN_DIR, TARGET

HERE = Path(__file__).resolve().parent
JOBS = HERE / "jobs"
CLIENTS = TARGET / "gateway-clients"
SPARK_4 = TARGET / "pyspark/releases/pyspark-4.3.0/pyspark"
SPARK_3 = TARGET / "pyspark/releases/pyspark-3.5.10/pyspark"
PATIENCE_SECONDS = 300


def wait_until(condition):
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (value := condition()):
        assert time.monotonic() < deadline, "it has not happened in time"
        time.sleep(0.05)
    return value


def expected(name):
    return (HERE / "expected" / name).read_text(errors="replace")


def ended(process, code=0):
    """Its output and its errors."""
    printed, said = process.communicate(timeout=PATIENCE_SECONDS)
    assert process.returncode == code, f"{printed}\n{said}"
    return printed, said


def request(url, method="GET", body=None, **headers):
    data = None if body is None else json.dumps(body).encode()
    call = urllib.request.Request(url, data, {"Content-Type": "application/json", **headers}, method=method)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(call) as response:
            return response.status, json.load(response)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


class Site:
    """Without daemons it is a machine for local mode."""

    def __init__(self, home):
        self.home = home
        self.daemons, self.masters = [], []
        self.env = {
            "HOME": str(home),
            "PATH": f"{home / 'bin'}:{os.environ['PATH']}",
            "PYSPARK_PYTHON": sys.executable,
            "XDG_CACHE_HOME": str(CLIENTS / "cache"),
            "TZ": "UTC",
            "LANG": "C.UTF-8",
            # The second compiler would take more time than these JVMs run.
            "JAVA_TOOL_OPTIONS": "-XX:TieredStopAtLevel=1",
            **{name: os.environ[name] for name in ["JAVA_HOME"] if name in os.environ},
        }
        self.output("submit", "spark-commands", home / "bin")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for daemon in reversed(self.daemons):
            daemon.terminate()
            daemon.wait()

    def start(self, program, *arguments, **options):
        command = [BIN_DIR / program if (BIN_DIR / program).is_file() else program, *map(str, arguments)]
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        options = {"env": self.env, "cwd": self.home, "text": True, "errors": "replace", **pipes, **options}
        return subprocess.Popen(command, **options)

    def output(self, program, *arguments, code=0):
        return ended(self.start(program, *arguments), code)[0]

    def ask(self, *arguments):
        return json.loads(self.output("submit", *arguments, "-o", "json"))

    def daemon(self, program, *arguments):
        """Returns its ready file's content, with its process. Its log is the test's standard error."""
        ready = self.home / f"{len(self.daemons)}.ready"
        process = self.start(program, *arguments, f"--ready-file={ready}", stdout=None, stderr=None)
        self.daemons.append(process)
        wait_until(lambda: process.poll() is not None or ready.exists() and ready.stat().st_size)
        return {**json.loads(ready.read_text()), "process": process}

    def security(self, role):
        directory = self.home / "security" / role
        return [f"--security-dir={directory}"] if directory.exists() else []

    def secure(self, *users):
        directory = self.home / "security"
        self.output("firesteel-master", "init-security", directory)
        for user in users:
            self.output("firesteel-master", "token", "add", directory, user, "--access", "operate")
        self.env["FIRESTEEL_SECURITY_DIR"] = str(directory / "operate")

    def token(self, user):
        return (self.home / "security" / user / "token").read_text().strip()

    def start_cluster(self, *worker_flags, masters=1, workers=1):
        for number in range(masters):
            flags = ["--port=0", "--raft-port=0", "--connect-port=0", "--webui-port=0", "--rest-port=0"]
            flags += [f"--data-dir={self.home}/master-{number}", *self.security("master")]
            flags += [f"--join={self.masters[0]['raft']}"] if number else []
            self.masters.append(self.daemon("firesteel-master", *flags, f"--warehouse={self.home}/warehouse"))
        self.url = "firesteel://" + ",".join(master["master"].partition("//")[2] for master in self.masters)
        self.env["FIRESTEEL_MASTER"] = self.url

        for number in range(workers):
            flags = ["--cores=8", "--memory=16g", "--webui-port=0", f"--python={sys.executable}"]
            flags += [f"--work-dir={self.home}/worker-{number}", *self.security("worker")]
            self.daemon("firesteel-worker", self.url, *flags, "--pass-env=JAVA_TOOL_OPTIONS", *worker_flags)

    def kill_first_master(self):
        """It has founded the cluster, so it leads."""
        wait_until(lambda: self.output("submit", "masters").count("follower") == len(self.masters) - 1)
        self.masters[0]["process"].kill()

    def thrift_server(self, *flags):
        ports = ",".join(master["connect"].rpartition(":")[2] for master in self.masters)
        server = self.daemon("submit", "thrift-server", "--port=0", f"--connect-port={ports}", *flags)
        return {**server, "port": int(server["address"].rpartition(":")[2])}

    def applications(self):
        return self.ask("list")
