"""Data sources in Python. Each method runs as a step of a query (`python_sources.rs`); what one leaves for the next is pickled."""

from __future__ import annotations

import itertools
import json
import pickle
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow as pa
from pyspark.cloudpickle import dumps
from pyspark.errors import PySparkNotImplementedError
from pyspark.sql.types import Row, StructType, _parse_datatype_json_string

from firesteel.release import IS_SPARK_3
from firesteel.worker import values
from firesteel.worker.call import Call, Runner, column, each
from firesteel.worker.stream_sources import StreamState
from firesteel.worker.tables import in_batches, to_batch

if not IS_SPARK_3:
    from pyspark.sql import datasource

Batches = Iterator[pa.RecordBatch]


def _source(call: Call) -> Any:
    return call.unpickled()(datasource.CaseInsensitiveDict(call.notes["options"]))


def _text(text: str) -> list[pa.RecordBatch]:
    return [column(pa.array([text]))]


def _packed(value: Any) -> list[pa.RecordBatch]:
    return _text(dumps(value).hex())


def _unpacked(text: str) -> Any:
    return pickle.loads(bytes.fromhex(text))


def _schema(call: Call, _: Batches) -> Iterable[pa.RecordBatch]:
    schema = _source(call).schema()
    return _text(schema.json() if isinstance(schema, StructType) else schema)


def _source_and_schema(call: Call) -> tuple[Any, Any]:
    source = _source(call)
    if call.notes["has_own_schema"]:
        # A source may remember what it has found there.
        source.schema()
    return source, _parse_datatype_json_string(call.notes["schema"])


def _stream_call(call: Call, _: Batches) -> Iterable[pa.RecordBatch]:
    state = _unpacked(call.notes["state"]) if "state" in call.notes else StreamState(*_source_and_schema(call))
    answer = state.answer(*call.notes["call"])
    return _text(json.dumps([dumps(state).hex(), answer]))


def _stream_partitions(call: Call, _: Batches) -> Iterable[pa.RecordBatch]:
    state = _unpacked(call.notes["state"])
    return _numbered(state.reader, state.partitions)


def _partitions(call: Call, _: Batches) -> Iterable[pa.RecordBatch]:
    source, schema = _source_and_schema(call)
    reader = source.reader(schema)
    try:
        partitions = list(reader.partitions()) or [None]
    except (NotImplementedError, PySparkNotImplementedError):
        partitions = [None]
    return _numbered(reader, partitions)


def _numbered(reader: Any, partitions: list[Any]) -> Iterable[pa.RecordBatch]:
    for number, partition in enumerate(partitions):
        yield pa.record_batch({"number": pa.array([number], pa.int32()), "part": [dumps((reader, partition))]})


def _read(call: Call, batches: Batches) -> Iterable[pa.RecordBatch]:
    wanted = pa.schema([(field.name, values.arrow_type(field.dataType)) for field in call.makes])
    for part in itertools.chain.from_iterable(batch.column(1).to_pylist() for batch in batches):
        reader, partition = pickle.loads(part)
        results = itertools.groupby(reader.read(partition), lambda result: isinstance(result, pa.RecordBatch))
        for is_arrow, some in results:
            if is_arrow:
                yield from (batch.select(wanted.names).cast(wanted) for batch in some)
            else:
                yield from (to_batch(list(map(_row, rows)), call.makes) for rows in in_batches(some))


def _row(row: Any) -> Any:
    return tuple(row) if isinstance(row, list) else row


def _writer(call: Call, _: Batches) -> Iterable[pa.RecordBatch]:
    return _packed(_source(call).writer(_parse_datatype_json_string(call.notes["schema"]), call.notes["overwrite"]))


def _write(call: Call, batches: Batches) -> Iterable[pa.RecordBatch]:
    writer = _unpacked(call.notes["writer"])
    if isinstance(writer, datasource.DataSourceArrowWriter):
        return _packed(writer.write(batches))
    named, rows = Row(*call.sends.names), itertools.chain.from_iterable(map(values.rows_of(call.sends), batches))
    return _packed(writer.write(itertools.starmap(named, rows)))


def _commit(call: Call, _: Batches) -> Iterable[pa.RecordBatch]:
    writer, messages = _unpacked(call.notes["writer"]), call.notes["messages"]
    if messages is None:
        writer.abort([])
        return []
    messages = list(map(_unpacked, messages))
    try:
        writer.commit(messages)
    except Exception:
        writer.abort(messages)
        raise
    return []


def _runner(step: Callable[[Call, Batches], Iterable[pa.RecordBatch]]) -> Callable[[Call], Runner]:
    return lambda call: each(lambda batches: step(call, batches))


STEPS = (_schema, _partitions, _read, _writer, _write, _commit, _stream_call, _stream_partitions)
RUNNERS = dict(enumerate(map(_runner, STEPS), 910))
