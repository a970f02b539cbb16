"""Columns and functions of 3.5's Connect client, where they refuse or change what the classic ones take."""

from __future__ import annotations

import random
from typing import Any

from pyspark.sql.connect import functions
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.expressions import LiteralExpression
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.connect.types import UnparsedDataType
from pyspark.sql.connect.udf import UserDefinedFunction
from pyspark.sql.utils import to_str

from firesteel.patching import wrap

OPERATORS = ("add", "sub", "mul", "truediv", "mod", "pow", "and", "or")
COMPARISONS = ("__eq__", "__ne__", "__lt__", "__le__", "__gt__", "__ge__", "eqNullSafe")


def install() -> None:
    from_value = LiteralExpression._from_value
    # For `column[other]`, and for `lit(…)` among the arguments of `spark.sql`.
    LiteralExpression._from_value = staticmethod(lambda one: one._expr if isinstance(one, Column) else from_value(one))
    for name in [*COMPARISONS, *(f"__{side}{name}__" for name in OPERATORS for side in ("", "r"))]:
        # The client knows no numbers of numpy there.
        wrap(Column, name, lambda plain, self, other: plain(self, functions.lit(other)))

    for name in ("rand", "randn"):
        wrap(functions, name, _with_seed)
    wrap(functions, "slice", lambda plain, x, start, length: plain(x, start, length))
    wrap(functions, "_options_to_col", lambda plain, given: plain({key: to_str(one) for key, one in given.items()}))
    functions.power = functions.pow
    wrap(UserDefinedFunction, "__init__", _with_parsed_type)


def _with_seed(plain: Any, seed: int | None = None) -> Any:
    """A column has its seed from when it is made, so two uses of it agree."""
    return plain(random.SystemRandom().getrandbits(63) if seed is None else seed)


def _with_parsed_type(plain: Any, self: Any, *args: Any, **kwargs: Any) -> None:
    plain(self, *args, **kwargs)
    session = SparkSession.getActiveSession() or SparkSession._get_default_session()
    if session is not None and isinstance(self.returnType, UnparsedDataType):
        self.returnType = session._parse_ddl(self.returnType.data_type_string)
