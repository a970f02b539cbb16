"""PySpark's own code for functions over Arrow and pandas, whose conversions and errors users know. How it is asked for
changes with each release.

It reads and writes Arrow streams through one class, which is made to take batches as they are.
"""

from __future__ import annotations

import importlib
import io
import struct
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow as pa
from pyspark.sql.pandas.serializers import ArrowStreamSerializer

from firesteel.worker.call import Call

worker = importlib.import_module("pyspark.worker")

Answer = Callable[[pa.RecordBatch], None]
# Takes the batches of each of the function's inputs.
Pipeline = Callable[[list[Iterable[pa.RecordBatch]], Answer], None]


class _Streams(io.BytesIO):
    """The number of streams in a group, and 0 for the end of groups, are the only bytes that PySpark reads."""

    def __init__(self, streams: list[Iterable[pa.RecordBatch]], answer: Answer) -> None:
        super().__init__(struct.pack("!ii", len(streams), 0))
        self.streams, self.answer = iter(streams), answer

    def write(self, data: Any) -> int:
        return len(data)


def _load_stream(_: Any, stream: _Streams) -> Iterator[pa.RecordBatch]:
    return iter(next(stream.streams))


def _dump_stream(_: Any, batches: Iterable[pa.RecordBatch], stream: _Streams) -> None:
    for batch in batches:
        stream.answer(batch)


def _unless_a_users(ours: Callable[..., Any], theirs: Callable[..., Any]) -> Callable[..., Any]:
    return lambda *arguments: (ours if isinstance(arguments[-1], _Streams) else theirs)(*arguments)


ArrowStreamSerializer.load_stream = _unless_a_users(_load_stream, ArrowStreamSerializer.load_stream)
ArrowStreamSerializer.dump_stream = _unless_a_users(_dump_stream, ArrowStreamSerializer.dump_stream)


def pipeline(
    call: Call, eval_type: int, plain: list[int], named: dict[str, int], window: str | None = None
) -> Pipeline:
    """`plain` and `named` are the columns of the arguments; `window` is `bounded` or `unbounded`."""
    settings = call.settings | ({"window_bound_types": window} if window else {})
    function, _, reader, writer = _read_udfs(call, eval_type, plain, named, settings)

    def run(inputs: list[Iterable[pa.RecordBatch]], answer: Answer) -> None:
        streams = _Streams(inputs, answer)
        writer.dump_stream(function(0, reader.load_stream(streams)), streams)

    return run


def _read_udfs(call: Call, eval_type: int, plain: list[int], named: dict[str, int], settings: dict[str, str]) -> Any:
    from pyspark.worker_message import UDFInfo

    function = UDFInfo(udfs=[memoryview(call.command)], args=plain, kwargs=named, result_id=0)
    of_call = worker.EvalConf({"input_type": call.sends.json()})
    return worker.read_udfs(worker.pickleSer, [function], eval_type, worker.RunnerConf(settings), of_call)
