"""The steps of one comparison."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import dataclass, field

from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from firesteel.compare.results import Comparison, RowDifferences, Tolerance
from firesteel.compare.rows import ComparedColumn, RowComparison
from firesteel.compare.schemas import ColumnPair, find_column, match_schemas, partition_difference
from firesteel.compare.tables import locate, open_tables
from firesteel.compare.values import groupable, groupable_type
from firesteel.own_command import CommandError


@dataclass(frozen=True)
class CompareOptions:
    key: list[str] = field(default_factory=list)
    ignore: list[str] = field(default_factory=list)
    tolerance: Tolerance = field(default_factory=Tolerance)
    format: str | None = None
    reader_options: dict[str, str] = field(default_factory=dict)


def compare_tables(spark: SparkSession, name_a: str, name_b: str, options: CompareOptions) -> Comparison:
    locations = [locate(spark, name, options.format) for name in (name_a, name_b)]
    a, b = open_tables(spark, locations, options.reader_options)
    with_schema = a.frame if a.frame is not None else b.frame
    if with_schema is None:
        return Comparison(a.summary, b.summary, options.tolerance, [], [], RowDifferences())

    frame_a = with_schema.limit(0) if a.frame is None else a.frame
    frame_b = with_schema.limit(0) if b.frame is None else b.frame
    match = match_schemas(frame_a.schema, frame_b.schema, options.ignore)
    schema = match.differences + partition_difference(a.partition_columns, b.partition_columns)
    if not match.pairs and not schema:
        raise CommandError("no column is left to compare", "name fewer columns with --ignore")

    columns = [ComparedColumn(p.name, f"c{index}", groupable_type(p.data_type)) for index, p in enumerate(match.pairs)]
    key = [columns[find_column(name, [column.name for column in columns], "--key")] for name in options.key]
    a.summary.rows = frame_a.count()
    b.summary.rows = frame_b.count()

    rows = RowDifferences()
    if columns:
        compared_a = _compared_columns(frame_a, [(pair, pair.index_in_a) for pair in match.pairs])
        compared_b = _compared_columns(frame_b, [(pair, pair.index_in_b) for pair in match.pairs])
        with ExitStack() as caches:
            rows = RowComparison(columns, options.tolerance, caches).run(compared_a, compared_b, a.summary.rows, key)
    return Comparison(a.summary, b.summary, options.tolerance, schema, match.skipped, rows)


def _compared_columns(frame: DataFrame, pairs: list[tuple[ColumnPair, int]]) -> DataFrame:
    values = []
    for number, (pair, index) in enumerate(pairs):
        value = F.col(f"input_{index}")
        if frame.schema[index].dataType.simpleString() != pair.data_type.simpleString():
            value = value.cast(pair.data_type)
        values.append(groupable(value, pair.data_type).alias(f"c{number}"))
    return frame.toDF(*[f"input_{index}" for index in range(len(frame.columns))]).select(*values)
