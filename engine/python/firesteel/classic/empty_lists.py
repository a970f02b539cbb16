"""An empty list of columns or values means none of them. Spark Connect's protocol would take it for all."""

from __future__ import annotations

from typing import Any

from pyspark._globals import _NoValue
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.group import GroupedData
from pyspark.sql.functions import count

from firesteel.binding import is_own
from firesteel.patching import wrap


def install() -> None:
    wrap(DataFrame, "dropna", _dropna)
    wrap(DataFrame, "fillna", _fillna)
    wrap(DataFrame, "replace", _replace)
    for name in ("dropDuplicates", "drop_duplicates"):
        wrap(DataFrame, name, _drop_duplicates)
    for name in ("agg", "_numeric_agg"):
        wrap(GroupedData, name, _aggregate)


def _is_empty(frame: Any, given: Any) -> bool:
    return isinstance(given, (list, tuple)) and not given and is_own(frame._session)


def _dropna(plain: Any, self: Any, how: str = "any", thresh: int | None = None, subset: Any = None) -> Any:
    if not _is_empty(self, subset):
        return plain(self, how, thresh, subset)

    keeps_all = how == "any" if thresh is None else thresh <= 0
    return self.where(str(keeps_all))


def _fillna(plain: Any, self: Any, value: Any, subset: Any = None) -> Any:
    names = list(value) if isinstance(value, dict) else subset
    return self.select("*") if _is_empty(self, names) else plain(self, value, subset)


def _replace(plain: Any, self: Any, to_replace: Any, value: Any = _NoValue, subset: Any = None) -> Any:
    return self.select("*") if _is_empty(self, subset) else plain(self, to_replace, value, subset)


def _drop_duplicates(plain: Any, self: Any, subset: Any = None) -> Any:
    return self.limit(1) if _is_empty(self, subset) else plain(self, subset)


def _aggregate(plain: Any, self: Any, *args: Any) -> Any:
    if _is_empty(self._df, self._pivot_values):
        return self._df.groupBy(*self._grouping_cols).agg(count("*").alias("__rows")).drop("__rows")
    return plain(self, *args)
