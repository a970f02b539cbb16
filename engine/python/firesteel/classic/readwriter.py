"""What readers and writers remember from call to call."""

from __future__ import annotations

from operator import attrgetter
from typing import Any

from pyspark.sql.connect.readwriter import DataFrameReader, DataFrameWriter, DataFrameWriterV2
from pyspark.sql.connect.streaming.readwriter import DataStreamReader, DataStreamWriter
from pyspark.sql.utils import to_str

from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3

# Where each has its options.
OPTIONS = {
    DataFrameReader: "_options",
    DataStreamReader: "_options",
    DataFrameWriter: "_write.options",
    DataFrameWriterV2: "_write.options",
    DataStreamWriter: "_write_proto.options",
}


def install() -> None:
    for owner in OPTIONS:
        wrap(owner, "option", _option)
        wrap(owner, "options", _options)
    for name in ("save", "saveAsTable", "insertInto"):
        wrap(DataFrameWriter, name, _write)
    wrap(DataFrameReader, "jdbc", _jdbc)
    wrap(DataStreamWriter, "_start_internal", _start)
    if IS_SPARK_3:
        wrap(DataFrameWriter, "parquet", _parquet)


def _option(plain: Any, self: Any, key: str, value: Any) -> Any:
    return _options(plain, self, **{key: value})


def _options(_plain: Any, self: Any, /, **given: Any) -> Any:
    """The last value of a key counts, in whichever letter case."""
    options = next(attrgetter(place)(self) for owner, place in OPTIONS.items() if isinstance(self, owner))

    for key, value in given.items():
        for earlier in [known for known in options if known.lower() == key.lower()]:
            del options[earlier]
        options.update(as_texts({key: value}))
    return self


def as_texts(options: dict[str, Any]) -> dict[str, str]:
    """`None` stands for the default. Only as `emptyValue` it means something else: no quotes."""
    kept = {key: value for key, value in options.items() if value is not None or key.lower() == "emptyvalue"}
    return {key: to_str(value) or "" for key, value in kept.items()}


def _jdbc(
    plain: Any,
    self: Any,
    url: str,
    table: str,
    column: str | None = None,
    lowerBound: Any = None,
    upperBound: Any = None,
    numPartitions: int | None = None,
    predicates: Any = None,
    properties: dict[str, str] | None = None,
) -> Any:
    """An empty list of predicates reads no row. The protocol cannot tell it from no list, which reads all."""
    if predicates is not None:
        predicates = list(predicates) or ["1=0"]
    return plain(self, url, table, column, lowerBound, upperBound, numPartitions, predicates, properties)


def _parquet(
    plain: Any, self: Any, path: str, mode: str | None = None, partitionBy: Any = None, compression: str | None = None
) -> None:
    """The client would unset the option `compression`."""
    earlier = {key.lower(): value for key, value in self._write.options.items()}.get("compression")
    plain(self, path, mode, partitionBy, compression or earlier)


def _write(plain: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    """The client would keep the target of its last write."""
    vars(self._write).update(path=None, table_name=None, table_save_method=None)
    if self._write.mode == "default":
        self._write.mode = None
    return plain(self, *args, **kwargs)


def _start(plain: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    self._write_proto.ClearField("sink_destination")
    return plain(self, *args, **kwargs)
