"""`df.rdd`: the rows of a DataFrame, in its partitions and its order."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from functools import partial
from typing import Any

import numpy as np
import pyarrow as pa
from pyspark.sql.conversion import ArrowTableToRowsConversion

from firesteel.rdd import jobs, pieces
from firesteel.rdd.api import RDD
from firesteel.rdd.lineage import Coalesced, Node, Stored

# `monotonically_increasing_id()` has the partition above so many bits.
ROW_BITS = 33
# So many rows are Python's objects at a time.
ROWS_AT_ONCE = 1024
# Relations, by their names in the protocol, that leave each row in its partition.
NARROW = {"project", "filter", "with_columns", "with_columns_renamed", "drop", "to_df", "to_schema", "sample"}
NARROW |= {"subquery_alias", "fill_na", "drop_na", "replace", "map_partitions", "collect_metrics", "parse"}


class Batches(Stored):
    """The rows of a DataFrame. An element is an Arrow stream of some of them."""

    def __init__(self, frame: Any, declared: int | None) -> None:
        super().__init__()
        self._frame = frame.toDF(*(f"c{place}" for place in range(len(frame.columns))))
        self._count, self._is_declared = declared, declared is not None

    def _counted(self) -> int:
        rows = self.kept
        if rows is None:
            rows = self._frame.selectExpr(f"shiftright(monotonically_increasing_id(), {ROW_BITS}) AS p")
        return int(rows.selectExpr("max(p)").first()[0] or 0) + 1

    def store(self, session: Any) -> Any:
        rows = self._frame.selectExpr("*", "monotonically_increasing_id() AS s")
        if self._is_declared:
            # A window or a subquery among the columns may have dealt the rows to more partitions.
            rows = jobs.placed(rows.selectExpr("*", f"spark_partition_id() % {self.count} AS p"), self.count, "p")
            rows = rows.sortWithinPartitions("s")
        else:
            # The script may have been told a number of partitions, and the engine plans each query anew.
            modulo = "" if self._count is None else f" % {self._count}"
            rows = rows.selectExpr("*", f"CAST(shiftright(s, {ROW_BITS}){modulo} AS int) AS p")
        is_in_order = self._is_declared

        def to_rdd(batches: Iterable[Any]) -> Iterator[Any]:
            return pieces.to_batches(message for batch in batches for message in _packed(batch, is_in_order))

        return jobs.recomputable(rows.mapInArrow(to_rdd, jobs.ROWS)).localCheckpoint()


def _packed(batch: Any, is_in_order: bool) -> Iterator[pieces.Message]:
    """Each run of rows that follow each other in the DataFrame is a message, which the number of its first one places."""
    numbers = batch["s"].to_numpy()
    gaps = [] if is_in_order else (np.flatnonzero(np.diff(numbers) != 1) + 1).tolist()
    for start, end in zip([0, *gaps], [*gaps, len(numbers)]):
        if start < end:
            rows, sink = batch.slice(start, end - start).select(range(batch.num_columns - 2)), pa.BufferOutputStream()
            with pa.ipc.new_stream(sink, rows.schema) as writer:
                writer.write_batch(rows)
            yield batch["p"][start].as_py(), int(numbers[start]), pieces.dumps([sink.getvalue().to_pybytes()])


def node_of(frame: Any) -> Node:
    """Where the script has named a number of partitions, there are so many, empty ones too."""
    # Executors import this module too, and may have no gRPC.
    from firesteel import binding

    with binding.expanded():
        relation, most = frame._plan.to_proto(frame.sparkSession.client).root, None
    while True:
        kind = relation.WhichOneof("rel_type")
        # The client of 3.5 does not know the relations of `pyspark.ml`.
        step: Any = kind and getattr(relation, kind)
        if kind == "repartition" and not step.shuffle:
            most = min(most or step.num_partitions, step.num_partitions)
        elif kind in ("repartition", "repartition_by_expression", "range") and step.num_partitions > 0:
            return Batches(frame, min(most or step.num_partitions, step.num_partitions))
        elif kind not in NARROW and not (kind == "sort" and not step.is_global):
            return Batches(frame, None) if most is None else Coalesced(Batches(frame, None), most)
        relation = step.input


def _tables(streams: Iterator[bytes]) -> Iterator[Any]:
    for stream in streams:
        table = pa.ipc.open_stream(stream).read_all()
        yield from (table.slice(at, min(ROWS_AT_ONCE, len(table) - at)) for at in range(0, len(table), ROWS_AT_ONCE))


def _rows(schema: Any, _: int, streams: Iterator[bytes]) -> Iterator[Any]:
    for table in _tables(streams):
        yield from ArrowTableToRowsConversion.convert(table, schema)


def rows_of_batch(schema: Any, batch: Any) -> Any:
    return ArrowTableToRowsConversion.convert(pa.table(batch.columns, schema.names), schema)


class FrameRDD(RDD):
    """`df.rdd`"""

    def __init__(self, frame: Any) -> None:
        super().__init__(frame.sparkSession.sparkContext, node_of(frame), None, partial(_rows, frame.schema))
        self._frame = frame

    def take(self, num: int) -> list[Any]:
        """`df.rdd.isEmpty()` and `first()` need not compute all rows."""
        is_plain = isinstance(self._source, Batches) and not self._source._is_declared and self._source.kept is None
        return list(self._frame.take(max(num, 0))) if is_plain else super().take(num)


def first_column(frame: Any) -> RDD:
    streams = RDD(frame.sparkSession.sparkContext, node_of(frame))
    return streams.mapPartitions(_tables).flatMap(lambda table: table.column(0).to_pylist())
