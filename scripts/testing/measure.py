"""Runs a test, and appends its CPU seconds to the file FIRESTEEL_TEST_COSTS: measure.py PROGRAM ARGUMENT…

The kernel adds a process's time to whoever waits for it. Tests kill parents and detach daemons, so this process adopts
the orphans, and waits for them too.
"""

import ctypes
import os
import signal
import sys

PR_SET_CHILD_SUBREAPER = 36


def wait_for(test: int) -> int:
    """Returns the test's exit code as a shell reports it."""
    while True:
        child, status = os.wait()
        if child == test:
            code = os.waitstatus_to_exitcode(status)
            return code if code >= 0 else 128 - code


def collect_ended_orphans() -> None:
    try:
        while os.waitpid(-1, os.WNOHANG)[0]:
            pass
    except ChildProcessError:
        pass


def main() -> int:
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit("error: the kernel does not hand orphans over, so no cost can be measured")

    # Some tests run the guard themselves.
    costs_file = os.environ.pop("FIRESTEEL_TEST_COSTS")
    # Python ignores these signals, and a child would inherit that.
    test = os.posix_spawn(sys.argv[1], sys.argv[1:], os.environ, setsigdef=(signal.SIGPIPE, signal.SIGXFSZ))
    code = wait_for(test)
    collect_ended_orphans()

    # A test that has failed may have stopped early.
    if code == 0:
        times = os.times()
        seconds = times.children_user + times.children_system
        with open(costs_file, "a") as costs:
            costs.write(f"{os.environ['NEXTEST_BINARY_ID']}\t{os.environ['NEXTEST_TEST_NAME']}\t{seconds}\n")
    return code


if __name__ == "__main__":
    sys.exit(main())
