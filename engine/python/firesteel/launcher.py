"""Gives a Python that was started by itself a driver: `python job.py`, pytest, a Jupyter kernel.

As PySpark does, it runs `submit pyspark-shell` for the first session. With a local master that is the whole engine. The driver ends
with the session, or with this process. `_firesteel_hook` installs this when PySpark is imported.
"""

from __future__ import annotations

import atexit
import collections
import contextlib
import copy
import functools
import json
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import threading
import weakref
from collections.abc import Iterator
from typing import Any

from pyspark.errors import PySparkRuntimeError
from pyspark.sql.connect.client.core import SparkConnectClient
from pyspark.sql.session import SparkSession

from firesteel import client

# A name that no server can have.
HOST = "firesteel.invalid"
STOP_SECONDS = 15
LAST_LINES = 10
FOR_MANAGERS = (
    "spark.app.name",
    "spark.driver.",
    "spark.dynamicAllocation.",
    "spark.eventLog.",
    "spark.executor",
    "spark.hadoop.",
    "spark.kerberos.",
    "spark.kubernetes.",
    "spark.ui.",
    "spark.yarn.",
)
# These Pythons start no thread at exit, and gRPC would wait for that thread when its channel is closed.
HAS_THREADS_AT_EXIT = not (3, 12) <= sys.version_info < (3, 12, 3)

_lock = threading.RLock()
_gateway: Gateway | None = None


class Gateway:
    """A running `submit pyspark-shell`, which ends when its standard input is closed."""

    def __init__(self, flags: list[str], variables: dict[str, str]) -> None:
        arguments = [word for word in shlex.split(os.environ.get("PYSPARK_SUBMIT_ARGS", "")) if word != "pyspark-shell"]
        arguments += flags
        pipe = subprocess.PIPE
        # A session of its own: Ctrl-C is meant for Python.
        self.process = subprocess.Popen(
            [_submit(), *arguments, "pyspark-shell"],
            stdin=pipe,
            stdout=pipe,
            stderr=pipe,
            start_new_session=True,
            env={**os.environ, **variables},
        )
        self.clients: weakref.WeakSet[Any] = weakref.WeakSet()
        self._said: collections.deque[str] = collections.deque(maxlen=LAST_LINES)
        self._copier = threading.Thread(target=self._copy_stderr, name="firesteel-stderr", daemon=True)
        self._copier.start()
        self._paths: list[str] = []
        self._driver: Any = None

    def attach(self) -> None:
        assert self.process.stdout is not None
        with self.process.stdout as stdout:
            line = stdout.readline()
        if not line:
            raise self.ended("could not start")
        hello = json.loads(line)
        self._paths = [path for path in hello["paths"] if path not in sys.path]
        sys.path[1:1] = self._paths
        os.environ["FIRESTEEL_FILES"] = hello["files"]
        self._driver = client.Driver(hello["directory"], hello["directory"], HOST)
        client.attach(self._driver)

    def _copy_stderr(self) -> None:
        """Notebooks and pytest show only what passes through `sys.stderr`."""
        assert self.process.stderr is not None
        with self.process.stderr as stderr:
            for line in stderr:
                self._said.append(text := line.decode(errors="replace"))
                with contextlib.suppress(OSError, ValueError, AttributeError):
                    sys.stderr.write(text)
                    sys.stderr.flush()

    def ended(self, how: str) -> Exception:
        self._copier.join(1)
        error: Exception = PySparkRuntimeError(f"Firesteel's driver {how}.\n{''.join(self._said)}".rstrip())
        return error

    def has_ended(self, patience: float = 0) -> bool:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(patience)
        return self.process.returncode is not None

    def release(self) -> None:
        assert self.process.stdin is not None
        self.process.stdin.close()

    def stop(self) -> None:
        for connection in [connection for connection in self.clients if not connection.is_closed]:
            connection.close()
        self.release()
        if self.has_ended(STOP_SECONDS):
            self._copier.join(STOP_SECONDS)
        if self._driver is not None:
            client.attach(None)
            self._driver.close()
            sys.path[:] = [path for path in sys.path if path not in self._paths]
            os.environ.pop("FIRESTEEL_FILES", None)


def install() -> None:
    builder = SparkSession.Builder
    builder.getOrCreate = _with_driver(builder.getOrCreate, reuses=True)
    builder.create = _with_driver(builder.create, reuses=False)
    _watch_clients()
    atexit.register(_stop_at_exit)
    os.register_at_fork(after_in_child=_disown)


