"""Less work for PySpark's client in `collect()` and `toPandas()`. The results stay the same."""

from __future__ import annotations

import functools
import time
import warnings
from typing import Any

import numpy as np
import pandas as pd
import pyarrow as pa
import pyarrow.compute as pc
from pyspark.sql import types
from pyspark.sql.connect.client import core
from pyspark.sql.conversion import ArrowTableToRowsConversion

from firesteel import paused_gc

SAMPLE_ROWS = 10_000
#: Fewer rows are converted before NumPy has begun.
BULK_ROWS_MIN = 500
#: pandas warns of a "fragmented" frame when one with over 100 blocks gets another column.
SEPARATE_COLUMNS_MAX = 30
SECONDS_PER_DAY = 86_400
#: Every system has a local time for these days, and Python a date.
ORDINARY_DAYS = (np.datetime64("1970-01-03"), np.datetime64("2999-01-01"))
PYTHON_DAYS = (np.datetime64("0001-01-01"), np.datetime64("9999-12-31"))
PLAIN_TYPES = (types.BooleanType, types.IntegralType, types.FloatType, types.DoubleType, types.StringType)


def install() -> None:
    ArrowTableToRowsConversion.convert = staticmethod(paused_gc()(_by_columns(ArrowTableToRowsConversion.convert)))
    # pandas 3 keeps texts in Arrow's form.
    if hasattr(core, "_convert_arrow_table_to_pandas") and pd.__version__.startswith("2."):
        core._convert_arrow_table_to_pandas = _with_plain_texts(core._convert_arrow_table_to_pandas)
    if not pd.__version__.startswith(("1.", "2.")):
        core.SparkConnectClient.to_pandas = _with_one_warning(core.SparkConnectClient.to_pandas)


def _with_one_warning(plain: Any) -> Any:
    message = "PySpark does not fully support pandas 3, and toPandas gives its types, such as `str` for `object`"
    warn = functools.cache(lambda: warnings.warn_explicit(message, FutureWarning, "pyspark", 0))

    @functools.wraps(plain)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        warn()
        return plain(*args, **kwargs)

    return wrapper


def _by_columns(convert: Any) -> Any:
    """PyArrow makes an object of its own for each date, timestamp and decimal first, and a `Row` takes three calls in Python."""

    @functools.wraps(convert)
    def wrapper(table: Any, schema: Any, **options: Any) -> Any:
        if table.num_rows < BULK_ROWS_MIN or not schema.fields or options.get("return_as_tuples"):
            return convert(table, schema, **options)

        columns = []
        for at, field in enumerate(schema.fields):
            values = _in_bulk(table[at], field.dataType)
            if values is None:
                values = [row[0] for row in convert(table.select([at]), types.StructType([field]), **options)]
            columns.append(values)

        names = schema.fieldNames()
        rows = list(map(functools.partial(tuple.__new__, types.Row), zip(*columns)))
        for row in rows:
            row.__dict__["__fields__"] = names
        return rows

    return wrapper


def _in_bulk(column: Any, data_type: Any) -> Any:
    """The list of its values. None if PySpark has to convert them."""
    if isinstance(data_type, PLAIN_TYPES):
        return column.to_pylist()
    if isinstance(data_type, types.DecimalType) and pa.types.is_decimal(column.type):
        return column.to_numpy().tolist()

    is_instant = isinstance(data_type, types.TimestampType) and bool(getattr(column.type, "tz", None))
    is_local = isinstance(data_type, (types.DateType, types.TimestampNTZType))
    if is_instant and column.type.unit == "us" and _is_within(column, ORDINARY_DAYS):
        instants = column.to_numpy()
        return (instants + _utc_offsets(instants)).tolist()
    if is_local and column.type in (pa.date32(), pa.timestamp("us")) and _is_within(column, PYTHON_DAYS):
        return column.to_numpy().tolist()
    return None


def _is_within(column: Any, days: tuple[Any, Any]) -> bool:
    unit, integers = ("D", pa.int32()) if column.type == pa.date32() else ("us", pa.int64())
    bounds = pc.min_max(column.cast(integers)).as_py()
    first, last = (int(day.astype(f"datetime64[{unit}]").astype(np.int64)) for day in days)
    return bounds["min"] is not None and first <= bounds["min"] and bounds["max"] <= last


def _utc_offsets(instants: Any) -> Any:
    """Of this process's time zone, which is asked about single instants only on days on which its offset changes."""
    seconds = np.where(np.isnat(instants), ORDINARY_DAYS[0], instants).astype("datetime64[s]").astype(np.int64)
    days, day_of_row = np.unique(seconds // SECONDS_PER_DAY, return_inverse=True)

    def offsets_at(moments: Any) -> Any:
        return np.array([time.localtime(moment).tm_gmtoff for moment in moments.tolist()], np.int64)

    at_start = offsets_at(days * SECONDS_PER_DAY)
    changes = (at_start != offsets_at((days + 1) * SECONDS_PER_DAY))[day_of_row]
    offsets = at_start[day_of_row]
    offsets[changes] = offsets_at(seconds[changes])
    return offsets.astype("timedelta64[s]")


def _rarely_repeats(column: Any) -> bool:
    return len(column.slice(0, SAMPLE_ROWS).unique()) > 0.95 * SAMPLE_ROWS


def _with_plain_texts(convert: Any) -> Any:
    """PySpark copies all texts twice more than it has to. And PyArrow makes one object of equal texts: where nearly all differ,
    looking for them takes most of the time."""

    @functools.wraps(convert)
    def wrapper(arrow_table: Any, schema: Any, **options: Any) -> Any:
        are_texts = [isinstance(field.dataType, types.StringType) for field in schema.fields]
        if arrow_table.num_rows < SAMPLE_ROWS or not any(are_texts) or options.get("self_destruct"):
            return convert(arrow_table=arrow_table, schema=schema, **options)

        columns = {}
        for at, field in enumerate(schema.fields):
            if are_texts[at]:
                columns[at] = arrow_table[at].to_pandas(deduplicate_objects=not _rarely_repeats(arrow_table[at]))
            else:
                alone = convert(arrow_table=arrow_table.select([at]), schema=types.StructType([field]), **options)
                columns[at] = alone.iloc[:, 0]

        frame = pd.DataFrame(columns, copy=False)
        frame.columns = pd.Index(schema.names)
        # A copy joins the columns of one type.
        return frame if len(columns) <= SEPARATE_COLUMNS_MAX else frame.copy()

    return wrapper
