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

from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3, RELEASE
from firesteel.worker.call import Call

worker = importlib.import_module("pyspark.worker")

NO, YES = b"\0", b"\1"
# Kinds of functions, by the numbers of PySpark's `PythonEvalType`.
PLAIN_OVER_ARROW = 101
NAMES_ARGUMENTS = (101, 200, 202, 203, 204, 250, 251, 252, 253)
GROUP_IS_A_BATCH_IN_4_0 = (201, 202, 203, 209)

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


def _as_objects(values: Any) -> Any:
    """The Series, or each of a DataFrame or a list, as pandas 2 holds texts."""
    if isinstance(values, (list, tuple)):
        return [_as_objects(part) for part in values]
    if values.ndim == 1:
        return values.astype(object) if hasattr(values.array, "__arrow_array__") or values.isna().all() else values

    frame = values.copy(deep=False)
    for at in range(frame.shape[1]):
        frame.isetitem(at, _as_objects(frame.iloc[:, at]))
    return frame


def _convert_pandas(plain: Any, values: Any, *args: Any, **kwargs: Any) -> Any:
    """With pandas 3, Arrow gives texts in chunks after a `concat`, or if all are missing. PySpark then fails."""
    try:
        return plain(values, *args, **kwargs)
    except TypeError as error:
        if "ChunkedArray" not in str(error):
            raise
    return plain(_as_objects(values), *args, **kwargs)


if RELEASE >= (4, 2):
    wrap(importlib.import_module("pyspark.sql.conversion").PandasToArrowConversion, "convert", _convert_pandas)


def pipeline(
    call: Call, eval_type: int, plain: list[int], named: dict[str, int], window: str | None = None
) -> Pipeline:
    """`plain` and `named` are the columns of the arguments; `window` is `bounded` or `unbounded`."""
    # 4.0 has the second name.
    bounds = {"window_bound_types": window, "pandas_window_bound_types": window} if window else {}
    read = _read_udfs if RELEASE >= (4, 3) else _read_udfs_from_bytes
    function, _, reader, writer = read(call, eval_type, plain, named, call.settings | bounds)
    is_one_batch = RELEASE <= (4, 0) and eval_type in GROUP_IS_A_BATCH_IN_4_0

    def run(inputs: list[Iterable[pa.RecordBatch]], answer: Answer) -> None:
        streams = _Streams([[_joined(inputs[0])]] if is_one_batch else inputs, answer)
        writer.dump_stream(function(0, reader.load_stream(streams)), streams)

    return run


def _joined(batches: Iterable[pa.RecordBatch]) -> pa.RecordBatch:
    """Fails where a column is too large for one array: parts would be taken for groups."""
    table = pa.Table.from_batches(list(batches))
    columns = [pa.concat_arrays(column.chunks) for column in table.columns]
    return pa.RecordBatch.from_arrays(columns, schema=table.schema)


def _read_udfs(call: Call, eval_type: int, plain: list[int], named: dict[str, int], settings: dict[str, str]) -> Any:
    from pyspark.worker_message import UDFInfo

    function = UDFInfo(udfs=[memoryview(call.command)], args=plain, kwargs=named, result_id=0)
    of_call = worker.EvalConf({"input_type": call.sends.json()})
    return worker.read_udfs(worker.pickleSer, [function], eval_type, worker.RunnerConf(settings), of_call)


def _read_udfs_from_bytes(
    call: Call, eval_type: int, plain: list[int], named: dict[str, int], settings: dict[str, str]
) -> Any:
    """Before 4.3 PySpark reads the description of a call as the JVM writes it."""
    may_name = RELEASE == (4, 2) or (eval_type in NAMES_ARGUMENTS and not IS_SPARK_3)
    arguments = [_number(at) + (NO if may_name else b"") for at in plain]
    arguments += [_number(at) + YES + _text(name) for name, at in named.items()]
    # One function, which is a chain of one.
    functions = _number(1) + _counted(arguments) + _counted([_number(len(call.command)) + call.command])
    if RELEASE == (4, 2):
        of_call = worker.EvalConf(io.BytesIO(_settings({"input_type": call.sends.json()})))
        of_session = worker.RunnerConf(io.BytesIO(_settings(settings)))
        result_id = bytes(8)
        return worker.read_udfs(worker.pickleSer, io.BytesIO(functions + result_id), eval_type, of_session, of_call)
    input_types = _text(call.sends.json()) if RELEASE == (4, 1) and eval_type == PLAIN_OVER_ARROW else b""
    is_profiled = b"" if IS_SPARK_3 else NO
    header = _settings(settings) + input_types + is_profiled + functions
    return worker.read_udfs(worker.pickleSer, io.BytesIO(header), eval_type)


def _number(number: int) -> bytes:
    return struct.pack("!i", number)


def _text(text: str) -> bytes:
    return _number(len(content := text.encode())) + content


def _counted(items: list[bytes]) -> bytes:
    return _number(len(items)) + b"".join(items)


def _settings(settings: dict[str, str]) -> bytes:
    return _counted([_text(key) + _text(value) for key, value in settings.items()])
