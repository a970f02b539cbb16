"""Leads PySpark's client to the driver, and tells the driver where in the script it is."""

from __future__ import annotations

import contextlib
import functools
import importlib.util
import itertools
import json
import os
import signal
import site
import sys
import threading
import traceback
from collections.abc import Iterable
from types import FrameType, TracebackType
from typing import Any
from urllib.parse import urlencode, urlparse

import pyspark
from pyspark.errors import PySparkException
from pyspark.sql.connect.client import core
from pyspark.sql.connect.client.core import DefaultChannelBuilder, SparkConnectClient
from pyspark.sql.connect.session import SparkSession
from pyspark.version import __version__

from firesteel import binding, classic, function_state, jvm, results, source_lines, streaming, system

LIBRARIES: tuple[str, ...] = (os.path.dirname(pyspark.__file__) + os.sep, os.path.dirname(__file__) + os.sep)
if "FIRESTEEL_DRIVER" in os.environ:
    LIBRARIES += (os.environ["FIRESTEEL_DRIVER"] + os.sep,)

CLUSTER_MASTERS = ("yarn", "k8s://", "spark://", "firesteel://")
RUNS_LOCALLY = (
    "warning: the script names a cluster as its master, but was submitted in local mode, and runs there\n"
    "hint: name the cluster with --master"
)

#: In a thread that a library has started: the `frame` that waits for it, and the `step` that it works on.
delegated = threading.local()


class Driver:
    """The driver that this process talks to, through a socket in `sockets`. Sessions name it as `sc://HOST`."""

    def __init__(self, directory: str, sockets: str, host: str, aliases: Iterable[str | None] = ()) -> None:
        self.directory, self.host, self._hosts = directory, host, {host, *aliases}
        self._sockets = system.SocketDirectory(sockets)
        self._script = os.path.join(directory, "script.json")
        self._described: list[str] | None = None
        self._lock = threading.Lock()
        try:
            os.mkdir(self._script + ".owner")
            self._owner = os.getpid()
        except FileExistsError:
            # The script's own processes import PySpark, too.
            self._owner = 0

    def is_at(self, address: str) -> bool:
        """Whether HOST[:PORT] is one of its names, at Spark Connect's usual port."""
        url = urlparse("//" + address)
        return url.hostname in self._hosts and url.port in (None, 15002)

    def channel(self, builder: Any) -> Any:
        # gRPC would send the socket's path as :authority, which is none.
        builder.setChannelOption("grpc.default_authority", "localhost")
        # The next driver of this process may get the same descriptor.
        builder.setChannelOption("grpc.use_local_subchannel_pool", 1)
        return builder._insecure_channel(f"unix:{self._sockets.path}/session")

    def describe_script(self) -> None:
        """Tells the driver what UDFs are to find in executors. pytest and scripts change `sys.path` as they go."""
        if self._described == sys.path or self._owner != os.getpid():
            return
        with self._lock:
            path = list(sys.path)
            script = {
                "executable": sys.executable,
                "pyspark": os.path.dirname(pyspark.__file__),
                "version": __version__,
                "paths": [os.path.abspath(entry) for entry in path if _is_own_path(entry)],
            }
            with open(self._script + ".new", "w", encoding="utf-8") as file:
                json.dump(script, file)
            os.replace(file.name, self._script)
            self._described = path

    def close(self) -> None:
        self._sockets.close()


_driver: Driver | None = None


def _is_own_path(entry: Any) -> bool:
    """An executor's Python has its own standard library and packages."""
    library = os.path.dirname(os.__file__)
    installed = (library, *site.getsitepackages(), site.getusersitepackages())
    return isinstance(entry, str) and (
        entry in os.environ.get("PYTHONPATH", "").split(os.pathsep) or not entry.startswith(installed)
    )


def attach(driver: Driver | None) -> None:
    """From now on, sessions that name it go there."""
    global _driver
    _driver = driver
    if driver is not None:
        driver.describe_script()


