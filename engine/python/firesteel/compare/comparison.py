"""The steps of one comparison."""

from __future__ import annotations

import fnmatch
from contextlib import ExitStack
from dataclasses import dataclass, field, replace

from pyspark.errors import PySparkException
from pyspark.sql import Column, DataFrame, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.types import ArrayType, StringType

from firesteel.compare.results import Comparison, RowDifferences, SkippedColumn, Tolerance, UnmatchedRows
from firesteel.compare.rows import ComparedColumn, RowComparison
from firesteel.compare.schemas import ColumnPair, find_column, match_schemas, partition_difference
from firesteel.compare.tables import Table, locate, open_tables
from firesteel.compare.values import groupable, groupable_type
from firesteel.own_command import CommandError

FAILURES = (CommandError, PySparkException, OSError)
# The variations of the manifest. A column that is nothing but the clock or chance has no value to compare.
LEFT_OUT = {
    "only_clock": "it is the time of the run",
    "only_random": "it is random, without a seed",
}
# These columns hold more than that, so they are compared, and their differences decide nothing.
UNDECIDABLE = {
    "clock": "it depends on the time of the run",
    "random": "it depends on random numbers without a seed",
    "row_order": "it depends on the order in which collect_list or collect_set has met the rows",
}
# A real time that is further from the shadow's is not taken for the time of Spark's run.
MAX_SECONDS_BETWEEN_RUNS = 7 * 86_400
UUID = "^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$"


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
    if not match.pairs and not schema:
        raise CommandError("no column is left to compare", "name fewer columns with --ignore")

    by_name = {name.lower(): variation for name, variation in options.variations.items()}
    variations = {pair: by_name.get(pair.name.lower(), "") for pair in match.pairs}
    for pair in [pair for pair, variation in variations.items() if variation == "only_clock"]:
        if not _are_times_of_runs(_column(frame_a, pair.index_in_a), _column(frame_b, pair.index_in_b)):
            variations[pair] = "clock"

    a.summary.rows = frame_a.count()
    b.summary.rows = frame_b.count()

    def compare(compared: dict[ColumnPair, str], key: list[str]) -> RowDifferences:
        rows = _compare_rows(frame_a, frame_b, compared, options.tolerance, a.summary.rows, key)
        return replace(rows, only_in_a=UnmatchedRows()) if options.is_part else rows

    left_out = [SkippedColumn(pair.name, LEFT_OUT[how]) for pair, how in variations.items() if how in LEFT_OUT]
    rows = compare(variations, options.key)
    found = Comparison(a.summary, b.summary, options.tolerance, schema, match.skipped + left_out, rows)
    found.notes += [
        f"The elements of {pair.name} were compared in any order."
        for pair in variations
        if _is_unordered(pair, variations)
    ]
    found.notes += ["The job has appended these rows, so A may have others."] * options.is_part

    doubtful = [SkippedColumn(pair.name, UNDECIDABLE[how]) for pair, how in variations.items() if how in UNDECIDABLE]
    if doubtful and not schema and found.verdict == "different":
        others = compare({pair: how for pair, how in variations.items() if how not in UNDECIDABLE}, [])
        if replace(found, rows=others).verdict == "same":
            changed = {column.name for column in rows.columns}
            are_paired = not (rows.only_in_a.rows or rows.only_in_b.rows)
            found.undecided = [column for column in doubtful if column.name in changed and are_paired] or doubtful
    return found


def _column(frame: DataFrame, index: int) -> DataFrame:
    return _by_position(frame).select(F.col(f"input_{index}").alias("value"))


def _by_position(frame: DataFrame) -> DataFrame:
    return frame.toDF(*[f"input_{index}" for index in range(len(frame.columns))])


def _are_times_of_runs(real: DataFrame, own: DataFrame) -> bool:
    as_seconds = "coalesce(try_cast(string(value) AS BIGINT), unix_seconds(try_cast(value AS TIMESTAMP)))"
    latest_real, latest_own = (frame.selectExpr(f"max({as_seconds})").collect()[0][0] for frame in (real, own))
    if latest_real is None or latest_own is None:
        return bool(latest_real == latest_own)
    return bool(abs(latest_real - latest_own) <= MAX_SECONDS_BETWEEN_RUNS)


def _is_unordered(pair: ColumnPair, variations: dict[ColumnPair, str]) -> bool:
    return variations[pair] == "element_order" and isinstance(pair.data_type, ArrayType)


def _compare_rows(
    a: DataFrame, b: DataFrame, variations: dict[ColumnPair, str], tolerance: Tolerance, rows_in_a: int, key: list[str]
) -> RowDifferences:
    """Compares the columns that `variations` has. Without any, only the number of rows counts."""
    columns = [
        ComparedColumn(pair.name, f"c{index}", StringType() if how in LEFT_OUT else groupable_type(pair.data_type))
        for index, (pair, how) in enumerate(variations.items())
    ]
    key_columns = [columns[find_column(name, [column.name for column in columns], "--key")] for name in key]

    def compared(frame: DataFrame, indexes: list[int]) -> DataFrame:
        values = [
            _compared_value(frame, index, pair, variations) for index, pair in zip(indexes, variations, strict=True)
        ]
        return _by_position(frame).select(*[value.alias(f"c{n}") for n, value in enumerate(values or [F.lit("")])])

    compared_a = compared(a, [pair.index_in_a for pair in variations])
    compared_b = compared(b, [pair.index_in_b for pair in variations])
    with ExitStack() as caches:
        comparison = RowComparison(columns or [ComparedColumn("row", "c0", StringType())], tolerance, caches)
        return comparison.run(compared_a, compared_b, rows_in_a, key_columns)


def _compared_value(frame: DataFrame, index: int, pair: ColumnPair, variations: dict[ColumnPair, str]) -> Column:
    value = F.col(f"input_{index}")
    if variations[pair] == "only_clock":
        return F.when(value.isNotNull(), "(a time)")
    if variations[pair] == "only_random":
        text = value.cast("string")
        is_drawn = text.rlike(UUID) | F.expr(f"try_cast(input_{index} AS DOUBLE)").between(0, 1)
        return F.when(is_drawn, "(random)").otherwise(text)

    if frame.schema[index].dataType.simpleString() != pair.data_type.simpleString():
        value = value.cast(pair.data_type)
    value = groupable(value, pair.data_type)
    return F.sort_array(value) if _is_unordered(pair, variations) else value
