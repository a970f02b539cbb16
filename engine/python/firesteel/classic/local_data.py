"""`createDataFrame` and `toPandas` by the classic rules, which check, convert and round otherwise than Spark Connect's."""

from __future__ import annotations

import contextlib
import functools
import inspect
import math
from decimal import Decimal
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
from pyspark.errors import PySparkTypeError, PySparkValueError
from pyspark.sql import types
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import LocalRelation
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.pandas.conversion import SparkConversionMixin
from pyspark.sql.pandas.types import _create_converter_to_pandas, from_arrow_type

from firesteel import paused_gc
from firesteel.binding import is_own
from firesteel.patching import wrap
from firesteel.rdd.sessions import is_rdd
from firesteel.release import IS_SPARK_3

ARROW = "spark.sql.execution.arrow.pyspark.enabled"
ARROW_FALLBACK = "spark.sql.execution.arrow.pyspark.fallback.enabled"
TIMESTAMP_TYPE = "spark.sql.timestampType"
TIME_ZONE = "spark.sql.session.timeZone"
# The arguments of PySpark's `_infer_schema`: the setting behind each, and the value that turns it on.
INFERENCE = {
    "infer_dict_as_struct": ("spark.sql.pyspark.inferNestedDictAsStruct.enabled", "true"),
    "infer_array_from_first_element": ("spark.sql.pyspark.legacy.inferArrayTypeFromFirstElement.enabled", "true"),
    "infer_map_from_first_pair": ("spark.sql.pyspark.legacy.inferMapTypeFromFirstPair.enabled", "true"),
    "prefer_timestamp_ntz": (TIMESTAMP_TYPE, "timestamp_ntz"),
}
# Later releases of PySpark call `str` for what is declared as a string. Earlier ones leave that to Java.
CONVERTS_DECLARED_ROWS = types._create_converter(types.StringType())(1) == "1"
# Larger tables are uploaded as artifacts, not inside the plan.
INLINE_BYTES_MAX = 16 << 20
# Without Arrow, pandas gets lists, rows and byte arrays for these.
OBJECT_TYPES = (types.ArrayType, types.StructType, types.MapType, types.BinaryType)


def install() -> None:
    for name in ("_convert_from_pandas", "_get_numpy_record_dtype"):
        setattr(SparkSession, name, getattr(SparkConversionMixin, name))
    wrap(SparkSession, "createDataFrame", _create)
    wrap(DataFrame, "toPandas", _to_pandas)


def _uses_arrow(session: Any) -> bool:
    return bool(session._client.get_configs(ARROW)[0].strip().lower() == "true")


def _create(
    plain: Any, self: Any, data: Any, schema: Any = None, samplingRatio: Any = None, verifySchema: Any = True
) -> Any:
    if isinstance(schema, str):
        # `str` unwraps a proxy, which protobuf would refuse.
        schema = self._parse_ddl(str(schema)) if schema.strip() else types.StructType()
    if is_rdd(data):
        return plain(self, data, schema, samplingRatio, verifySchema)
    if not is_own(self) or isinstance(data, (DataFrame, np.ndarray, pa.Table)):
        return plain(self, data, schema)

    if isinstance(data, pd.DataFrame):
        return _of_pandas(plain, self, data, schema, verifySchema is not False)

    data = list(data)
    try:
        table, struct = _to_table(self, data, schema, verifySchema is not False)
    except Exception:
        # Scripts for PySpark 4 may rely on what only Spark Connect takes, such as 1 for a double.
        with contextlib.suppress(Exception):
            if not IS_SPARK_3 and not any(_would_change(row, schema) for row in data):
                return plain(self, data, schema)
        raise
    return _frame_of(plain, self, table, struct)


def _of_pandas(plain: Any, session: Any, data: Any, schema: Any, verifies: bool) -> Any:
    """Converts through Arrow, and row by row where Arrow is off or fails."""
    zone, timestamp_type = session._client.get_configs(TIME_ZONE, TIMESTAMP_TYPE)
    prefers_ntz = timestamp_type.upper() == "TIMESTAMP_NTZ"
    schema = [str(name) for name in data.columns] if schema is None else schema
    if len(data) > 0 and _uses_arrow(session):
        try:
            return plain(session, data, _with_arrow_types(data, schema, prefers_ntz))
        except Exception:
            if session._client.get_configs(ARROW_FALLBACK)[0].strip().lower() != "true":
                raise

    # Later releases of PySpark have one more parameter.
    count = len(inspect.signature(session._convert_from_pandas).parameters)
    rows = session._convert_from_pandas(*(data, schema, zone, prefers_ntz)[:count])
    return _frame_of(plain, session, *_to_table(session, rows, schema, verifies))


def _with_arrow_types(data: Any, schema: Any, prefers_ntz: bool) -> Any:
    """Gives names the types of a classic session. Spark Connect has its own for times, and makes maps of dicts."""
    if not isinstance(schema, (list, tuple)) or len(schema) != len(data.columns):
        return schema

    fields = pa.Schema.from_pandas(data.set_axis(range(len(schema)), axis="columns"), preserve_index=False)
    if any(pa.types.is_struct(field.type) for field in fields):
        return None if list(schema) == list(map(str, data.columns)) else schema
    kinds = (from_arrow_type(field.type, prefers_ntz) for field in fields)
    return types.StructType([types.StructField(name, kind) for name, kind in zip(schema, kinds)])


