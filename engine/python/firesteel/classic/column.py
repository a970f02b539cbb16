"""`Column`: its classic text, and `Column(col._jc)`."""

from __future__ import annotations

import functools
from decimal import Decimal
from typing import Any

import numpy as np
from pyspark.sql.connect import column, functions
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.expressions import LiteralExpression
from pyspark.sql.types import DecimalType

from firesteel.binding import binder_of
from firesteel.classic.readwriter import as_texts
from firesteel.jvm.objects import JavaObject
from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3


def install() -> None:
    Column.__new__ = _new
    Column._expr = functools.cached_property(_expression_of_handle)
    Column._expr.__set_name__(Column, "_expr")
    wrap(Column, "__init__", _init)
    Column.__repr__ = _repr
    wrap(LiteralExpression, "to_plan", _literal_to_plan)
    wrap(getattr(functions, "builtin", functions), "_options_to_col", _options_to_column)
    if not IS_SPARK_3:
        wrap(column, "_bin_op", _binary_operator)
        wrap(Column, "__eq__", lambda plain, self, other: plain(self, _operand(other)))


def _binary_operator(plain: Any, name: str, left: Any, right: Any, *args: Any, **kwargs: Any) -> Any:
    return plain(name, left, _operand(right), *args, **kwargs)


def _options_to_column(plain: Any, options: dict[str, Any]) -> Any:
    return plain(as_texts(options))


def _operand(value: Any) -> Any:
    if isinstance(value, (bytes, bytearray)):
        return Column(LiteralExpression._from_value(value))
    # Numbers that come out of pandas are NumPy's.
    return value.item() if isinstance(value, (np.number, np.bool_)) else value


def _literal_to_plan(plain: Any, self: Any, session: Any) -> Any:
    plan = plain(self, session)
    if isinstance(self._value, str) and plan.literal.HasField("string"):
        # `str` of an enum gives its name.
        plan.literal.string = str.__str__(self._value)
    if isinstance(self._value, Decimal) and self._dataType == DecimalType() and binder_of(session):
        # The client gives it at least ten digits, which would cost a product its scale.
        plan.literal.decimal.ClearField("precision")
    return plan


def _new(cls: Any, *args: Any, **kwargs: Any) -> Any:
    """For a subclass of `pyspark.sql.Column` this gives a plain column, for which Python calls no `__init__`."""
    created = object.__new__(cls)
    if cls is Column and args and isinstance(args[0], JavaObject):
        created.__init__(args[0])
    return created


def _expression_of_handle(self: Any) -> Any:
    """A subclass may have set `_jc` itself."""
    if "_jc" not in vars(self):
        raise TypeError(f"{type(self).__name__} has not called Column.__init__, and so is no column")
    return self._jc._column._expr


def _init(plain: Any, self: Any, expr: Any = None, jc: Any = None) -> None:
    given = expr if jc is None else jc
    plain(self, given._column._expr if isinstance(given, JavaObject) else given)


def _repr(self: Any) -> str:
    from firesteel.classic.column_text import text

    return f"Column<'{text(self._expr)}'>"
