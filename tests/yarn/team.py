"""A user's shell on the gateway of a YARN cluster, with Firesteel's spark-submit."""

import subprocess
import sys

from choice import IS_LONG
from paths import BIN_DIR, HERE

JOBS = HERE / "jobs"


def ended(process, code=0):
    said, _ = process.communicate(timeout=300)
    assert process.returncode == code, said
    return said


class Team:
    def __init__(self, yarn, home):
        self.yarn = yarn
        self.shared = home / "shared"
        self.shared.mkdir()
        # An unoptimised build takes half a minute to write itself to HDFS.
        self.staging = yarn.home / "staging"
        self.flags = [] if IS_LONG else ["--conf", f"spark.yarn.stagingDir=file://{self.staging}"]
        subprocess.run([BIN_DIR / "submit", "spark-commands", home / "bin"], check=True, capture_output=True)
        self.env = {**yarn.env, "PATH": f"{home / 'bin'}:{yarn.env['PATH']}", "PYSPARK_PYTHON": sys.executable}

    def start(self, *arguments):
        command = ["spark-submit", "--master", "yarn", *self.flags, *map(str, arguments)]
        return subprocess.Popen(command, env=self.env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def output(self, process, code=0):
        """Waits for the end, and returns what the command and the containers have printed."""
        return ended(process, code) + self.yarn.all_logs(self.report().id)

    def submit(self, *arguments, code=0):
        return self.output(self.start(*arguments), code)

    def report(self):
        """Of the newest application."""
        return self.yarn.report(self.yarn.applications()[-1])

    def executors(self):
        containers = self.yarn.containers(self.report().id)
        return [container for container in containers if container.pid and not container.is_master]

    def start_gated(self, *arguments, executors=2):
        process = self.start(*arguments, JOBS / "gated.py", self.shared)
        self.yarn.wait_until(
            lambda: process.poll() is not None or len(list(self.shared.glob("entered-*"))) >= executors
        )
        assert process.poll() is None, process.stdout.read()
        return process

    def open(self, *gates):
        for gate in gates:
            (self.shared / gate).touch()

    def wait_until_nothing_is_left(self):
        self.yarn.wait_until(lambda: not self.yarn.container_processes())
        self.yarn.wait_until(lambda: not [file for file in self.yarn.list_files("/user") if "/staging/" in file.path])
        self.yarn.wait_until(lambda: not list(self.staging.glob("*/.firesteel/staging/*")))
