"""DataFrames and columns as arguments of `spark.sql`."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Iterator
from typing import Any

from pyspark.errors import AnalysisException
from pyspark.sql import sql_formatter
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import ColumnReference
from pyspark.sql.connect.session import SparkSession

from firesteel.binding import is_own
from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3

if not IS_SPARK_3:
    from pyspark.sql.connect import sql_formatter


def install() -> None:
    wrap(SparkSession, "sql", _sql)
    wrap(SparkSession, "sql", _remember_text)


def _remember_text(plain: Any, self: Any, /, sqlQuery: str, *args: Any, **kwargs: Any) -> Any:
    """For the pages of the actions that follow: see `source_lines.py`."""
    frame = plain(self, sqlQuery, *args, **kwargs)
    if plan := vars(frame).get("_plan"):
        plan.sql_text = sqlQuery
    return frame


class _Formatter(sql_formatter.SQLStringFormatter):  # type: ignore[misc]
    def __init__(self, session: Any, text: str, arguments: dict[str, Any]) -> None:
        super().__init__(session)
        self._sources: dict[str, set[int | None]] = {}
        self._words = set(re.findall(r"\w+", re.sub(r"\{.*?\}", " ", text).lower()))
        self._frames = {one._plan._plan_id: one for one in arguments.values() if isinstance(one, DataFrame)}

    def _convert_value(self, value: Any, name: str) -> Any:
        if not isinstance(value, Column):
            return super()._convert_value(value, name)
        if isinstance(value._expr, ColumnReference):
            text = self._qualified(value)
            self._sources.setdefault(text, set()).add(value._expr._plan_id)
            return text
        if IS_SPARK_3:
            raise ValueError(f"{value} in {name} should be a plain column reference")
        return super()._convert_value(value, name)

    def check_comparisons(self, text: str) -> None:
        for name, sources in self._sources.items():
            with_itself = rf"(?<![\w.]){re.escape(name)}\s*[<=>!]+\s*{re.escape(name)}(?![\w.])"
            if len(sources) > 1 and re.search(with_itself, text):
                raise ValueError(f"two columns called {name} are compared; name their tables, as in a.{name}")

    def _qualified(self, column: Any) -> str:
        """With its table or alias, if the text has that. Else `{a.id} = {b.id}` would compare a column with itself."""
        name = str(column._jc.expr().sql())
        frame = self._frames.get(column._expr._plan_id)
        if frame is None:
            return name

        for qualifier in sorted(self._words.intersection(_qualifiers(frame._plan))):
            with contextlib.suppress(AnalysisException):
                if frame.select(f"`{qualifier}`.{name}").columns:
                    return f"`{qualifier}`.{name}"
        return name


def _qualifiers(root: Any) -> Iterator[str]:
    waiting = [root]
    seen = set()
    while waiting:
        plan = waiting.pop()
        if isinstance(plan, plans.SubqueryAlias):
            yield plan._alias.lower()
        elif isinstance(plan, plans.Read):
            yield plan.table_name.rpartition(".")[2].strip("`").lower()
        elif id(plan) not in seen:
            seen.add(id(plan))
            waiting.extend(part for part in vars(plan).values() if isinstance(part, plans.LogicalPlan))


def _sql(plain: Any, self: Any, /, sqlQuery: str, args: Any = None, **kwargs: Any) -> Any:
    """`{df}` becomes a temporary view. Spark Connect makes it a table of `WITH`, which only a query can have."""
    if not kwargs or not (IS_SPARK_3 or is_own(self)):
        return plain(self, sqlQuery, args, **kwargs)

    formatter = _Formatter(self, sqlQuery, kwargs)
    try:
        text = formatter.format(sqlQuery, **kwargs)
        formatter.check_comparisons(text)
        for frame, name in formatter._temp_views:
            frame.createOrReplaceTempView(name)
        return plain(self, text, args)
    finally:
        for _, name in formatter._temp_views:
            self.catalog.dropTempView(name)
