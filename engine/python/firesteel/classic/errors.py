"""An error of the driver is also of the class that classic PySpark raises for it: a captured one, or py4j's."""

from __future__ import annotations

import contextlib
import functools
import json
import sys
from collections.abc import Iterator
from typing import Any

from google.rpc import error_details_pb2
from grpc_status import rpc_status
from pyspark.errors import PySparkException
from pyspark.errors.exceptions import captured, connect
from pyspark.sql.connect.client.core import SparkConnectClient

from firesteel.binding import binder_of
from firesteel.jvm.objects import Throwable
from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3

SPARK_EXCEPTION = "org.apache.spark.SparkException"
# `CapturedException` asks the JVM in these.
ACCESSORS = (
    "__str__",
    "getCondition",
    "getErrorClass",
    "getMessage",
    "getMessageParameters",
    "getQueryContext",
    "getSqlState",
)


def install() -> None:
    wrap(SparkConnectClient, "_handle_rpc_error", _handle_rpc_error)

    base = captured.CapturedException
    base.__init__ = _init_captured
    for name in set(ACCESSORS) & set(vars(base)):
        delattr(base, name)


def _init_captured(self: Any, desc: Any = None, stackTrace: Any = None, cause: Any = None, **kwargs: Any) -> None:
    """Tests make these for their mocks to raise."""
    PySparkException.__init__(self, desc or kwargs.get("message") or "")
    vars(self).update(desc=desc, _desc=desc, stackTrace=stackTrace, cause=cause)


def _handle_rpc_error(plain: Any, client: Any, rpc_error: Any, *args: Any, **kwargs: Any) -> None:
    try:
        plain(client, rpc_error, *args, **kwargs)
    except connect.SparkConnectException as error:
        if binder_of(client) is not None:
            info = _error_info(rpc_error)
            if IS_SPARK_3:
                _complete(error, client, info.metadata)
            _add_spark_message(error, info.metadata)
            as_classic(error, info.reason or SPARK_EXCEPTION)
        raise


def _error_info(rpc_error: Any) -> Any:
    info = error_details_pb2.ErrorInfo()
    status = rpc_status.from_call(rpc_error)
    for detail in status.details if status else ():
        detail.Unpack(info)
    return info


def _complete(error: Any, client: Any, metadata: Any) -> None:
    """The client of 3.5 reads neither the condition nor the rest of a long message."""
    from firesteel import protocol

    if error.message.endswith("…") and metadata.get("errorId"):
        for whole in protocol.call(client, "FetchErrorDetails", error_id=metadata["errorId"]).errors:
            start = error.message.find(whole.message[:100])
            error.message = error.message[: max(start, 0)] + whole.message
    error.error_class = metadata.get("errorClass")
    error.message_parameters = json.loads(metadata.get("messageParameters", "{}"))
    error.sql_state = metadata.get("sqlState")


def _add_spark_message(error: Any, metadata: Any) -> None:
    from firesteel.classic.error_texts import spark_message

    condition = metadata.get("errorClass", "")
    text = spark_message(condition, json.loads(metadata.get("messageParameters", "{}")))
    if text is not None:
        name = "message" if IS_SPARK_3 else "_message"
        vars(error)[name] = vars(error)[name].replace(f"[{condition}] ", f"{text}\n", 1)


def as_classic(error: Any, java_class: str) -> Any:
    from py4j.protocol import Py4JJavaError

    package, _, name = java_class.rpartition(".")
    of_delta = getattr(sys.modules.get("delta.exceptions"), name, None) if package == "io.delta.exceptions" else None
    classic = of_delta or getattr(captured, type(error).__name__, Py4JJavaError)
    if classic is captured.UnknownException:
        classic = Py4JJavaError
    error.__class__ = _combined(error.__class__, classic)

    message = str(error)
    vars(error).update(desc=message, _desc=message, errmsg=message, stackTrace="", cause=None)
    error.java_exception = Throwable(java_class, message)
    return error


@contextlib.contextmanager
def rdd_job() -> Iterator[None]:
    """Spark reports the failure of an RDD's function as a `Py4JJavaError`."""
    try:
        yield
    except captured.PythonException as error:
        from py4j.protocol import Py4JJavaError

        error.__class__ = _combined(error.__class__, Py4JJavaError)
        raise


def file_error(error: OSError) -> OSError:
    """Scripts find out whether an RDD's files exist by catching py4j's error."""
    from py4j.protocol import Py4JJavaError

    own: Any = type(error)
    both: OSError = _combined(own, Py4JJavaError)(error.errno, error.strerror or str(error), error.filename)
    vars(both).update(message=str(error), java_exception=Throwable("java.io.IOException", str(error)))
    return both


def java_error(java_class: str, message: str, condition: str | None = None) -> Exception:
    """What a call into the JVM would raise."""
    kind = getattr(connect, java_class.rpartition(".")[2], None)
    error = kind(message) if kind else connect.SparkConnectGrpcException(f"{java_class}: {message}")
    setattr(error, "error_class" if IS_SPARK_3 else "_errorClass", condition)
    raised: Exception = as_classic(error, java_class)
    return raised


@functools.cache
def _combined(own: Any, classic: Any) -> Any:
    if issubclass(own, classic):
        return own

    members = {
        "__module__": classic.__module__ if own.__name__ == classic.__name__ else own.__module__,
        "__reduce__": lambda self: (_unpickle, (_parts(type(self)), self.args), vars(self)),
        "_combines": (own, classic),
    }
    if IS_SPARK_3:
        # The message has its condition already.
        members["__str__"] = lambda self: self.message
        members["getSqlState"] = lambda self: vars(self).get("sql_state")
    return type(own.__name__, (own, classic), members)


def _parts(kind: Any) -> list[Any]:
    """The classes that pickle finds by their names."""
    return [*_parts(kind._combines[0]), kind._combines[1]] if hasattr(kind, "_combines") else [kind]


def _unpickle(parts: list[Any], args: tuple[Any, ...]) -> Any:
    kind: Any = functools.reduce(_combined, parts)
    return kind.__new__(kind, *args)
