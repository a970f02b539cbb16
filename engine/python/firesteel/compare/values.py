"""Expressions over values of any type: a form that can be grouped, closeness of floats, and text for people."""

from __future__ import annotations

import functools
import math
import operator
from collections.abc import Callable, Iterable

from pyspark.sql import Column
from pyspark.sql import functions as F
from pyspark.sql.types import (
    ArrayType,
    BinaryType,
    DataType,
    DoubleType,
    FloatType,
    MapType,
    StringType,
    StructField,
    StructType,
    UserDefinedType,
)

from firesteel.compare.results import Tolerance

# A FLOAT has seven digits, so one step of rounding is more than the default tolerance.
FLOAT_RTOL = 1e-6
# A rounding error reaches the last of a double's 16 digits. A value with no more than these has none.
EXACT_DIGITS = 12
# One with up to these has one only by chance, and then a small one.
SHORT_DIGITS, SHORT_RTOL = 14, 1e-12
# Of an example. The report shows less, around the first difference.
MAX_TEXT_CHARACTERS = 10_000


def all_of(conditions: Iterable[Column]) -> Column:
    return functools.reduce(operator.and_, conditions, F.lit(True))


def _map_fields(value: Column, struct: StructType, function: Callable[[Column, DataType], Column]) -> Column:
    fields = [function(value[field.name], field.dataType).alias(field.name) for field in struct.fields]
    return F.when(value.isNotNull(), F.struct(*fields))


def groupable_type(data_type: DataType) -> DataType:
    if isinstance(data_type, UserDefinedType):
        return groupable_type(data_type.sqlType())
    if isinstance(data_type, MapType):
        entry = StructType().add("key", data_type.keyType).add("value", data_type.valueType)
        return ArrayType(groupable_type(entry))
    if isinstance(data_type, ArrayType):
        return ArrayType(groupable_type(data_type.elementType))
    if isinstance(data_type, StructType):
        return StructType([StructField(field.name, groupable_type(field.dataType)) for field in data_type.fields])
    # Under a collation, different strings would be one group.
    if isinstance(data_type, StringType) or data_type.typeName() == "variant":
        return StringType()
    return data_type


def groupable(value: Column, data_type: DataType) -> Column:
    """The value in its `groupable_type`. The entries of a map have no order, so they are sorted."""
    if groupable_type(data_type).simpleString() == data_type.simpleString():
        return value
    if isinstance(data_type, UserDefinedType):
        return groupable(F.unwrap_udt(value), data_type.sqlType())
    if isinstance(data_type, MapType):
        entry = StructType().add("key", data_type.keyType).add("value", data_type.valueType)
        return F.sort_array(groupable(F.map_entries(value), ArrayType(entry)))
    if isinstance(data_type, ArrayType):
        return F.transform(value, lambda element: groupable(element, data_type.elementType))
    if isinstance(data_type, StructType):
        return _map_fields(value, data_type, groupable)
    return value.cast("string") if isinstance(data_type, StringType) else F.to_json(value)


def has_floats(data_type: DataType) -> bool:
    if isinstance(data_type, ArrayType):
        return has_floats(data_type.elementType)
    if isinstance(data_type, StructType):
        return any(has_floats(field.dataType) for field in data_type.fields)
    return isinstance(data_type, (FloatType, DoubleType))


def _rtol(data_type: DataType, tolerance: Tolerance) -> float:
    return max(tolerance.rtol, FLOAT_RTOL) if isinstance(data_type, FloatType) and tolerance.rtol else tolerance.rtol


def is_exact(value: Column, data_type: DataType) -> Column:
    """Whether a float is free of rounding errors, as an id or an amount in cents is."""
    x = F.abs(value.cast("double"))
    is_whole = (x == F.rint(x)) & (x <= (2**24 if isinstance(data_type, FloatType) else 2**53))
    if isinstance(data_type, FloatType):
        return is_whole

    return is_whole | _has_few_digits(x, EXACT_DIGITS)


def _has_few_digits(x: Column, digits: int) -> Column:
    scale = F.pow(10.0, digits - F.rint(F.log10(x) + 0.5))
    return F.when((x > 1e-9) & (x < 10.0**digits), F.rint(x * scale) / scale == x).otherwise(False)


def is_close(a: Column, b: Column, data_type: DataType, tolerance: Tolerance) -> Column:
    """Never NULL. NaN is close only to NaN, and an infinity only to itself."""
    if not has_floats(data_type):
        return a.eqNullSafe(b)

    if isinstance(data_type, ArrayType):
        elements = F.zip_with(a, b, lambda x, y: is_close(x, y, data_type.elementType, tolerance))
        near = (F.size(a) == F.size(b)) & ~F.array_contains(elements, False)
    elif isinstance(data_type, StructType):
        near = all_of(is_close(a[field.name], b[field.name], field.dataType, tolerance) for field in data_type.fields)
    else:
        x = a.cast("double")
        y = b.cast("double")
        largest = F.greatest(F.abs(x), F.abs(y))
        rtol = F.lit(_rtol(data_type, tolerance))
        if tolerance.rtol == Tolerance().rtol:
            if not isinstance(data_type, FloatType):
                are_short = all_of(_has_few_digits(F.abs(value), SHORT_DIGITS) for value in (x, y))
                rtol = F.when(are_short, SHORT_RTOL).otherwise(rtol)
            rtol = F.when(is_exact(a, data_type) & is_exact(b, data_type), 0.0).otherwise(rtol)
        allowed = tolerance.atol + rtol * largest
        near = (x == y) | ((largest < math.inf) & (F.abs(x - y) <= allowed))
    return F.when(a.isNull() | b.isNull(), a.isNull() & b.isNull()).otherwise(near)


def grid_cell(value: Column, data_type: DataType, tolerance: Tolerance, width: float, shift: float) -> Column:
    """The value with each float replaced by the number of its cell, in a grid whose cells are `width` tolerances wide.

    The grid is linear near zero and logarithmic far from it, as the tolerance is.
    """
    if not has_floats(data_type):
        return value

    def inner(part: Column, part_type: DataType) -> Column:
        return grid_cell(part, part_type, tolerance, width, shift)

    if isinstance(data_type, ArrayType):
        return F.transform(value, lambda element: inner(element, data_type.elementType))
    if isinstance(data_type, StructType):
        return _map_fields(value, data_type, inner)
    if math.isinf(width):
        return value.isNull()

    rtol = max(_rtol(data_type, tolerance), 1e-12)
    linear_below = max(tolerance.atol / rtol, 1e-300)
    x = value.cast("double")
    position = F.signum(x) * (F.log(F.abs(x) + linear_below) - math.log(linear_below))
    # Adding zero turns -0.0 into 0.0.
    return F.rint(position / (rtol * width) + shift) + 0.0


def as_text(value: Column, data_type: DataType) -> Column:
    text = F.hex(value) if isinstance(data_type, BinaryType) else value.cast("string")
    return F.substring(text, 1, MAX_TEXT_CHARACTERS)
