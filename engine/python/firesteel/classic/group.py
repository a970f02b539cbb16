"""`GroupedData`: the client checks names and values more narrowly than Spark does."""

from __future__ import annotations

from typing import Any

from pyspark.errors import PySparkTypeError
from pyspark.sql import functions
from pyspark.sql.connect.group import GroupedData
from pyspark.sql.types import NumericType

from firesteel.patching import wrap


def install() -> None:
    wrap(GroupedData, "pivot", _pivot)
    wrap(GroupedData, "_numeric_agg", _numeric_agg)


def _pivot(plain: Any, self: Any, pivot_col: str, values: Any = None) -> Any:
    pivoted = plain(self, pivot_col, None if values is None else [""])
    if values is not None:
        # Some releases keep them as columns.
        is_plain = isinstance(pivoted._pivot_values[0], str)
        pivoted._pivot_values = list(values if is_plain else map(functions.lit, values))
    return pivoted


def _numeric_agg(plain: Any, self: Any, function: str, cols: list[str]) -> Any:
    """A name may have another letter case, a qualifier or backticks."""
    try:
        return plain(self, function, cols)
    except PySparkTypeError:
        if not all(isinstance(field.dataType, NumericType) for field in self._df.select(*cols).schema):
            raise
    return self.agg(*map(getattr(functions, function), cols))
