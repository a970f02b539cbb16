"""Opens a table by its name or its path, and finds out what format the files have."""

from __future__ import annotations

import csv
import os
import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote

from pyspark.errors import ParseException
from pyspark.sql import DataFrame, SparkSession
from pyspark.sql import functions as F

from firesteel.compare.results import TableSummary
from firesteel.own_command import CommandError

LAKE_DIRECTORIES = {
    "delta": {"_delta_log"},
    "hudi": {".hoodie"},
    "paimon": {"schema", "snapshot"},
    "iceberg": {"metadata"},
}
EXTENSIONS = {
    **{name: name for name in ("parquet", "orc", "avro", "csv", "json")},
    "tsv": "csv",
    "jsonl": "json",
    "ndjson": "json",
    "txt": "text",
}
# As `saveAsTextFile` names its files.
RDD_PART = re.compile(r"part-[0-9]+(\.gz|\.bz2)?$")
SEPARATORS = ",;\t|"
# A lenient reader drops what it cannot parse, and with it the differences there. By default it also takes "" for NULL.
STRICT_OPTIONS = {
    "csv": {"mode": "FAILFAST", "multiLine": "true", "enforceSchema": "false", "nullValue": "\0"},
    "json": {"mode": "FAILFAST"},
}
# How Spark writes a float.
FLOAT_TEXT = r"^(-?[0-9]+\.[0-9]+(E-?[0-9]+)?|NaN|-?Infinity)$"


@dataclass
class Location:
    name: str
    # "table" for one of the catalog. `None` for a directory without data files.
    format: str | None
    partition_columns: list[str] | None = None
    first_file: str | None = None


@dataclass
class Table:
    summary: TableSummary
    # `None` if it has neither rows nor a schema.
    frame: DataFrame | None
    partition_columns: list[str] | None


def file_system_of(spark: SparkSession, name: str) -> tuple[Any, Any]:
    """Hadoop's `FileSystem` and `Path`."""
    path = spark._jvm.org.apache.hadoop.fs.Path(name)
    return path.getFileSystem(spark._jsc.hadoopConfiguration()), path


def exists(spark: SparkSession, name: str) -> bool:
    files, path = file_system_of(spark, name)
    return bool(files.exists(path))


def is_file(spark: SparkSession, name: str) -> bool:
    files, path = file_system_of(spark, name)
    return bool(files.getFileStatus(path).isFile())


def locate(spark: SparkSession, name: str, format_name: str | None) -> Location:
    files, path = file_system_of(spark, name)
    if not files.exists(path):
        return _catalog_table(spark, name)

    directories = {entry.getPath().getName() for entry in files.listStatus(path) if entry.isDirectory()}
    lake = next((lake for lake, marks in LAKE_DIRECTORIES.items() if marks <= directories), None)
    if format_name in LAKE_DIRECTORIES or (lake and not format_name):
        return Location(name, format_name or lake)

    first = next(_data_files(files, files.getFileStatus(path), []), None)
    if first is None:
        return Location(name, None)

    file, partition_columns = first
    extensions = (EXTENSIONS.get(part) for part in reversed(file.getName().lower().split(".")[1:]))
    format_name = format_name or next(filter(None, extensions), "text" if RDD_PART.match(file.getName()) else None)
    if format_name is None:
        raise CommandError(f"the name of {file} does not tell its format", "name it, as in --format parquet")
    return Location(name, format_name, partition_columns, str(file))


def _catalog_table(spark: SparkSession, name: str) -> Location:
    try:
        exists = "/" not in name and spark.catalog.tableExists(name)
    except ParseException:
        exists = False
    if not exists:
        raise CommandError(f"{name} is neither a path nor a table", "`firesteel sql -e 'SHOW TABLES'` lists the tables")
    return Location(name, "table", [column.name for column in spark.catalog.listColumns(name) if column.isPartition])


