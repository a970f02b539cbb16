"""`batch.sparkSession`: the script's connection, with a header that names a streaming query's own session."""

from __future__ import annotations

import copy
import functools
import threading
from typing import Any

from pyspark.sql.connect.client.core import ChannelBuilder, SparkConnectClient
from pyspark.sql.connect.session import SparkSession

QUERY_HEADER = "firesteel-query"

#: Its `query` names the session of the script's `spark` on the thread that calls a query's function.
_thread = threading.local()


class QueryClient(SparkConnectClient):  # type: ignore[misc]
    # All other attributes are shared with the script's client.
    __slots__ = ("_builder",)

    def __init__(self, client: Any, run_id: str) -> None:
        self.__dict__ = vars(client)  # type: ignore[misc]
        self._builder = copy.copy(client._builder)
        self._builder.query_session = f"{run_id}/batch"


class QuerySession(SparkSession):  # type: ignore[misc]
    def __init__(self, script: Any, run_id: str) -> None:
        # PySpark creates these on first use, each for one client.
        cached = ("_catalog", "catalog", "conf")
        self.__dict__.update({name: value for name, value in vars(script).items() if name not in cached})
        self._client = QueryClient(script._client, run_id)
        self._script = script

    @property
    def sparkContext(self) -> Any:
        return self._script.sparkContext

    _sc = sparkContext

    def stop(self) -> None:
        self._script.stop()

    def __del__(self) -> None:
        """The connection stays open for the script."""


def enter(script: Any, run_id: str) -> QuerySession:
    """Makes this thread a query's, also for calls through the script's session."""
    _thread.query = f"{run_id}/script"
    session = QuerySession(script, run_id)
    SparkSession._active_session.session = session
    return session


def install() -> None:
    plain = ChannelBuilder.metadata

    @functools.wraps(plain)
    def metadata(self: Any) -> Any:
        name = getattr(self, "query_session", None) or getattr(_thread, "query", None)
        return [*plain(self), (QUERY_HEADER, name)] if name else plain(self)

    ChannelBuilder.metadata = metadata
