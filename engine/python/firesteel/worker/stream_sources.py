"""Streaming sources in Python (`python_streams.rs`). Each call gets the reader as the last one has left it, pickled."""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterator, Sequence
from typing import Any

from pyspark.errors import PySparkNotImplementedError

Offset = dict[str, Any]


class SimpleReader:
    """A `SimpleDataSourceStreamReader` as a reader with partitions. It reads in order to learn the next offset."""

    def __init__(self, reader: Any) -> None:
        self.reader = reader
        self.fetched: tuple[Offset, Offset, list[Any]] | None = None

    def initialOffset(self) -> Any:
        return self.reader.initialOffset()

    def latestOffset(self, start: Offset, _limit: Any) -> Offset:
        rows, end = self.reader.read(start)
        self.fetched = start, json.loads(json.dumps(end)), list(rows)
        if self.fetched[2] and self.fetched[1] == start:
            raise ValueError(f"read() gives rows, and its offset stays {start}: they would be lost or read for ever")
        return self.fetched[1]

    def partitions(self, start: Offset, end: Offset) -> Sequence[Any]:
        fetched, self.fetched = self.fetched, None
        return [(start, end, fetched[2] if fetched and fetched[:2] == (start, end) else None)]

    def read(self, partition: tuple[Offset, Offset, list[Any] | None]) -> Iterator[Any]:
        start, end, rows = partition
        return iter(self.reader.readBetweenOffsets(start, end) if rows is None else rows)

    def commit(self, end: Offset) -> None:
        self.reader.commit(end)


class StreamState:
    def __init__(self, source: Any, schema: Any) -> None:
        try:
            self.reader = source.streamReader(schema)
        except (NotImplementedError, PySparkNotImplementedError):
            self.reader = SimpleReader(source.simpleStreamReader(schema))
        # Those of the batch that was planned last.
        self.partitions: list[Any] = []

    def answer(self, method: str, start: Offset, end: Offset) -> Any:
        self.partitions = []
        if method == "initialOffset":
            return self.reader.initialOffset()
        if method in ("latestOffset", "latestOffsetOfAll"):
            return self._latest_offset(start, is_capped=method == "latestOffset")
        if method == "partitions":
            self.partitions = list(self.reader.partitions(start, end))
        elif method == "commit":
            self.reader.commit(end)
        elif method == "prepareForTriggerAvailableNow":
            return self._prepare_for_available_now()
        return None

    def _latest_offset(self, start: Offset, is_capped: bool) -> Any:
        if not inspect.signature(self.reader.latestOffset).parameters:
            return self.reader.latestOffset()
        limit = getattr(self.reader, "getDefaultReadLimit", lambda: None)()
        if limit is not None and not is_capped:
            # Older releases of PySpark have no limits.
            from pyspark.sql.streaming.datasource import ReadAllAvailable

            limit = ReadAllAvailable()
        return self.reader.latestOffset(start, limit)

    def _prepare_for_available_now(self) -> bool:
        """False if the reader would not stop by itself."""
        own = self.reader.reader if isinstance(self.reader, SimpleReader) else self.reader
        prepare = getattr(own, "prepareForTriggerAvailableNow", None)
        if prepare is not None:
            prepare()
        return prepare is not None