def _data_files(files: Any, status: Any, partition_columns: list[str]) -> Iterator[tuple[Any, list[str]]]:
    if status.isFile():
        if status.getLen() > 0:
            yield status.getPath(), partition_columns
        return

    entries = {entry.getPath().getName(): entry for entry in files.listStatus(status.getPath())}
    visible = {name: entry for name, entry in entries.items() if not _is_hidden(name)}
    for name, entry in visible.items():
        # Spark's readers skip it without a word, so its rows would not be compared.
        if entry.isDirectory() and "=" not in name:
            raise CommandError(f"{entry.getPath()} is a directory, but no partition", "compare each table by itself")

    for name, entry in visible.items():
        column = [unquote(name.partition("=")[0])] if entry.isDirectory() else []
        yield from _data_files(files, entry, partition_columns + column)


def _is_hidden(name: str) -> bool:
    return name.startswith(".") or (name.startswith("_") and "=" not in name)


def csv_options(first_lines: list[str]) -> dict[str, str]:
    """Pure. A line is a header if each table begins with it, and its fields look like names."""
    separator = max(SEPARATORS, key=first_lines[0].count)
    names = next(csv.reader(first_lines[:1], delimiter=separator), [])
    are_names = bool(names) and len(set(names)) == len(names) and all(re.match(r"\ufeff?[^\W\d]", n) for n in names)
    is_header = are_names and len({line.lstrip("\ufeff") for line in first_lines}) == 1
    return {"sep": separator, "header": str(is_header).lower()}


def open_tables(spark: SparkSession, locations: list[Location], options: dict[str, str]) -> list[Table]:
    csv_files = [location.first_file for location in locations if location.format == "csv"]
    first_lines = [row[0] for file in csv_files for row in spark.read.text(file).head(1)]
    guessed = csv_options(first_lines) if first_lines else {}
    given = {"sep" if name.lower() == "delimiter" else name.lower() for name in options}
    guessed = {name: value for name, value in guessed.items() if name not in given}

    tables = [
        open_table(spark, place, {**guessed, **options} if place.format == "csv" else options) for place in locations
    ]
    if len(csv_files) == 2:
        find_floats(tables)
    return tables


def open_table(spark: SparkSession, location: Location, options: dict[str, str]) -> Table:
    summary = TableSummary(location.name, location.format or "no data files", options)
    if location.format is None:
        return Table(summary, None, None)

    reader = spark.read.options(**STRICT_OPTIONS.get(location.format, {}))
    if location.format in ("parquet", "orc"):
        # Otherwise a column that only some files have would go unseen.
        reader = reader.option("mergeSchema", "true")
    reader = reader.options(**options)
    frame = reader.table(location.name) if location.format == "table" else reader.load(location.name, location.format)

    partition_columns = location.partition_columns
    if location.format == "delta":
        address = location.name if ":/" in location.name else os.path.abspath(location.name)
        detail = spark.sql(f"DESCRIBE DETAIL delta.`{address.replace('`', '``')}`")
        partition_columns = list(detail.collect()[0].partitionColumns)
    return Table(summary, frame, partition_columns)


def find_floats(tables: list[Table]) -> None:
    """CSV is compared as text, because inferred types would make 007 and 7 equal. Only floats get their type, for the tolerance.

    A column of decimals looks the same, but has one number of digits behind the point.
    """
    frames = [table.frame for table in tables if table.frame is not None]
    if len(frames) < 2 or frames[0].columns != frames[1].columns:
        return

    names = frames[0].columns
    aliases = [f"c{index}" for index in range(len(names))]
    frames = [frame.toDF(*aliases) for frame in frames]
    texts = [alias for alias in aliases if all(dict(frame.dtypes)[alias] == "string" for frame in frames)]
    if not texts:
        return

    def is_float(alias: str) -> Any:
        digits = F.length(F.substring_index(alias, ".", -1))
        return F.bool_and(F.col(alias).rlike(FLOAT_TEXT)) & (F.min(digits) != F.max(digits)) & (F.max(digits) > 6)

    found = frames[0].select(texts).union(frames[1].select(texts)).agg(*map(is_float, texts)).collect()[0]
    floats = {alias: F.col(alias).cast("double") for alias, is_one in zip(texts, found, strict=True) if is_one}
    for table, frame in zip(tables, frames, strict=True):
        table.frame = frame.withColumns(floats).toDF(*names) if floats else table.frame
