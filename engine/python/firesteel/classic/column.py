"""`Column`: its classic text, and `Column(col._jc)`."""

from __future__ import annotations

from typing import Any

import numpy as np
from pyspark.sql.connect import column
from pyspark.sql.connect.column import Column

from firesteel.jvm.objects import JavaObject
from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3


def install() -> None:
    Column.__new__ = lambda cls, *args, **kwargs: object.__new__(cls)
    wrap(Column, "__init__", _init)
    Column.__repr__ = _repr
    if not IS_SPARK_3:
        wrap(column, "_bin_op", _binary_operator)


def _binary_operator(plain: Any, name: str, left: Any, right: Any, *args: Any, **kwargs: Any) -> Any:
    """Numbers that come out of pandas are NumPy's."""
    return plain(name, left, right.item() if isinstance(right, (np.number, np.bool_)) else right, *args, **kwargs)


def _init(plain: Any, self: Any, expr: Any = None, jc: Any = None) -> None:
    given = expr if jc is None else jc
    plain(self, given._column._expr if isinstance(given, JavaObject) else given)


def _repr(self: Any) -> str:
    from firesteel.classic.column_text import text

    return f"Column<'{text(self._expr)}'>"