def attach_submitted() -> None:
    """For a script that its driver has started."""
    masters = os.environ["FIRESTEEL_MASTER"].partition("://")[2].split(",")
    aliases = ["127.0.0.1", *(urlparse("//" + master).hostname for master in masters)]
    driver = Driver(os.environ["FIRESTEEL_DRIVER"], os.environ["FIRESTEEL_SOCKETS"], "localhost", aliases)
    attach(driver)
    builder = SparkSession.Builder
    # The submission says where it runs. A script's .master("local[4]") is for its author's machine.
    for name in ("getOrCreate", "create"):
        setattr(builder, name, _in_application(driver, getattr(builder, name)))
    sys.excepthook = functools.partial(_failed, driver, sys.excepthook)
    # A shell starts its background jobs with SIGINT ignored, and the driver ends a script by it.
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
        try:
            signal.signal(signal.SIGINT, signal.default_int_handler)
        except ValueError:
            pass  # Only the main thread may.


def install() -> None:
    importlib.import_module("firesteel.rdd")
    by_address = DefaultChannelBuilder.toChannel
    DefaultChannelBuilder.toChannel = lambda self: (
        _driver.channel(self) if _driver and _driver.is_at(self.url.netloc) else by_address(self)
    )
    plain_request = SparkConnectClient._execute_plan_request_with_metadata

    def request(self: Any, *args: Any, **kwargs: Any) -> Any:
        if _driver is None:
            return plain_request(self, *args, **kwargs)

        # A driver that has ended has no directory, and the request says so better.
        with contextlib.suppress(FileNotFoundError):
            _driver.describe_script()
        message = plain_request(self, *args, **kwargs)
        caller, source = _caller(getattr(self, "job_description", None))
        message.tags.append("firesteel.caller:" + caller)
        if source:
            message.tags.append("firesteel.source:" + source.replace("%", "%25").replace(",", "%2C"))
        if properties := getattr(getattr(self, "local_properties", None), "__dict__", None):
            message.tags.append("firesteel.properties:" + urlencode(properties))
        if binder := binding.binder_of(self):
            message.tags.append(binder.tag())
        return message

    SparkConnectClient._execute_plan_request_with_metadata = request
    SparkConnectClient.__init__ = _with_binder(SparkConnectClient.__init__)
    SparkConnectClient.close = _unless_finalizing(SparkConnectClient.close)
    binding.install()
    function_state.install()
    results.install()
    streaming.install()
    jvm.install()
    classic.install()
    _allow_deep_plans()
    _spare_searches_for_ipython()


def _with_binder(plain: Any) -> Any:
    @functools.wraps(plain)
    def __init__(self: Any, *args: Any, **kwargs: Any) -> None:
        # gRPC counts deadlines from `time.time()`, which tests freeze. A driver's socket tells of its end by itself.
        if _driver and hasattr(core, "RpcDeadlines") and kwargs.get("rpc_deadlines") is None:
            kwargs["rpc_deadlines"] = core.RpcDeadlines.disabled()
        plain(self, *args, **kwargs)
        # A script that names a server was written for Spark Connect, where DataFrames are analysed when they run.
        if _driver and isinstance(self._builder, DefaultChannelBuilder) and self._builder.url.netloc == _driver.host:
            self.binder = binding.Binder(self)

    return __init__


def _unless_finalizing(close: Any) -> Any:
    """A session's finalizer closes its channel. gRPC then waits for a daemon thread, which Python has stopped when it exits."""
    is_finalizing = sys.is_finalizing

    @functools.wraps(close)
    def wrapper(self: Any) -> None:
        if not is_finalizing():
            close(self)

    return wrapper


def _allow_deep_plans() -> None:
    """A loop of `withColumn`s or a sum over many columns is as deep in the client. With a JVM, scripts never met these limits."""
    sys.setrecursionlimit(max(sys.getrecursionlimit(), 6000))
    allow = getattr(sys.modules.get("google._upb._message"), "SetAllowOversizeProtos", None)
    if allow is not None:
        allow(True)


