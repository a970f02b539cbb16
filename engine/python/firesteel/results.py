"""Less work for PySpark's client in `collect()` and `toPandas()`. The results stay the same."""

from __future__ import annotations

import functools
from typing import Any

import pandas as pd
import pyarrow as pa
from pyspark.sql.connect.client import core
from pyspark.sql.conversion import ArrowTableToRowsConversion
from pyspark.sql.types import StringType

from firesteel import paused_gc

SAMPLE_ROWS = 10_000


def install() -> None:
    ArrowTableToRowsConversion.convert = staticmethod(paused_gc()(ArrowTableToRowsConversion.convert))
    # pandas 3 keeps texts in Arrow's form.
    if hasattr(core, "_convert_arrow_table_to_pandas") and pd.__version__.startswith("2."):
        core._convert_arrow_table_to_pandas = _without_interning(core._convert_arrow_table_to_pandas)


def _rarely_repeats(column: Any) -> bool:
    return len(column.slice(0, SAMPLE_ROWS).unique()) > 0.95 * SAMPLE_ROWS


def _without_interning(convert: Any) -> Any:
    """PyArrow makes one object of equal texts. Where nearly all differ, looking for them takes most of the time."""

    @functools.wraps(convert)
    def wrapper(arrow_table: Any, schema: Any, **options: Any) -> Any:
        texts = {}
        for at, field in enumerate(schema.fields):
            if isinstance(field.dataType, StringType) and _rarely_repeats(arrow_table[at]):
                texts[at] = arrow_table[at]
                arrow_table = arrow_table.set_column(at, field.name, pa.nulls(len(arrow_table)))
        frame = convert(arrow_table=arrow_table, schema=schema, **options)
        for at, column in texts.items():
            frame.isetitem(at, column.to_pandas(deduplicate_objects=False))
        return frame

    return wrapper
