"""Columns and functions of 3.5's Connect client, where they refuse or change what the classic ones take."""

from __future__ import annotations

import random
import re
from typing import Any

from pyspark.sql.connect import functions
from pyspark.sql.connect.client.core import SparkConnectClient
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.expressions import LiteralExpression, UnresolvedFunction
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.connect.types import UnparsedDataType
from pyspark.sql.connect.udf import UserDefinedFunction

from firesteel.patching import wrap

# The driver finds these by their bare names.
GENERATOR = re.compile("(pos)?explode|inline|stack|json_tuple")
OPERATORS = ("add", "sub", "mul", "truediv", "mod", "pow", "and", "or")
COMPARISONS = ("__eq__", "__ne__", "__lt__", "__le__", "__gt__", "__ge__", "eqNullSafe")


def install() -> None:
    from_value = LiteralExpression._from_value
    # For `column[other]`, and for `lit(…)` among the arguments of `spark.sql`.
    LiteralExpression._from_value = staticmethod(lambda one: one._expr if isinstance(one, Column) else from_value(one))
    for name in [*COMPARISONS, *(f"__{side}{name}__" for name in OPERATORS for side in ("", "r"))]:
        # The client knows no numbers of numpy there.
        wrap(Column, name, lambda plain, self, other: plain(self, functions.lit(other)))

    Column.__neg__ = lambda self: Column(UnresolvedFunction("negate", [self._expr]))

    for name in ("rand", "randn"):
        wrap(functions, name, _with_seed)
    wrap(functions, "slice", lambda plain, x, start, length: plain(x, start, length))
    functions.power = functions.pow
    wrap(UserDefinedFunction, "__init__", _with_parsed_type)

    wrap(SparkConnectClient, "register_udf", _register)
    wrap(UnresolvedFunction, "to_plan", _call_to_plan)
    wrap(functions, "call_udf", lambda plain, udfName, *cols: functions.call_function(udfName, *cols))


def _register(plain: Any, client: Any, *args: Any, **kwargs: Any) -> Any:
    """In 3.5 a registered function hides a built-in one only in SQL text."""
    name = plain(client, *args, **kwargs)
    if hasattr(functions, name.lower()) and not GENERATOR.match(name.lower()):
        vars(client).setdefault("registered_names", set()).add(name.lower())
    return name


def _call_to_plan(plain: Any, self: Any, session: Any) -> Any:
    plan = plain(self, session)
    if self._name.lower() in getattr(session, "registered_names", ()):
        plan.unresolved_function.function_name = f"builtin.{self._name}"
    return plan


def _with_seed(plain: Any, seed: int | None = None) -> Any:
    """A column has its seed from when it is made, so two uses of it agree."""
    return plain(random.SystemRandom().getrandbits(63) if seed is None else seed)


def _with_parsed_type(plain: Any, self: Any, *args: Any, **kwargs: Any) -> None:
    plain(self, *args, **kwargs)
    session = SparkSession.getActiveSession() or SparkSession._get_default_session()
    if session is not None and isinstance(self.returnType, UnparsedDataType):
        self.returnType = session._parse_ddl(self.returnType.data_type_string)