def _with_driver(begin: Any, reuses: bool) -> Any:
    @functools.wraps(begin)
    def wrapper(self: Any) -> Any:
        # The user's builder may be used again for the next driver.
        builder = copy.copy(self)
        options = builder._options = dict(self._options)
        master = options.pop("spark.master", None)
        # SPARK_REMOTE sends a test suite to a cluster, whatever master its fixture names.
        remote = options.get("spark.remote", os.environ.get("SPARK_REMOTE"))
        if self._channel_builder is not None or (remote is not None and not remote.startswith("local")):
            return begin(builder)
        options["spark.remote"] = f"sc://{HOST}"
        with _lock:
            if _gateway is not None and _gateway.has_ended():
                _stop()
            if _gateway is None and not (reuses and _has_session()):
                with _settings_for_managers(options) as variables:
                    _start(_flags(remote or master, options), variables)
            return begin(builder)

    return wrapper


def _has_session() -> bool:
    return bool(SparkSession.getActiveSession() or SparkSession._get_default_session())


def _flags(master: str | None, options: dict[str, Any]) -> list[str]:
    flags = [] if master is None else [f"--master={master}"]
    # `submit` warns of those that are not built in. The rest of an address may hold a password.
    jars = ",".join(filter(None, map(options.get, ("spark.jars", "spark.jars.packages")))).split(",")
    names = ",".join(jar.partition("?")[0].rpartition("/")[2].strip() for jar in jars)
    return [*flags, f"--jars={names}"] if names else flags


@contextlib.contextmanager
def _settings_for_managers(options: dict[str, Any]) -> Iterator[dict[str, str]]:
    """Kubernetes and YARN need these before there is a session. Some are secrets, so a variable names their file."""
    early = {key: str(value) for key, value in options.items() if key.startswith(FOR_MANAGERS)}
    with contextlib.ExitStack() as stack:
        variables = {}
        # Local mode has to work without a temporary directory.
        with contextlib.suppress(OSError):
            file = stack.enter_context(tempfile.NamedTemporaryFile("w", prefix="firesteel-settings-"))
            print(json.dumps(early), file=file, flush=True)
            variables["FIRESTEEL_BUILDER_SETTINGS"] = file.name
        yield variables


def _start(flags: list[str], variables: dict[str, str]) -> None:
    global _gateway
    _gateway = Gateway(flags, variables)
    try:
        _gateway.attach()
    except BaseException:
        _stop()
        raise


def _stop() -> None:
    global _gateway
    with _lock:
        gateway, _gateway = _gateway, None
        if gateway is not None:
            gateway.stop()


def _stop_at_exit() -> None:
    if _gateway is not None and not HAS_THREADS_AT_EXIT:
        _gateway.clients.clear()
    _stop()


def _disown() -> None:
    """A forked child neither keeps its parent's driver alive nor ends it."""
    global _gateway, _lock
    gateway, _gateway, _lock = _gateway, None, threading.RLock()
    if gateway is not None:
        gateway.release()


def _watch_clients() -> None:
    plain_init = SparkConnectClient.__init__
    plain_handle = SparkConnectClient._handle_error
    plain_stop = SparkSession.stop

    @functools.wraps(plain_init)
    def __init__(self: Any, *args: Any, **kwargs: Any) -> None:
        plain_init(self, *args, **kwargs)
        if _gateway is not None and hasattr(self, "binder"):
            _gateway.clients.add(self)
            # A driver that has gone does not come back, and PySpark would wait for it for ten minutes.
            self.set_retry_policies([])

    @functools.wraps(plain_handle)
    def _handle_error(self: Any, error: Any, *args: Any, **kwargs: Any) -> Any:
        gateway = _gateway
        is_lost = callable(code := getattr(error, "code", None)) and getattr(code(), "name", "") == "UNAVAILABLE"
        if is_lost and gateway is not None and self in gateway.clients and gateway.has_ended(STOP_SECONDS):
            raise gateway.ended("has ended; SparkSession.builder.getOrCreate() starts another") from None
        return plain_handle(self, error, *args, **kwargs)

    @functools.wraps(plain_stop)
    def stop(self: Any) -> None:
        # As in Spark, it ends the application with all its sessions.
        is_ours = _gateway is not None and self._client in _gateway.clients
        plain_stop(self)
        if is_ours:
            _stop()

    SparkConnectClient.__init__, SparkConnectClient._handle_error, SparkSession.stop = __init__, _handle_error, stop


def _submit() -> str:
    """pip has put the programs beside Python, into the user's `bin`, or with `--target` beside this package."""
    engine = shutil.which("firesteel-engine")
    directories = [
        os.environ.get("FIRESTEEL_BIN_DIR"),
        *(os.path.join(os.path.dirname(__file__), *[os.pardir] * up, "bin") for up in (4, 1)),
        sysconfig.get_path("scripts"),
        engine and os.path.dirname(engine),
    ]
    for directory in filter(None, directories):
        if all(os.path.isfile(os.path.join(directory, name)) for name in ("submit", "firesteel-engine")):
            return os.path.abspath(os.path.join(directory, "submit"))
    raise PySparkRuntimeError(
        "Firesteel's programs are not installed beside this Python; FIRESTEEL_BIN_DIR names them."
    )
