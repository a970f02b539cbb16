"""Runs commands, and waits."""

import subprocess
import time


def run(*command, stdin=None):
    done = subprocess.run(list(map(str, command)), input=stdin or "", capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def eventually(check):
    deadline = time.monotonic() + 180
    while True:
        try:
            assert check()
            return
        except (AssertionError, OSError):
            if time.monotonic() > deadline:
                raise
        time.sleep(0.5)
