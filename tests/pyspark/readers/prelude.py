"""What the statements of every input begin with."""

import os
import re
import sys
import tempfile
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from typing import Any

import pandas as pd
from pyspark.sql import DataFrame, SparkSession

spark = SparkSession.builder.getOrCreate()
create = spark.createDataFrame

# Python's own values cannot hold every year, or a key twice. So the engine writes each row as JSON.
ROW_OPTIONS = {
    "ignoreNullFields": "false",
    "timeZone": "UTC",
    "timestampFormat": "yyyy-MM-dd HH:mm:ss.SSSSSS",
    "timestampNTZFormat": "yyyy-MM-dd HH:mm:ss.SSSSSS",
}
AS_JSON = "to_json(struct(*), map({}))".format(", ".join(f"'{key}', '{value}'" for key, value in ROW_OPTIONS.items()))


def stored(content: bytes) -> str:
    handle, path = tempfile.mkstemp(dir=sys.argv[1], prefix="input")
    with os.fdopen(handle, "wb") as file:
        file.write(content)
    return path


def lines(frame: DataFrame) -> list[str]:
    """The schema and the rows. A time alone is read as one of today, which a recorded answer cannot have."""
    days = "|".join(str(datetime.now(UTC).date() + timedelta(days=days)) for days in range(-2, 3))
    rows = [re.sub(rf"({days})([ T][\d:.]+)?", "today", row[0]) for row in frame.selectExpr(AS_JSON).collect()]
    return [frame.schema.simpleString(), *rows]


def show(frame: DataFrame) -> None:
    print(*lines(frame), sep="\n")


def line_or_error(query: str) -> str:
    try:
        return " ".join(lines(spark.sql(query)))
    except Exception as error:  # noqa: BLE001
        condition = error.getCondition() if hasattr(error, "getCondition") else None
        return f"raises {condition or type(error).__name__}: {' '.join(str(error).split())[:200]}"


def show_each(expression: str, values: list[str]) -> None:
    """Prints a line for each value. They share one query unless that fails."""

    def query(some: list[str]) -> str:
        return f"SELECT {expression} AS x FROM VALUES ({'), ('.join(some)}) AS cells(v)"

    try:
        schema, *rows = lines(spark.sql(query(values)))
        print(*(f"{schema} {row}" for row in rows), sep="\n")
    except Exception:  # noqa: BLE001
        print(*(line_or_error(query([value])) for value in values), sep="\n")


def show_each_constant(expression: str, values: list[str]) -> None:
    print(*(line_or_error(f"SELECT {expression.replace('(v', '(' + value, 1)} AS x") for value in values), sep="\n")


def converted(convert: Callable[[str], Any], cell: str, otherwise: Any = None) -> Any:
    try:
        return convert(cell)
    except (ArithmeticError, ValueError):
        return otherwise


def moment(cell: str) -> datetime:
    """The digits of any spelling, in the order of ISO 8601."""
    year, month, day, hour, minute, second, micros, *_ = *map(int, re.findall(r"\d+", cell)), *[1] * 7
    year = year if 1700 < year < 2200 else 1990 + year % 30
    return datetime(year, month, day % 31, hour % 24, minute % 60, second % 60, micros % 10**6)


def series(cells: list[str], kind: str) -> Any:
    """A column of this kind with what can be made of the cells, and a missing value for each of the others."""
    floats = [converted(float, cell.replace(",", "")) for cell in cells]
    wholes = [converted(lambda text: int(float(text)) % 200 - 80, cell) for cell in cells]
    moments = [converted(moment, cell) if cell else None for cell in cells]
    objects: dict[str, list[Any]] = {
        "object": [cell or None for cell in cells],
        "mixed": [converted(int, cell, converted(float, cell, cell or float("nan"))) for cell in cells],
        "bytes": [cell.encode() for cell in cells],
        "decimals": [converted(Decimal, cell) for cell in cells],
        "lists": [[value, 1.5] for value in floats],
        "datetimes": moments,
        "dates": [value and value.date() for value in moments],
    }
    if kind in objects:
        return pd.Series(objects[kind], dtype=object)
    if kind == "guessed":
        return pd.Series([cell or None for cell in cells])
    if kind in ("string", "category"):
        return pd.Series(objects["object"], dtype=kind)
    if kind == "zoned":
        return pd.Series(moments, dtype="datetime64[us]").dt.tz_localize("UTC").dt.tz_convert("Europe/Vienna")
    if kind == "timedelta":
        return pd.to_timedelta(pd.Series(wholes, dtype="float64"), unit="h")
    if kind.startswith("datetime"):
        return pd.Series(moments, dtype="datetime64[us]").astype(kind)
    if kind.startswith("bool"):
        return pd.Series([len(cell) % 2 == 0 if cell else None for cell in cells], dtype=kind)
    if kind.lower().startswith("float"):
        return pd.Series(floats, dtype=kind)
    if kind.startswith("Int"):
        return pd.Series(wholes, dtype=kind)
    return pd.Series([value or 0 for value in wholes]).astype(kind)
