"""The steps of one comparison."""

from __future__ import annotations

import fnmatch
from contextlib import ExitStack
from dataclasses import dataclass, field, replace

from pyspark.errors import PySparkException
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.types import ArrayType

from firesteel.compare.results import Comparison, RowDifferences, SkippedColumn, Tolerance, UnmatchedRows
from firesteel.compare.rows import ComparedColumn, RowComparison
from firesteel.compare.schemas import ColumnPair, find_column, match_schemas, partition_difference
from firesteel.compare.tables import Table, locate, open_tables
from firesteel.compare.values import groupable, groupable_type
from firesteel.own_command import CommandError

FAILURES = (CommandError, PySparkException, OSError)
# An array with the variation `element_order` is sorted, and then compared.
NOT_COMPARABLE = {
    "clock": "it is made from the time of the run",
    "random": "it is made from random numbers without a seed",
    "row_order": "it depends on the order in which collect_list or collect_set has met the rows",
}


@dataclass(frozen=True)
class CompareOptions:
    key: list[str] = field(default_factory=list)
    ignore: list[str] = field(default_factory=list)
    tolerance: Tolerance = field(default_factory=Tolerance)
    format: str | None = None
    reader_options: dict[str, str] = field(default_factory=dict)
    # Patterns of the outputs of a shadow that are left out.
    skip: list[str] = field(default_factory=list)
    # Why a column differs from run to run, by its name: a `Variation` of the manifest.
    variations: dict[str, str] = field(default_factory=dict)
    # Whether B has only the rows that were appended, so that A may have more.
    is_part: bool = False

    def skips(self, output: str) -> bool:
        return any(fnmatch.fnmatchcase(output, form) for pattern in self.skip for form in (pattern, f"*/{pattern}"))

    def for_columns_of(self, a: Table, b: Table) -> CompareOptions:
        """Among many tables, `--key` and `--ignore` count for those that have the columns."""
        names = {name.lower() for table in (a, b) if table.frame is not None for name in table.frame.columns}
        key = self.key if all(name.lower() in names for name in self.key) else []
        return replace(self, key=key, ignore=[name for name in self.ignore if name.lower() in names])


def cause_of(error: Exception) -> str:
    return str(error).strip().partition("\n")[0]


def compare_tables(
    spark: SparkSession, name_a: str, name_b: str, options: CompareOptions, lenient: bool = False
) -> Comparison:
    """`lenient`: see `for_columns_of`."""
    locations = [locate(spark, name, options.format) for name in (name_a, name_b)]
    a, b = open_tables(spark, locations, options.reader_options)
    return compare_opened(a, b, options.for_columns_of(a, b) if lenient else options)


def compare_opened(a: Table, b: Table, options: CompareOptions) -> Comparison:
    with_schema = a.frame if a.frame is not None else b.frame
    if with_schema is None:
        return Comparison(a.summary, b.summary, options.tolerance, [], [], RowDifferences())

    frame_a = with_schema.limit(0) if a.frame is None else a.frame
    frame_b = with_schema.limit(0) if b.frame is None else b.frame
    match = match_schemas(frame_a.schema, frame_b.schema, options.ignore)
    schema = match.differences + partition_difference(a.partition_columns, b.partition_columns)
    variations = {name.lower(): variation for name, variation in options.variations.items()}
    for pair in list(match.pairs):
        if reason := NOT_COMPARABLE.get(variations.get(pair.name.lower(), "")):
            match.pairs.remove(pair)
            match.skipped.append(SkippedColumn(pair.name, reason))
    if not match.pairs and not schema:
        raise CommandError("no column is left to compare", "name fewer columns with --ignore")
    unordered = [
        pair for pair in match.pairs if pair.name.lower() in variations and isinstance(pair.data_type, ArrayType)
    ]
    notes = [f"The elements of {pair.name} were compared in any order." for pair in unordered]

    columns = [ComparedColumn(p.name, f"c{index}", groupable_type(p.data_type)) for index, p in enumerate(match.pairs)]
    key = [columns[find_column(name, [column.name for column in columns], "--key")] for name in options.key]
    a.summary.rows = frame_a.count()
    b.summary.rows = frame_b.count()

    rows = RowDifferences()
    if columns:
        compared_a = _compared_columns(frame_a, [(pair, pair.index_in_a) for pair in match.pairs], unordered)
        compared_b = _compared_columns(frame_b, [(pair, pair.index_in_b) for pair in match.pairs], unordered)
        with ExitStack() as caches:
            rows = RowComparison(columns, options.tolerance, caches).run(compared_a, compared_b, a.summary.rows, key)
    if options.is_part:
        rows.only_in_a = UnmatchedRows()
        notes.append("The job has appended these rows, so A may have others.")
    return Comparison(a.summary, b.summary, options.tolerance, schema, match.skipped, rows, notes)


def _compared_columns(frame: DataFrame, pairs: list[tuple[ColumnPair, int]], unordered: list[ColumnPair]) -> DataFrame:
    values = []
    for number, (pair, index) in enumerate(pairs):
        value = F.col(f"input_{index}")
        if frame.schema[index].dataType.simpleString() != pair.data_type.simpleString():
            value = value.cast(pair.data_type)
        value = groupable(value, pair.data_type)
        values.append((F.sort_array(value) if pair in unordered else value).alias(f"c{number}"))
    return frame.toDF(*[f"input_{index}" for index in range(len(frame.columns))]).select(*values)
