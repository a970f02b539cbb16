"""Compares the rows of two DataFrames as multisets.

1. One grouping by all columns drops the rows that both sides have equally often.
2. Rounds of pairing drop those that differ only within the tolerance of floats.
3. What is left decides the verdict. Pairing it by a key only explains it.
"""

from __future__ import annotations

import math
from contextlib import ExitStack
from dataclasses import dataclass

from pyspark.sql import Column, DataFrame, Window
from pyspark.sql import functions as F
from pyspark.sql.types import ArrayType, DataType, StructType

from firesteel.compare.results import ChangedColumn, ChangedValue, RowDifferences, Tolerance, UnmatchedRows
from firesteel.compare.values import all_of, as_text, grid_cell, has_floats, is_close, is_exact

EXAMPLES = 3
# Each column's examples take a query.
MAX_COLUMNS_WITH_EXAMPLES = 20
# The width and shift of each round's grid. Close floats on both sides of a border meet in a later round. No border is a round number.
GRIDS = [(8.0, 0.137), (8.0, 0.637), (1000.0, 0.311), (math.inf, 0.0)]
# The last round has no grid, so one task may have to sort all rows that are left.
MAX_ROWS_WITHOUT_GRID = 1_000_000
# Copies of a row are made from arrays of at most this length.
COPIES_AT_ONCE = 10_000
# A guessed key must have this many distinct values for each row. The count is an estimate.
KEY_DISTINCT_SHARE = 0.95


@dataclass(frozen=True)
class ComparedColumn:
    name: str
    # Its name in the DataFrames. The user's names may repeat, or hold dots and backticks.
    alias: str
    data_type: DataType


@dataclass(frozen=True)
class Leftover:
    """Rows without a partner so far: the compared columns, `in_a`, and `is_duplicate`."""

    frame: DataFrame
    in_a: int
    in_b: int

    @property
    def may_pair(self) -> bool:
        return self.in_a > 0 and self.in_b > 0


