#!/usr/bin/env python3
"""Runs pytest on tests/kubernetes, in namespaces that have no way out and whose root has no rights on the host.

usage: tests/kubernetes/run.py [PYTEST_ARGUMENT...]     as root, after scripts/get-kubernetes.sh

It runs in tests/kubernetes, so a file is named as in `run.py test_chart.py`. FIRESTEEL_BIN_DIR names the programs
[debug in the build directory], and FIRESTEEL_TEST_LONG=1 adds the slow cases. README.md has the rest.
"""

import ctypes
import os
import signal
import socket
import stat
import sys
import traceback
from contextlib import suppress
from pathlib import Path

# The repository is no place for bytecode.
sys.dont_write_bytecode = True

import images
from paths import BIN_DIR, CACHE, HERE, PROGRAMS, PYTEST, PYTHON, REPOSITORY, TARGET, TOOL_DIRS
from shell import run

PR_SET_PDEATHSIG = 1
# Some builds of Python lack the name.
CLONE_NEWCGROUP = 0x02000000
NAMESPACES = os.CLONE_NEWNS | os.CLONE_NEWNET | os.CLONE_NEWPID | os.CLONE_NEWUTS | os.CLONE_NEWIPC | CLONE_NEWCGROUP
CONTROLLERS = ["cpu", "cpuacct", "cpuset", "memory", "devices", "freezer", "blkio", "pids", "systemd"]


def main():
    if sys.argv[1:] in (["-h"], ["--help"]):
        print(__doc__, end="")
        return 0

    die_with_parent()
    check_requirements()
    os.umask(0o022)
    images.build_if_stale()

    os.unshare(os.CLONE_NEWNS)
    run("mount", "--make-rprivate", "/")
    expose([REPOSITORY, TARGET, BIN_DIR, *python_dirs()])

    ours, theirs = socket.socketpair()
    child = fork(lambda: enter_namespaces(theirs, ours))
    theirs.close()
    # Only a process outside a user namespace may give it more than one id.
    if ours.recv(1):
        for name in ["uid_map", "gid_map"]:
            Path(f"/proc/{child}/{name}").write_text(f"0 {images.FIRST_ID} 65536")
        ours.send(b".")
    return wait_for(child)


def check_requirements():
    if os.geteuid() != 0:
        sys.exit("error: only root can give a user namespace the ids that pods need")

    remedies = {
        "scripts/get-kubernetes.sh": [CACHE / "base.release", *TOOL_DIRS],
        "scripts/get-pyspark.sh client": [PYTHON, PYTEST],
        "cargo build --workspace": [BIN_DIR / name for name in PROGRAMS],
    }
    for remedy, paths in remedies.items():
        for path in paths:
            if not path.exists():
                sys.exit(f"error: there is no {path}\nhint: {remedy}")


def python_dirs():
    """The installation that the environment links to, by the name in the link and by its real one."""
    lines = (PYTHON.parent.parent / "pyvenv.cfg").read_text().splitlines()
    (home,) = [Path(line.removeprefix("home = ")) for line in lines if line.startswith("home = ")]
    return [home.parent, home.parent.resolve()]


def expose(directories):
    """Covers each private directory above these, such as root's home, with one that has nothing but these."""
    handles = {path: os.open(path, os.O_PATH) for path in sorted(set(directories))}
    covered = set()
    for path, handle in handles.items():
        for parent in reversed(path.parents):
            if parent.exists() and not parent.stat().st_mode & stat.S_IXOTH:
                run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", parent)
                covered.add(parent)

        if not covered.isdisjoint(path.parents) and not path.exists():
            path.mkdir(parents=True)
            run("mount", "--no-canonicalize", "--rbind", f"/proc/{os.getpid()}/fd/{handle}", path)
        os.close(handle)


def enter_namespaces(parent, parents_end):
    parents_end.close()
    os.unshare(os.CLONE_NEWUSER)
    parent.send(b".")
    if not parent.recv(1):
        return 1

    launcher = os.getppid()
    os.setgroups([])
    os.setresgid(0, 0, 0)
    os.setresuid(0, 0, 0)
    # A change of the user has cleared it.
    die_with_parent()
    if os.getppid() != launcher:
        return 1

    os.unshare(NAMESPACES)
    return wait_for(fork(init))


def init():
    """The first process of the pid namespace. When it ends, the kernel kills all the others."""
    run("mount", "-t", "proc", "proc", "/proc")
    for directory in ["/run", "/var/lib", "/var/log", "/sys/fs/cgroup"]:
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", directory)

    # The kubelet and runc insist on these directories, and do without control groups if they cannot write to them.
    for controller in CONTROLLERS:
        Path("/sys/fs/cgroup", controller).mkdir()
    run("mount", "-o", "remount,bind,ro", "/sys/fs/cgroup")

    # The kubelet has a mount namespace of its own, and containerd has to see the volumes that it mounts.
    run("mount", "--make-shared", "/var/lib")
    socket.sethostname("node")
    code = wait_for(fork(exec_pytest))
    collect_descendants()
    return code


def collect_descendants():
    """The kernel would end them, too, but their CPU time would then be missing from the cost of the run."""
    assert os.getpid() == 1
    while descendants := [int(name) for name in os.listdir("/proc") if name.isdecimal() and name != "1"]:
        for pid in descendants:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        os.wait()


def exec_pytest():
    for directory in ["/var/lib/home", "/var/lib/tmp"]:
        Path(directory).mkdir()

    # The caller's proxies and logins mean nothing here.
    inherited = {name: value for name, value in os.environ.items() if name.startswith(("FIRESTEEL_", "PYTEST_"))}
    environment = inherited | {
        "PATH": os.pathsep.join([str(PYTHON.parent), *map(str, TOOL_DIRS), os.environ["PATH"]]),
        "HOME": "/var/lib/home",
        "TMPDIR": "/var/lib/tmp",
        "LANG": "C.UTF-8",
        "CARGO_TARGET_DIR": str(TARGET),
        "FIRESTEEL_BIN_DIR": str(BIN_DIR),
        "FIRESTEEL_TEST_IN_NAMESPACES": "1",
        "PYTHONPATH": str(PYTEST),
        "PYTHONDONTWRITEBYTECODE": "1",
    }
    os.chdir(HERE)
    os.execve(PYTHON, [PYTHON, "-m", "pytest", "-p", "no:cacheprovider", *sys.argv[1:]], environment)


def die_with_parent():
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def fork(function):
    if child := os.fork():
        return child

    try:
        die_with_parent()
        os._exit(function())
    finally:
        traceback.print_exc()
        os._exit(1)


def wait_for(child):
    """Returns its exit code, and meanwhile collects the orphans, such as containerd's shims."""
    # Ctrl-C is for pytest.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    while True:
        ended, status = os.wait()
        if ended == child:
            code = os.waitstatus_to_exitcode(status)
            return code if code >= 0 else 128 - code


if __name__ == "__main__":
    sys.exit(main())
