"""Runs the command in its arguments until stdin closes, and then kills all that the command has left.

YARN gives each container a session of its own, so containers outlive a NodeManager that is killed.
"""

import ctypes
import os
import select
import signal
import subprocess
import sys
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36


@dataclass(frozen=True)
class Process:
    pid: int
    parent: int
    session: int
    is_zombie: bool
    # It includes the children that the process has waited for.
    cpu_seconds: float
    resident_bytes: int
    command: list[str]


def all_processes() -> list[Process]:
    found = []
    for directory in Path("/proc").glob("[0-9]*"):
        # A process may end at any time.
        with suppress(FileNotFoundError, ProcessLookupError):
            fields = (directory / "stat").read_bytes().rpartition(b")")[2].split()
            process = Process(
                pid=int(directory.name),
                parent=int(fields[1]),
                session=int(fields[3]),
                is_zombie=fields[0] == b"Z",
                cpu_seconds=sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK"),
                resident_bytes=int(fields[21]) * os.sysconf("SC_PAGE_SIZE"),
                command=os.fsdecode((directory / "cmdline").read_bytes()).split("\0")[:-1],
            )
            found.append(process)
    return found


def process_tree(root: int) -> list[Process]:
    """The process and its descendants, parents first."""
    processes = all_processes()
    tree = [process for process in processes if process.pid == root]
    for parent in tree:
        tree.extend(process for process in processes if process.parent == parent.pid)
    return tree


def kill_descendants() -> None:
    """The children of a killed child become ours. Only children are killed, because their ids cannot be reused."""
    while children := [process.pid for process in all_processes() if process.parent == os.getpid()]:
        for pid in children:
            os.kill(pid, signal.SIGKILL)
        for pid in children:
            os.waitpid(pid, 0)


def wait_for_end(server: int, signals: int) -> int:
    """Reaps orphans meanwhile, because YARN takes a zombie for a living process."""
    while sys.stdin not in select.select([sys.stdin, signals], [], [])[0]:
        if set(os.read(signals, 4096)) != {signal.SIGCHLD}:
            return 1
        while pid := os.waitpid(-1, os.WNOHANG)[0]:
            if pid == server:
                return 1
    return 0


def main() -> int:
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        raise OSError(ctypes.get_errno(), "this process cannot adopt orphans")

    signals, wakeup = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
    signal.set_wakeup_fd(wakeup)
    for number in (signal.SIGCHLD, signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: None)

    server = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *sys.argv[1:]], stdin=subprocess.DEVNULL)
    try:
        return wait_for_end(server.pid, signals)
    finally:
        kill_descendants()


if __name__ == "__main__":
    sys.exit(main())