class RowComparison:
    def __init__(self, columns: list[ComparedColumn], tolerance: Tolerance, caches: ExitStack) -> None:
        self._columns = columns
        self._aliases = [column.alias for column in columns]
        self._tolerance = tolerance
        self._caches = caches

    def run(self, a: DataFrame, b: DataFrame, rows_in_a: int, key: list[ComparedColumn]) -> RowDifferences:
        unequal = self._counted(self._unequal_rows(a, b))
        leftover = self._without_close_rows(unequal)
        found = RowDifferences(equal=rows_in_a - leftover.in_a, within_tolerance=unequal.in_a - leftover.in_a)

        if leftover.may_pair and not key:
            key = self._guess_key(leftover, a, rows_in_a)
            found.key_is_guessed = bool(key)
        found.key = [column.name for column in key]

        if leftover.may_pair and key:
            pairs = self._cached(self._pairs(leftover, [F.col(column.alias) for column in key]))
            has_both = F.col("a").isNotNull() & F.col("b").isNotNull()
            self._describe_changes(pairs.filter(has_both), key, found)
            leftover = self._counted(_rows_of(pairs.filter(~has_both)))

        found.only_in_a = self._describe_unmatched(leftover.frame.filter("in_a"), leftover.in_a)
        found.only_in_b = self._describe_unmatched(leftover.frame.filter("NOT in_a"), leftover.in_b)
        return found

    def _cached(self, frame: DataFrame) -> DataFrame:
        self._caches.callback(frame.unpersist)
        return frame.cache()

    def _counted(self, rows: DataFrame) -> Leftover:
        frame = self._cached(rows)
        in_a, in_b = frame.agg(F.count_if("in_a"), F.count_if(~F.col("in_a"))).collect()[0]
        return Leftover(frame, in_a, in_b)

    def _unequal_rows(self, a: DataFrame, b: DataFrame) -> DataFrame:
        both = a.withColumn("in_a", F.lit(True)).union(b.withColumn("in_a", F.lit(False)))
        times_a = F.col("times_a")
        times_b = F.col("times_b")
        counts = both.groupBy(*self._aliases).agg(
            F.count_if("in_a").alias("times_a"), F.count_if(~F.col("in_a")).alias("times_b")
        )

        surplus = counts.filter(times_a != times_b).select(
            *self._aliases,
            (times_a > times_b).alias("in_a"),
            (F.least(times_a, times_b) > 0).alias("is_duplicate"),
            F.abs(times_a - times_b).alias("copies"),
        )
        starts = F.sequence(F.lit(0).cast("long"), F.col("copies") - 1, F.lit(COPIES_AT_ONCE).cast("long"))
        length = F.least(F.col("copies") - F.col("start"), F.lit(COPIES_AT_ONCE)).cast("int")
        copies = surplus.withColumn("start", F.explode(starts))
        return copies.withColumn("copy", F.explode(F.sequence(F.lit(1), length))).drop("copies", "start", "copy")

    def _pairs(self, leftover: Leftover, group: list[Column]) -> DataFrame:
        """Pairs the n-th row of A in each group with the n-th of B, as the structs `a` and `b`. One of them may be NULL."""
        groups = [f"group_{number}" for number in range(len(group))]
        row = F.struct(*self._aliases, "is_duplicate")
        grouped = leftover.frame.withColumns(dict(zip(groups, group, strict=True)))
        rank = F.row_number().over(Window.partitionBy(*groups, "in_a").orderBy(*self._aliases))
        ranked = grouped.select(*groups, "in_a", rank.alias("rank"), row.alias("row"))

        def side(is_own: Column) -> Column:
            return F.first(F.when(is_own, F.col("row")), ignorenulls=True)

        pairs = ranked.groupBy(*groups, "rank").agg(side(F.col("in_a")).alias("a"), side(~F.col("in_a")).alias("b"))
        return pairs.select("a", "b")

    def _is_close(self, column: ComparedColumn) -> Column:
        return is_close(F.col("a")[column.alias], F.col("b")[column.alias], column.data_type, self._tolerance)

    def _without_close_rows(self, leftover: Leftover) -> Leftover:
        """Grids only propose pairs. Each pair is checked, so a row beyond the tolerance always stays."""
        floats = [column for column in self._columns if has_floats(column.data_type)]
        if not floats or self._tolerance == Tolerance(0, 0):
            return leftover

        is_flat = not any(isinstance(column.data_type, (ArrayType, StructType)) for column in floats)
        if is_flat and leftover.may_pair:
            leftover = self._counted(self._in_unsettled_cells(leftover, floats))

        for width, shift in GRIDS:
            if not leftover.may_pair or (math.isinf(width) and leftover.in_a + leftover.in_b > MAX_ROWS_WITHOUT_GRID):
                break
            cells = [grid_cell(F.col(c.alias), c.data_type, self._tolerance, width, shift) for c in self._columns]
            is_match = F.col("a").isNotNull() & F.col("b").isNotNull() & all_of(map(self._is_close, floats))
            leftover = self._counted(_rows_of(self._pairs(leftover, cells).filter(~is_match)))
        return leftover

    def _in_unsettled_cells(self, leftover: Leftover, floats: list[ComparedColumn]) -> DataFrame:
        """A round that sorts nothing, for tables in which all rows differ in their last digits.

        A cell is settled if both sides have equally many rows in it, and its smallest and largest floats are close.
        """
        names = [f"cell_{number}" for number in range(len(self._columns))]
        cells = [grid_cell(F.col(c.alias), c.data_type, self._tolerance, *GRIDS[0]) for c in self._columns]
        rows = leftover.frame.withColumns(dict(zip(names, cells, strict=True)))

        values = [(F.col(c.alias), c.data_type) for c in floats]
        # Exact values have less tolerance among themselves than with others.
        values += [(F.when(is_exact(value, data_type), value), data_type) for value, data_type in values]
        are_close = [is_close(F.min(value), F.max(value), data_type, self._tolerance) for value, data_type in values]
        is_settled = (F.count_if("in_a") * 2 == F.count("*")) & all_of(are_close)
        unsettled = rows.groupBy(*names).agg(is_settled.alias("is_settled")).filter("NOT is_settled")
        unsettled = self._cached(unsettled.select(*[F.col(name).alias(f"other_{name}") for name in names]))
        # So the planner knows that they are few.
        unsettled.count()

        is_same_cell = all_of(F.col(name).eqNullSafe(F.col(f"other_{name}")) for name in names)
        return rows.join(unsettled, is_same_cell, "left_semi").drop(*names)

    def _guess_key(self, leftover: Leftover, a: DataFrame, rows_in_a: int) -> list[ComparedColumn]:
        """The columns whose values the leftover rows of both sides share most often, as many as identify a row of A."""
        exact = [column for column in self._columns if not has_floats(column.data_type)]
        if not exact:
            return []

        hashes = F.posexplode(F.array(*[F.xxhash64(_hashable(column)) for column in exact])).alias("index", "hash")
        values = leftover.frame.select("in_a", hashes).groupBy("index", "hash")
        in_both = values.agg(F.least(F.count_if("in_a"), F.count_if(~F.col("in_a"))).alias("shared"))
        shared = dict(in_both.groupBy("index").agg(F.sum("shared")).collect())

        levels = sorted(set(shared.values()) - {0}, reverse=True)
        candidates = [[column for index, column in enumerate(exact) if shared[index] >= level] for level in levels]
        if not candidates:
            return []

        estimates = [F.approx_count_distinct(F.xxhash64(*map(_hashable, key)), 0.01) for key in candidates]
        distinct = a.agg(*estimates).collect()[0]
        keys = (key for key, count in zip(candidates, distinct, strict=True) if count >= KEY_DISTINCT_SHARE * rows_in_a)
        # With duplicate rows nothing identifies one, but rows that agree in most columns are still worth pairing.
        most_columns = candidates[0] if 2 * len(candidates[0]) > len(self._columns) else []
        return next(keys, most_columns)

    def _describe_changes(self, pairs: DataFrame, key: list[ComparedColumn], found: RowDifferences) -> None:
        counts = [F.count_if(~self._is_close(column)) for column in self._columns]
        is_equal = all_of(map(self._is_close, self._columns))
        total, equal, *changed = pairs.agg(F.count("*"), F.count_if(is_equal), *counts).collect()[0]
        # A key may bring close rows together that no grid has.
        found.equal += equal
        found.within_tolerance += equal
        found.changed = total - equal

        key_texts = [as_text(F.col("a")[column.alias], column.data_type) for column in key]
        for column, rows in sorted(zip(self._columns, changed, strict=True), key=lambda counted: -counted[1]):
            if rows == 0:
                break
            examples = []
            if len(found.columns) < MAX_COLUMNS_WITH_EXAMPLES:
                texts = [as_text(F.col(side)[column.alias], column.data_type) for side in "ab"]
                order = [F.col("a")[part.alias] for part in key]
                first = pairs.filter(~self._is_close(column)).orderBy(*order).limit(EXAMPLES)
                for in_a, in_b, *values in first.select(*texts, *key_texts).collect():
                    examples.append(ChangedValue(dict(zip(found.key, values, strict=True)), in_a, in_b))
            found.columns.append(ChangedColumn(column.name, rows, examples))

    def _describe_unmatched(self, rows: DataFrame, count: int) -> UnmatchedRows:
        if count == 0:
            return UnmatchedRows()

        names = [column.name for column in self._columns]
        texts = [as_text(F.col(column.alias), column.data_type) for column in self._columns]
        first = rows.orderBy(*self._aliases).limit(EXAMPLES).select(*texts).collect()
        examples = [dict(zip(names, row, strict=True)) for row in first]
        return UnmatchedRows(count, rows.filter("is_duplicate").count(), examples)


def _hashable(column: ComparedColumn) -> Column:
    """Spark's hashes skip NULLs and the borders of arrays."""
    value = F.col(column.alias)
    return value.cast("string") if isinstance(column.data_type, (ArrayType, StructType)) else value


def _rows_of(pairs: DataFrame) -> DataFrame:
    sides = F.array(*[F.struct(F.col(side).alias("row"), F.lit(side == "a").alias("in_a")) for side in "ab"])
    return pairs.select(F.inline(sides)).filter(F.col("row").isNotNull()).select("row.*", "in_a")