def _spare_searches_for_ipython() -> None:
    """PySpark tries to import IPython for each operation on a column. Where there is none, that is half the time of building a plan."""
    errors: Any = sys.modules.get("pyspark.errors.utils")
    if not hasattr(errors, "_capture_call_site") or "IPython" in sys.modules or importlib.util.find_spec("IPython"):
        return

    def call_site(depth: int) -> str:
        frames = traceback.walk_stack(sys._getframe(1))
        own = (f"{frame.f_code.co_filename}:{line}" for frame, line in frames if not _is_library(frame))
        return "\n".join(itertools.islice(own, depth))

    errors._capture_call_site = call_site


def _is_library(frame: FrameType) -> bool:
    # Our decorators run in frames of `contextlib`.
    return frame.f_code.co_filename.startswith(LIBRARIES) or frame.f_globals.get("__name__") == "contextlib"


def _in_application(driver: Driver, begin: Any) -> Any:
    @functools.wraps(begin)
    def wrapper(self: Any) -> Any:
        master = self._options.pop("spark.master", None) or ""
        if self._channel_builder is None and not str(self._options.get("spark.remote")).startswith("sc://"):
            self._options["spark.remote"] = f"sc://{driver.host}"

        session = begin(self)
        if master.startswith(CLUSTER_MASTERS) and session.conf.get("spark.master", "").startswith("local"):
            print(RUNS_LOCALLY, file=sys.stderr)
        return session

    return wrapper


def _caller(description: str | None) -> tuple[str, str]:
    """The method that the script has called and where, as in `show at job.py:12`, and the text of that line."""
    frame: FrameType | None = getattr(delegated, "frame", None) or sys._getframe()
    description = description or getattr(delegated, "step", None)
    action = "query"
    sql = None
    while frame is not None and _is_library(frame):
        name = frame.f_code.co_name
        # A wrapper stands for the method that it wraps.
        action = getattr(frame.f_locals.get("plain"), "__name__", name) if name == "wrapper" else name
        sql = source_lines.sql_of_call(frame.f_locals) or sql
        frame = frame.f_back
    place = "" if frame is None else f" at {os.path.basename(frame.f_code.co_filename)}:{frame.f_lineno}"
    # A tag has no commas.
    label = (f"{description}: " if description else "").replace(",", ";") + action + place
    return label, source_lines.with_sql(source_lines.of(frame), sql)


def _headline(error: BaseException) -> str:
    """The first line of its message. For a failed UDF that says nothing, so it is the UDF's own exception."""
    text = str(error).strip()
    _, has_frames, after = text.rpartition('\n  File "')
    if has_frames and isinstance(error, PySparkException):
        text = next((line for line in after.splitlines()[1:] if line[:1].strip()), text)
    return text.partition("\n")[0]


def _failed(
    driver: Driver, show: Any, kind: type[BaseException], error: BaseException, trace: TracebackType | None
) -> None:
    """Shows the exception, and leaves one line for `submit status` and the pages."""
    is_interrupt = isinstance(error, KeyboardInterrupt)
    own = _last_own_call(trace, before_libraries=is_interrupt)
    place = f" ({os.path.basename(own.tb_frame.f_code.co_filename)}, line {own.tb_lineno})" if own else ""
    if is_interrupt:
        print(f"KeyboardInterrupt{place}", file=sys.stderr)
        return
    if own and isinstance(error, PySparkException):
        # PySpark has raised it on purpose, so its own frames explain nothing.
        own.tb_next = None
    show(kind, error, trace)
    message = _headline(error)[:500]
    # The masters know a user's exception, whose text is private, by a capital or a module (privacy.rs).
    name = kind.__name__ if kind.__name__[:1].isupper() else f"{kind.__module__}.{kind.__name__}"
    try:
        with open(os.path.join(driver.directory, "failure"), "w", encoding="utf-8", errors="replace") as file:
            file.write(f"{name}: {message}{place}")
    except OSError:
        pass  # The traceback has said it all.


def _last_own_call(trace: TracebackType | None, before_libraries: bool) -> TracebackType | None:
    """`before_libraries`: what PySpark calls in turn, such as gRPC, is not the script's either."""
    own = None
    while trace is not None:
        if not _is_library(trace.tb_frame):
            own = trace
        elif before_libraries and own:
            break
        trace = trace.tb_next
    return own
