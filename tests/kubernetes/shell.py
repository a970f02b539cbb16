"""Runs commands, and waits."""

import subprocess
import time


def run(*command, stdin="", **options):
    """Returns the command's output. An exit code other than 0 is an AssertionError with all that it has printed."""
    words = [str(word) for word in command]
    done = subprocess.run(words, input=stdin, capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, f"{' '.join(words)}: {done.stdout}{done.stderr}"
    return done.stdout


def eventually(check, within=180):
    """Returns the first true result of `check`. Until the deadline, a failed assertion or connection is retried."""
    deadline = time.monotonic() + within
    pause = 0.05
    while True:
        try:
            result = check()
            assert result, f"{check.__qualname__} still returns {result!r} after {within} s"
            return result
        except (AssertionError, OSError):
            if time.monotonic() > deadline:
                raise

        time.sleep(pause)
        pause = min(1.5 * pause, 1)
