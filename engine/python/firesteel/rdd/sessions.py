"""Leads from sessions and DataFrames to RDDs and back. A script without RDDs loads no more of them than this."""

from __future__ import annotations

import contextlib
import functools
import sys
from collections.abc import Iterator
from typing import Any

import pyspark.sql
from pyspark.sql.connect.client.core import PlanObservedMetrics, SparkConnectClient
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.readwriter import DataFrameReader
from pyspark.sql.connect.session import SparkSession
from pyspark.util import InheritableThread

from firesteel.release import IS_SPARK_3

# The metric in which the driver sends what functions have added to accumulators (`observed.rs`).
ACCUMULATORS = "firesteel.accumulators"


def install() -> None:
    SparkSession.sparkContext = SparkSession._sc = property(_context)
    SparkSession._jvm = property(lambda self: self.sparkContext._jvm)
    SparkSession._jsc = property(lambda self: self.sparkContext._jsc)
    # In a notebook whose PySpark is not ours, `SparkSession(sc)` and `SQLContext(sc)` give the context's session.
    for old in (pyspark.sql.SparkSession, pyspark.sql.SQLContext):
        old.__new__ = _session_of
    DataFrame.rdd = functools.cached_property(_rdd)
    DataFrame.rdd.__set_name__(DataFrame, "rdd")
    DataFrame.foreach = lambda self, f: _rdd(self).foreach(f)
    DataFrame.foreachPartition = lambda self, f: _rdd(self).foreachPartition(f)
    DataFrame.toJSON = _to_json
    SparkSession.createDataFrame = _creating(SparkSession.createDataFrame)
    DataFrameReader.load = _loading(DataFrameReader.load)
    DataFrameReader.json = _reading_json(DataFrameReader.json)
    if not IS_SPARK_3:
        InheritableThread.__init__ = _with_session(InheritableThread.__init__)
    SparkConnectClient._execute_and_fetch_as_iterator = _accumulating(SparkConnectClient._execute_and_fetch_as_iterator)


def _session_of(cls: type, sparkContext: Any, *_: Any, **__: Any) -> Any:
    return sparkContext._session


def is_rdd(value: object) -> bool:
    api = sys.modules.get("firesteel.rdd.api")
    return api is not None and isinstance(value, api.RDD)


def _context(session: Any) -> Any:
    from firesteel.context import SparkContext

    return SparkContext._of(session)


def _rdd(frame: Any) -> Any:
    from firesteel.rdd.frames import FrameRDD

    return FrameRDD(frame)


def _to_json(frame: Any, use_unicode: bool = True) -> Any:
    from firesteel.rdd.frames import first_column

    lines = frame.selectExpr("to_json(struct(*)) AS value")
    if frame.sparkSession.conf.get("spark.sql.pyspark.toJSON.returnDataFrame", "false") == "true":
        return lines
    return first_column(lines) if use_unicode else first_column(lines).map(str.encode)


def _with_session(plain: Any) -> Any:
    @functools.wraps(plain)
    def __init__(self: Any, *args: Any, session: Any = None, **kwargs: Any) -> None:
        # Scripts with a `SparkContext` name none.
        plain(self, *args, session=session or SparkSession.active(), **kwargs)

    return __init__


def accumulate(name: str, values: Any) -> bool:
    """Takes a metric, if it has updates of accumulators."""
    if name == ACCUMULATORS and (accumulators := sys.modules.get("firesteel.rdd.accumulators")):
        accumulators.add_updates(values[0].binary)
    return name == ACCUMULATORS


def _accumulating(plain: Any) -> Any:
    @functools.wraps(plain)
    def answers(*args: Any, **kwargs: Any) -> Iterator[Any]:
        with contextlib.closing(plain(*args, **kwargs)) as parts:
            for part in parts:
                if not (isinstance(part, PlanObservedMetrics) and accumulate(part.name, part.metrics)):
                    yield part

    return answers


def _creating(plain: Any) -> Any:
    @functools.wraps(plain)
    def createDataFrame(self: Any, data: Any, *args: Any, **kwargs: Any) -> Any:
        if not is_rdd(data):
            return plain(self, data, *args, **kwargs)
        from firesteel.rdd.to_frame import to_frame

        return to_frame(data, *args, **kwargs)

    return createDataFrame


def _reading_json(plain: Any) -> Any:
    @functools.wraps(plain)
    def json(self: Any, path: Any, *args: Any, **kwargs: Any) -> Any:
        # PySpark sets the options, and hands a list on to `load`.
        return plain(self, [path] if is_rdd(path) else path, *args, **kwargs)

    return json


def _loading(plain: Any) -> Any:
    @functools.wraps(plain)
    def load(self: Any, path: Any = None, format: Any = None, schema: Any = None, **options: Any) -> Any:
        lines = path[0] if isinstance(path, list) and len(path) == 1 else path
        if not is_rdd(lines) or format not in ("csv", "json"):
            return plain(self, path, format, schema, **options)
        from firesteel.rdd.parsing import parse

        reader = self if schema is None else self.schema(schema)
        return parse(lines, format, reader._schema, reader._options)

    return load
