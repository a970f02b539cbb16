"""The fork server: imports what functions need once, and forks a worker for each connection of its executor.

Standard input is the listening socket. On standard output it says that it is ready, and then how each worker has ended.
"""

from __future__ import annotations

import contextlib
import faulthandler
import gc
import importlib
import json
import os
import select
import signal
import socket
import sys
import tempfile
import warnings
from typing import IO, Any, NoReturn

from firesteel import import_thin_pyspark, paused_gc, system

STACK_BYTES_MAX = 2000


def main(python_version: str, pyspark_version: str | None = None) -> None:
    listener, control = socket.socket(fileno=os.dup(0)), socket.socket(fileno=os.dup(1))
    # What functions print belongs in the executor's log.
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    # Settings for Spark 2 have it. Arrow is not used in the way that it was meant for, and PySpark refuses it.
    os.environ.pop("ARROW_PRE_0_15_IPC_FORMAT", None)
    refusal = _refusal(python_version, pyspark_version)
    _say(control, _hello() | {"refusal": refusal})
    if refusal is None:
        # A collection in a worker would touch, and so copy, every object that is here already.
        gc.freeze()
        _serve(listener, control)


@paused_gc()
def _refusal(python_version: str, pyspark_version: str | None) -> str | None:
    here = f"{sys.version_info.major}.{sys.version_info.minor}"
    if here != python_version:
        return f"it is Python {here}"
    try:
        importlib.import_module("pyarrow")
        importlib.import_module("pandas")
        import_thin_pyspark()
        importlib.import_module("firesteel.worker.task")
        # A function may import `SparkFiles`.
        importlib.import_module("firesteel.rdd")
        if sys.modules["firesteel.release"].IS_SPARK_3:
            sys.modules["firesteel.spark3"].replace_core_classes()
    except ImportError as error:
        return f"it lacks {error.name}" if isinstance(error, ModuleNotFoundError) else str(error)
    found = sys.modules["pyspark"].__version__
    return None if pyspark_version in (None, found) else f"it has PySpark {found}, the script {pyspark_version}"


def _hello() -> dict[str, Any]:
    return {"pid": os.getpid(), "proc": system.proc_directory()}


def _say(control: socket.socket, message: dict[str, Any]) -> None:
    control.sendall(json.dumps(message).encode() + b"\n")


def _serve(listener: socket.socket, control: socket.socket) -> None:
    woken, wake = socket.socketpair()
    wake.setblocking(False)
    signal.signal(signal.SIGCHLD, lambda *_: None)
    signal.set_wakeup_fd(wake.fileno())
    # The other threads are those of Arrow's allocator and of OpenBLAS, which both prepare for a fork.
    warnings.filterwarnings("ignore", "This process .* is multi-threaded", DeprecationWarning, __name__)
    stacks: dict[int, IO[bytes]] = {}
    while control not in (ready := select.select([listener, control, woken], [], [])[0]):
        if woken in ready:
            woken.recv(4096)
            _reap(stacks, control)
        if listener in ready:
            # The executor sees a fork that fails as a connection that ends.
            with contextlib.suppress(OSError), listener.accept()[0] as connection:
                stack = tempfile.TemporaryFile()  # noqa: SIM115
                pid = os.fork()
                if pid == 0:
                    _work(connection, stack, [listener, control, woken, wake, *stacks.values()])
                stacks[pid] = stack
    for pid in stacks:
        _kill_group(pid)


def _reap(stacks: dict[int, IO[bytes]], control: socket.socket) -> None:
    while stacks:
        pid, status = os.waitpid(-1, os.WNOHANG)
        if pid == 0:
            return
        # What it has started goes with it. No other process gets its number while that group has a member.
        _kill_group(pid)
        code = os.waitstatus_to_exitcode(status)
        how = f"has exited with code {code}" if code >= 0 else f"died of signal {-code} ({signal.strsignal(-code)})"
        if (file := stacks.pop(pid, None)) is not None:
            with file:
                lines = os.pread(file.fileno(), STACK_BYTES_MAX, 0).decode(errors="replace").splitlines()
            known = tuple(f'  File "{path}' for path in sys.modules["firesteel.worker.task"].LIBRARIES)
            own = [line for line in lines if line.startswith("  File") and not line.startswith(known)]
            _say(control, {"pid": pid, "how": how, "stack": "\n".join(own)})


def _kill_group(pid: int) -> None:
    with contextlib.suppress(OSError):
        os.killpg(pid, signal.SIGKILL)


def _work(connection: socket.socket, stack: IO[bytes], inherited: list[Any]) -> NoReturn:
    try:
        import numpy

        from firesteel.worker import channel, task

        signal.set_wakeup_fd(-1)
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)
        os.setpgid(0, 0)
        for file in inherited:
            file.close()
        faulthandler.enable(stack, all_threads=False)
        # All workers would draw the same numbers.
        numpy.random.seed()
        # Where the kernel is faster than the executor, it is to end the same process.
        system.volunteer_for_oom_killer()
        line = channel.Channel(connection)
        line.send(channel.HELLO, json.dumps(_hello()).encode())
        line.receive_area()
        task.serve(line)
    finally:
        os._exit(1)


main(*sys.argv[1:])
