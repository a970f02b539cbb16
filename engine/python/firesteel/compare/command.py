"""What `firesteel compare` runs in place of a script."""

from __future__ import annotations

from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from firesteel import own_command
from firesteel.compare import report
from firesteel.compare.comparison import CompareOptions, compare_tables
from firesteel.compare.results import Tolerance

READER_HINT = "--format and --option, as in --option sep=';' or --option multiLine=true, say how files are read"


def answer(request: dict[str, Any]) -> own_command.Report:
    tolerance = Tolerance(request["rtol"], request["atol"])
    options = CompareOptions(request["key"], request["ignore"], tolerance, request["format"], dict(request["option"]))
    try:
        found = compare_tables(SparkSession.builder.getOrCreate(), request["a"], request["b"], options)
    except PySparkException as error:
        is_about_text = any(word in str(error).lower() for word in ("csv", "json"))
        raise own_command.CommandError(str(error).strip(), READER_HINT if is_about_text else "") from error

    return own_command.Report(
        found.verdict != "same", report.as_text(found), report.as_json(found), report.as_page(found)
    )
