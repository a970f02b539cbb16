"""Python's values from Arrow's columns, and back by the rules of functions that know nothing of Arrow."""

from __future__ import annotations

import decimal
import itertools
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow as pa
from pyspark.sql import types
from pyspark.sql.conversion import ArrowTableToRowsConversion
from pyspark.sql.pandas.types import to_arrow_type

Convert = Callable[[Any], Any]
LONGS = range(-(1 << 63), 1 << 63)
BITS = {types.ByteType: 8, types.ShortType: 16, types.IntegerType: 32, types.DateType: 32}
WHOLE = (
    types.IntegralType,
    types.DateType,
    types.TimestampType,
    types.TimestampNTZType,
    types.DayTimeIntervalType,
)


def arrow_type(data_type: types.DataType) -> pa.DataType:
    """PySpark has changed how a zone is named; plans have UTC."""
    try:
        return to_arrow_type(data_type, timezone="UTC")
    except TypeError:
        return to_arrow_type(data_type)


def rows_of(schema: types.StructType) -> Callable[[pa.RecordBatch], Iterator[tuple[Any, ...]]]:
    needs, make = ArrowTableToRowsConversion._need_converter, ArrowTableToRowsConversion._create_converter
    converters = [make(field.dataType) if needs(field.dataType) else None for field in schema]

    def rows(batch: pa.RecordBatch) -> Iterator[tuple[Any, ...]]:
        if not converters:
            return itertools.repeat((), batch.num_rows)
        columns = (column.to_pylist() for column in batch.columns)
        return zip(*(map(convert, values) if convert else values for convert, values in zip(converters, columns)))

    return rows


def lenient(data_type: types.DataType) -> Callable[[Iterable[Any]], pa.Array]:
    """As Spark's JVM reads pickled results: a value of another type is NULL, and anything is a text."""
    convert, to = plain(data_type)
    inner = data_type.toInternal if data_type.needConversion() else None
    return lambda values: pa.array([convert(value) for value in (map(inner, values) if inner else values)], to)


def plain(data_type: types.DataType) -> tuple[Convert, pa.DataType]:
    """From what `toInternal` gives to what `pa.array` takes, and the type that it takes it for."""
    return _lenient(data_type), _nullable(arrow_type(data_type))


def _nullable(to: pa.DataType) -> pa.DataType:
    return pa.struct([field.with_nullable(True) for field in to]) if pa.types.is_struct(to) else to


def _only(*kinds: type) -> Convert:
    return lambda value: value if isinstance(value, kinds) else None


def _lenient(to: Any) -> Convert:
    if isinstance(to, types.UserDefinedType):
        return _lenient(to.sqlType())
    if isinstance(to, WHOLE):
        half = 1 << BITS.get(type(to), 64) - 1
        return lambda value: (value + half) % (2 * half) - half if type(value) is int and value in LONGS else None
    if isinstance(to, types.DecimalType):
        return lambda value: _decimal(value, to.precision, to.scale)
    if isinstance(to, types.FractionalType):
        return _only(float)
    if isinstance(to, types.BooleanType):
        return _only(bool)
    if isinstance(to, (types.StringType, types.CharType, types.VarcharType)):
        return lambda value: value if value is None or type(value) is str else _text(value)
    if isinstance(to, types.BinaryType):
        return _only(bytes, bytearray, str)
    if isinstance(to, types.ArrayType):
        element = _lenient(to.elementType)
        return lambda value: [element(each) for each in value] if isinstance(value, (list, tuple)) else None
    if isinstance(to, types.MapType):
        key, item = _lenient(to.keyType), _lenient(to.valueType)
        return lambda value: [(key(k), item(v)) for k, v in value.items()] if isinstance(value, dict) else None
    if isinstance(to, types.StructType):
        fields = [_lenient(field.dataType) for field in to]
        return lambda value: _struct(value, fields)
    return lambda value: value


def _struct(value: Any, fields: list[Convert]) -> tuple[Any, ...] | None:
    if not isinstance(value, tuple):
        return None
    if len(value) != len(fields):
        raise ValueError(f"the schema has {len(fields)} fields, and the function has given {len(value)} values")
    return tuple(convert(each) for convert, each in zip(fields, value))


def _decimal(value: Any, precision: int, scale: int) -> decimal.Decimal | None:
    if not (isinstance(value, decimal.Decimal) and value.is_finite()):
        return None
    try:
        return value.quantize(decimal.Decimal(1).scaleb(-scale), decimal.ROUND_HALF_UP, decimal.Context(precision))
    except decimal.InvalidOperation:
        raise ValueError(f"{value} does not fit a decimal({precision},{scale})") from None


def _text(value: Any) -> str:
    """As Java writes it."""
    if value is None or isinstance(value, bool):
        return {None: "null", True: "true", False: "false"}[value]
    if isinstance(value, list):
        return "[" + ", ".join(map(_text, value)) + "]"
    if isinstance(value, dict):
        return "{" + ", ".join(f"{_text(k)}={_text(v)}" for k, v in value.items()) + "}"
    return _float_text(value) if isinstance(value, float) else str(value)


def _float_text(value: float) -> str:
    if value == 0 or 1e-3 <= abs(value) < 1e7:
        return str(value)
    text = f"{decimal.Decimal(str(value)).normalize():E}".replace("+", "")
    return text if "." in text else text.replace("E", ".0E")
