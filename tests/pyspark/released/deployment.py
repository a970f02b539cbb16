"""A release's stored data, with today's master, worker and `submit` over it."""

import json
import os
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

HERE = Path(__file__).resolve().parent
# Descriptions, checkpoints and manifests have absolute paths, so the data has to lie where it was written.
ROOT = Path(os.environ["RELEASED_ROOT"])
SHOP = ROOT / "shop"
PROGRAMS = Path(os.environ["RELEASED_PROGRAMS"])
PATIENCE_SECONDS = 300


def wait_for_file(path, daemon):
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not (path.exists() and path.stat().st_size):
        assert daemon.poll() is None and time.monotonic() < deadline, f"there is no {path}"
        time.sleep(0.05)


class Deployment:
    def __init__(self, release):
        for directory in (ROOT / "home", SHOP):
            directory.mkdir(parents=True, exist_ok=True)
        for archive in (release, "examples"):
            unpack = ["tar", "-xzf", HERE / f"{archive}.tar.gz", "--no-same-owner", "--warning=no-timestamp"]
            subprocess.run([*unpack, "-C", ROOT], check=True)

        # Nothing of the application in which these cases run reaches the programs.
        self.variables = {"HOME": str(ROOT / "home"), "PATH": "/usr/bin:/bin", "NO_COLOR": "1", "TZ": "UTC"}
        self.daemons = []
        self.master = {}

    def run(self, program, *arguments):
        options = {"stdin": subprocess.DEVNULL, "capture_output": True, "text": True, "timeout": PATIENCE_SECONDS}
        return subprocess.run([PROGRAMS / program, *arguments], env=self.variables, cwd=SHOP, check=False, **options)

    def printed(self, program, *arguments):
        ended = self.run(program, *arguments)
        assert ended.returncode == 0, ended
        return ended.stdout

    def submit(self, *arguments):
        return self.printed("submit", *arguments)

    def assert_former_dialect_fails(self, application):
        ended = self.run("submit", "result", application)
        assert (ended.returncode, ended.stdout) == (1, "")
        assert 'the upgrade note "One SQL"' in ended.stderr

    def run_schedule(self, name):
        """The id of the run, which the master submits some moments after it is asked to."""
        self.post(f"/schedules?name={name}", "act=run")
        deadline = time.monotonic() + PATIENCE_SECONDS
        while not (runs := [one["id"] for one in self.ask("list") if one["name"] == name]):
            assert time.monotonic() < deadline, f"{name} has not run"
            time.sleep(0.05)
        (run,) = runs
        return run

    def ask(self, *arguments):
        return json.loads(self.submit(*arguments, "-o", "json"))

    def get(self, path, **headers):
        return self.open(urllib.request.Request(self.master["ui"] + path, headers=headers))

    def post(self, path, form):
        return self.open(urllib.request.Request(self.master["ui"] + path, form.encode(), {"Origin": self.master["ui"]}))

    def open(self, request):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as response:
            return response.read().decode()

    def start(self, program, *arguments):
        """The daemon's log is the test's standard error."""
        ready = ROOT / f"{len(self.daemons)}.ready"
        command = [PROGRAMS / program, *arguments, "--webui-port=0", f"--ready-file={ready}"]
        self.daemons.append(subprocess.Popen(command, env=self.variables, cwd=SHOP, stdin=subprocess.DEVNULL))
        wait_for_file(ready, self.daemons[-1])
        return json.loads(ready.read_text())

    def start_master(self, *arguments, directory="master"):
        ports = ["--port=0", "--raft-port=0", "--connect-port=0"]
        # Otherwise it forgets, as it should, what has ended over 90 days ago.
        history = "--history-max-days=36500"
        self.master = self.start("firesteel-master", *ports, history, f"--data-dir={ROOT / directory}", *arguments)
        self.variables["FIRESTEEL_MASTER"] = self.master["master"]

    def start_worker(self, *arguments):
        size = ["--cores=4", "--memory=8g"]
        self.start("firesteel-worker", *size, f"--work-dir={ROOT / 'worker'}", f"--python={sys.executable}", *arguments)

    def stop(self):
        for daemon in reversed(self.daemons):
            daemon.terminate()
            daemon.wait()

    def assert_example_prints(self, name, *arguments):
        """Runs one of scripts/examples as it was released, against what 71c85b1 has printed for it."""
        script = ROOT / "examples" / name
        python = [f"--python={sys.executable}"] if script.suffix == ".py" else []
        found = self.submit("--master=local[2]", *python, script, *arguments)
        assert found == (HERE / f"{script.stem}.txt").read_text()

    def make_sample_data(self):
        self.printed("firesteel-engine", "sample-data", "--scale=0.01", SHOP)
