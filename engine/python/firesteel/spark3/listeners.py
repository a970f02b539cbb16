"""Calls a `StreamingQueryListener` in the script's process. The client of 3.5 would send it to the server."""

from __future__ import annotations

import contextlib
import datetime
import json
import threading
import traceback
from collections.abc import Iterator
from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql.connect.streaming.query import StreamingQueryManager
from pyspark.sql.connect.streaming.readwriter import DataStreamWriter
from pyspark.sql.streaming import listener as events

from firesteel import protocol
from firesteel.patching import wrap

# By the numbers of `StreamingQueryEventType`.
KINDS = {1: "Progress", 2: "Terminated", 3: "Idle"}


class ListenerBus:
    def __init__(self, client: Any) -> None:
        self.listeners: list[Any] = []
        # Held while a query starts, so that its first event is the start.
        self.lock = threading.RLock()

        responses = protocol.responses(client, streaming_query_listener_bus_command={"add_listener_bus_listener": True})
        results = (response.streaming_query_listener_events_result for response in responses)
        next(result for result in results if result.listener_bus_listener_added)
        threading.Thread(target=self._receive, args=[results], name="stream listeners", daemon=True).start()

    def _receive(self, results: Iterator[Any]) -> None:
        # The stream ends with the session.
        with contextlib.suppress(PySparkException):
            for result in results:
                for event in result.events:
                    self.post(KINDS[event.event_type], json.loads(event.event_json))

    def post(self, kind: str, fields: dict[str, Any]) -> None:
        with self.lock:
            for listener in list(self.listeners):
                try:
                    getattr(listener, f"onQuery{kind}")(getattr(events, f"Query{kind}Event").fromJson(fields))
                except Exception:  # noqa: BLE001
                    traceback.print_exc()


def install() -> None:
    wrap(StreamingQueryManager, "addListener", _add)
    wrap(StreamingQueryManager, "removeListener", _remove)
    wrap(DataStreamWriter, "_start_internal", _start)


def _add(plain: Any, self: Any, listener: Any) -> None:
    client = self._session.client
    if not hasattr(client, "listener_bus"):
        client.listener_bus = ListenerBus(client)
    client.listener_bus.listeners.append(listener)


def _remove(plain: Any, self: Any, listener: Any) -> None:
    if bus := getattr(self._session.client, "listener_bus", None):
        bus.listeners = [other for other in bus.listeners if other is not listener]


def _start(plain: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    bus = getattr(self._session.client, "listener_bus", None)
    if bus is None:
        return plain(self, *args, **kwargs)

    with bus.lock:
        query = plain(self, *args, **kwargs)
        now = datetime.datetime.now(datetime.timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        bus.post("Started", {"id": query.id, "runId": query.runId, "name": query.name or None, "timestamp": now})
    return query
