"""Parameters and attributes of `pyspark.ml` as literals of the protocol, and back. Pure."""

from __future__ import annotations

from typing import Any

import numpy as np
from pyspark.ml.linalg import Matrix, MatrixUDT, Vector, VectorUDT

SCALARS = {bool: "boolean", int: "long", float: "double", str: "string"}


def to_literal(value: Any) -> dict[str, Any]:
    if isinstance(value, (np.generic, np.ndarray)):
        value = value.tolist()
    if value is None:
        return {"null": {"null": {}}}
    if isinstance(value, (Vector, Matrix)):
        return {"struct": {"elements": list(map(to_literal, value.__UDT__.serialize(value)))}}
    if isinstance(value, (list, tuple)):
        return {"array": {"element_type": _element_type(value), "elements": list(map(to_literal, value))}}

    for kind, name in SCALARS.items():
        if isinstance(value, kind):
            return {name: value}
    raise TypeError(f"a {type(value).__name__} is no value for pyspark.ml")


def _element_type(values: Any) -> dict[str, Any]:
    first = next(iter(values), "")
    if isinstance(first, (list, tuple)):
        return {"array": {"element_type": _element_type(first)}}
    return {next(iter(to_literal(first))): {}}


def from_literal(literal: Any) -> Any:
    match literal.WhichOneof("literal_type"):
        case "null":
            return None
        case "array":
            return list(map(from_literal, literal.array.elements))
        case "specialized_array":
            packed = literal.specialized_array
            return list(getattr(packed, packed.WhichOneof("value_type")).values)
        case "struct":
            fields = list(map(from_literal, literal.struct.elements))
            is_vector = literal.struct.struct_type.udt.jvm_class.endswith("VectorUDT")
            return (VectorUDT() if is_vector else MatrixUDT()).deserialize(fields)
        case scalar:
            return getattr(literal, scalar)