def _would_change(value: Any, kind: Any) -> bool:
    """Arrow would cut off a fraction, or take a number for a time since 1970."""
    if isinstance(kind, types.StructType) and isinstance(value, dict):
        return any(_would_change(value.get(field.name), field.dataType) for field in kind)
    if isinstance(kind, types.StructType) and isinstance(value, (list, tuple)):
        return any(_would_change(part, field.dataType) for part, field in zip(value, kind))
    if isinstance(kind, types.ArrayType) and isinstance(value, (list, tuple, np.ndarray)):
        return any(_would_change(element, kind.elementType) for element in value)
    if isinstance(kind, types.MapType) and isinstance(value, dict):
        return any(_would_change(key, kind.keyType) or _would_change(own, kind.valueType) for key, own in value.items())

    # NaN is how pandas says NULL.
    if not isinstance(value, (int, float, Decimal, np.number)) or not math.isfinite(value):
        return False
    if isinstance(kind, types.IntegralType):
        return bool(value % 1)
    return isinstance(kind, (types.DateType, types.TimestampType))


@paused_gc()
def _to_table(session: Any, data: Any, schema: Any, verifies: bool) -> tuple[Any, Any]:
    from firesteel.worker.values import lenient

    if schema is None or isinstance(schema, (list, tuple)):
        struct = _infer(session, data, list(schema or ()))
        data = list(map(types._create_converter(struct), data))
        for index, name in enumerate(schema or ()):
            struct.fields[index].name = struct.names[index] = name
    elif isinstance(schema, types.DataType):
        struct = schema
        if not isinstance(schema, types.StructType):
            struct = types.StructType().add("value", schema)
            data = [(value,) for value in data]
        verify = types._make_type_verifier(struct)
        for row in data if verifies else ():
            verify(row)
        if CONVERTS_DECLARED_ROWS:
            data = list(map(types._create_converter(struct), data))
    else:
        raise PySparkTypeError(f"a schema is a StructType, its text or a list of names, not {type(schema).__name__}")

    rows = lenient(struct)(data)
    if not struct.fields:
        return pa.table({"rows": pa.nulls(len(rows))}).select([]), struct
    return pa.Table.from_arrays(rows.flatten(), names=struct.names), struct


def _infer(session: Any, rows: list[Any], names: list[str]) -> Any:
    if not rows:
        raise PySparkValueError(errorClass="CANNOT_INFER_EMPTY_SCHEMA", messageParameters={})

    values = session._client.get_configs(*(key for key, _ in INFERENCE.values()))
    flags = {name: True for (name, (_, on)), value in zip(INFERENCE.items(), values) if value.lower() == on}
    struct = functools.reduce(types._merge_type, (types._infer_schema(row, names or None, **flags) for row in rows))
    if types._has_nulltype(struct):
        raise PySparkValueError(errorClass="CANNOT_DETERMINE_TYPE", messageParameters={})
    return struct


def _frame_of(plain: Any, session: Any, table: Any, struct: Any) -> Any:
    relation = LocalRelation(table if len(table) else None, struct.json())
    if table.nbytes <= INLINE_BYTES_MAX:
        return DataFrame(relation, session)
    if not IS_SPARK_3:
        return plain(session, table, struct)

    from pyspark.sql.connect.plan import CachedLocalRelation

    return DataFrame(CachedLocalRelation(session._cache_local_relation(relation)), session)


def _in_nanoseconds(frame: Any) -> Any:
    for index, dtype in enumerate(frame.dtypes):
        if str(dtype) in ("datetime64[us]", "timedelta64[us]"):
            frame.isetitem(index, frame.iloc[:, index].dt.as_unit("ns"))
    return frame


def _to_pandas(plain: Any, self: Any) -> Any:
    session = self.sparkSession
    # Commands of Delta, and of the catalog in 3.5, run this way. They must not be asked for their schema.
    is_command = type(self._plan).__module__.startswith("delta.")
    if not is_own(session) or is_command or self._plan.to_proto(session.client).root.HasField("catalog"):
        return plain(self)
    if _uses_arrow(session) or not any(isinstance(field.dataType, OBJECT_TYPES) for field in self.schema):
        frame = plain(self)
        # Spark Connect leaves metrics there, which `to_parquet` cannot store.
        frame.attrs.clear()
        return _in_nanoseconds(frame) if IS_SPARK_3 else frame

    zone, structs = session._client.get_configs(TIME_ZONE, "spark.sql.execution.pandas.structHandlingMode")
    converter = functools.partial(
        _create_converter_to_pandas,
        timezone=zone,
        struct_in_pandas="row" if structs == "legacy" else structs,
        error_on_duplicated_field_names=False,
        timestamp_utc_localized=False,
    )
    frame = pd.DataFrame.from_records(self.collect(), columns=self.columns)
    pairs = zip(self.schema, frame.items())
    return pd.concat([converter(field.dataType, field.nullable)(column) for field, (_, column) in pairs], axis=1)
