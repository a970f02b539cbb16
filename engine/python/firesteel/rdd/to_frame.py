"""`createDataFrame(rdd)`, with the rules of Spark's classic API for finding types and for values that do not fit."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sized
from contextvars import ContextVar
from functools import partial
from typing import Any

import pyarrow as pa
from pyspark.errors import PySparkTypeError, PySparkValueError
from pyspark.sql import types

from firesteel.rdd import jobs, pieces, task
from firesteel.rdd.api import RDD
from firesteel.worker.values import lenient

BATCH_BYTES = 1 << 20
# What holds new DataFrames of RDDs, where that is not the session: a batch of a DStream.
HOLDER: ContextVar[list[Any]] = ContextVar("holder of DataFrames")


def to_frame(rdd: RDD, schema: Any = None, samplingRatio: float | None = None, verifySchema: bool | None = None) -> Any:
    session = rdd.ctx._session
    if isinstance(schema, str):
        schema = session._parse_ddl(schema)
    if schema is None or isinstance(schema, (list, tuple)):
        names = list(schema or ())
        schema = _inferred(rdd, names, samplingRatio)
        rdd, schema = rdd.map(types._create_converter(schema)), _renamed(schema, names)
    elif not isinstance(schema, types.DataType):
        raise PySparkTypeError(f"a schema is a StructType, its text or a list of names, not {type(schema).__name__}")
    else:
        if not isinstance(schema, types.StructType):
            rdd, schema = rdd.map(lambda value: (value,)), types.StructType().add("value", schema)
        if verifySchema is not False:
            rdd = rdd.mapPartitions(partial(_verified, schema))
    return of_batches(rdd.mapPartitions(partial(_converted, schema)), schema)


def of_batches(rdd: RDD, schema: Any) -> Any:
    """The elements are Arrow's record batches."""
    session = rdd.ctx._session
    node = rdd._node
    jobs.prepare(session, node)
    stage = jobs.Stage(session, node)
    if stage.accumulators:
        # A DataFrame's rows have no room for updates.
        node.kept = stage.keep(task.in_place)
        stage = jobs.Stage(session, node)
    frame = stage.frame(task.as_they_are, schema)
    # A view of the DataFrame needs the kept rows, and the script may hold nothing else that does, or call `unpersist`.
    frame._plan.rdd_node = node
    HOLDER.get(rdd.ctx._under_frames).append(frame)
    return frame


def _inferred(rdd: RDD, names: list[str], ratio: float | None) -> Any:
    conf = rdd.ctx._session.conf
    infer = partial(
        types._infer_schema,
        names=list(names) or None,
        infer_dict_as_struct=conf.get("spark.sql.pyspark.inferNestedDictAsStruct.enabled", "false") == "true",
        prefer_timestamp_ntz=conf.get("spark.sql.timestampType", None) == "TIMESTAMP_NTZ",
    )
    first = rdd.first()
    if isinstance(first, Sized) and len(first) == 0:
        raise PySparkValueError(errorClass="CANNOT_INFER_EMPTY_SCHEMA", messageParameters={})
    if ratio is not None:
        schema = (rdd.sample(False, ratio) if ratio < 0.99 else rdd).map(infer).reduce(types._merge_type)
    elif types._has_nulltype(schema := infer(first)):
        merged = itertools.accumulate(map(infer, rdd.take(100)), types._merge_type)
        schema = next((schema for schema in merged if not types._has_nulltype(schema)), None)
        if schema is None:
            raise PySparkValueError(errorClass="CANNOT_DETERMINE_TYPE", messageParameters={})
    return schema


def _renamed(schema: Any, names: list[str]) -> Any:
    if len(names) > len(schema):
        facts = {"expected_length": str(len(names)), "actual_length": str(len(schema))}
        raise PySparkValueError(errorClass="AXIS_LENGTH_MISMATCH", messageParameters=facts)
    named = zip([*names, *schema.names[len(names) :]], schema)
    return types.StructType([types.StructField(name, field.dataType, field.nullable) for name, field in named])


def _verified(schema: Any, rows: Iterator[Any]) -> Iterator[Any]:
    verify = types._make_type_verifier(schema)
    for row in rows:
        verify(row)
        yield row


def _converted(schema: Any, rows: Iterator[Any]) -> Iterator[Any]:
    convert, blocks = lenient(schema), pieces.Blocks(rows, BATCH_BYTES)
    for block in blocks:
        batch = pa.record_batch(convert(block).flatten(), names=schema.names)
        blocks.weighed(batch.nbytes)
        yield batch
