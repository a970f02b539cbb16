"""Runs the functions of `foreachBatch` in the script's own process, as classic Spark does, and prints the console sink's batches there.

So they can print, count in the script's variables and hold connections.
"""

from __future__ import annotations

import functools
import json
import threading
import traceback
import types
import weakref
from collections.abc import Callable, Iterator
from typing import Any

import grpc
from google.protobuf.wrappers_pb2 import StringValue
from pyspark.sql.connect.streaming import query as queries
from pyspark.sql.connect.streaming.readwriter import DataStreamWriter
from pyspark.sql.streaming.readwriter import DataStreamWriter as ClassicWriter

from firesteel import query_session
from firesteel.binding import binder_of
from firesteel.release import IS_SPARK_3

STREAM_CALLBACK = "/spark.connect.SparkConnectService/StreamCallback"
TAKES_CALLBACKS = "firesteel.callbacks"

BatchFunction = Callable[[Any, int], None]

# By the run ids of their queries.
_threads: weakref.WeakValueDictionary[str, threading.Thread] = weakref.WeakValueDictionary()


def install() -> None:
    query_session.install()
    DataStreamWriter.foreachBatch = _kept(DataStreamWriter.foreachBatch, lambda function: function)
    DataStreamWriter.foreach = _kept(DataStreamWriter.foreach, _for_rows)
    DataStreamWriter._start_internal = _with_callbacks(DataStreamWriter._start_internal)
    queries.StreamingQuery.stop = _joining(queries.StreamingQuery.stop)
    if IS_SPARK_3:
        return

    bus = queries.StreamingQueryListenerBus
    bus.post_to_all = _without_lock(bus.post_to_all)
    # A script that has not removed its listener would never end.
    queries.Thread = functools.partial(threading.Thread, daemon=True)


def _kept(plain: Any, for_batches: Callable[[Any], BatchFunction]) -> Any:
    @functools.wraps(plain)
    def method(self: Any, *args: Any, **kwargs: Any) -> Any:
        if binder_of(self._session._client) is None:
            return plain(self, *args, **kwargs)
        (function,) = (*args, *kwargs.values())
        self._batch_function = for_batches(function)
        self._write_proto.foreach_batch.SetInParent()
        return self

    return method


def _for_rows(writer: Any) -> BatchFunction:
    """`foreach`: a function of a row, or an object with `process`, and perhaps `open` and `close`. It runs in executors."""
    # PySpark checks the object.
    ClassicWriter._construct_foreach_function(writer)

    def for_batch(frame: Any, batch: int) -> None:
        def for_partition(rows: Iterator[Any]) -> None:
            from pyspark.taskcontext import TaskContext

            if callable(writer):
                for row in rows:
                    writer(row)
                return
            is_open = not hasattr(writer, "open") or writer.open(TaskContext.get().partitionId(), batch)
            failure = None
            try:
                for row in rows if is_open else ():
                    writer.process(row)
            except Exception as error:
                failure = error
                raise
            finally:
                if hasattr(writer, "close"):
                    writer.close(failure)

        frame.foreachPartition(for_partition)

    return for_batch


def _with_callbacks(plain: Any) -> Any:
    @functools.wraps(plain)
    def start(self: Any, *args: Any, **kwargs: Any) -> Any:
        function = getattr(self, "_batch_function", None)
        is_console = (kwargs.get("format") or self._write_proto.format).lower() == "console"
        if binder_of(self._session._client) is None or not (function or is_console):
            return plain(self, *args, **kwargs)
        query = plain(self.option(TAKES_CALLBACKS, True), *args, **kwargs)
        arguments = (self._session, query.runId, function)
        thread = threading.Thread(target=_serve, args=arguments, name=f"stream {query.name or query.id}", daemon=True)
        thread.start()
        _threads[query.runId] = thread
        return query

    return start


def _joining(plain: Any) -> Any:
    """`stop()` waits for a function that is running, which would otherwise overlap with the query's next run."""

    @functools.wraps(plain)
    def stop(self: Any) -> None:
        plain(self)
        thread = _threads.get(self.runId)
        if thread is not None and thread is not threading.current_thread():
            thread.join()

    return stop


def _without_lock(plain: Any) -> Any:
    """`removeListener` holds the bus's lock while it waits for the thread that posts, so an event on its way would deadlock both."""

    @functools.wraps(plain)
    def post_to_all(self: Any, event: Any) -> None:
        plain(types.SimpleNamespace(_lock=threading.Lock(), _listener_bus=list(self._listener_bus)), event)

    return post_to_all


def _serve(session: Any, run_id: str, function: BatchFunction) -> None:
    """Until the query ends. Each call answers the last request, and waits for the next."""
    client, error = session._client, None
    session = query_session.enter(session, run_id)
    call = client._channel.unary_unary(
        STREAM_CALLBACK, request_serializer=StringValue.SerializeToString, response_deserializer=StringValue.FromString
    )
    while True:
        message = StringValue(value=json.dumps({"session": client._session_id, "runId": run_id, "error": error}))
        try:
            request = json.loads(call(message, metadata=client._builder.metadata()).value)
        except (grpc.RpcError, ValueError):
            return  # The session has ended, and its queries with it.
        if request is None:
            return
        try:
            if "text" in request:
                print(request["text"], flush=True)
            else:
                function(session._create_remote_dataframe(request["relationId"]), request["batchId"])
        except BaseException:  # noqa: BLE001
            error = traceback.format_exc()
