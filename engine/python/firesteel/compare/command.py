"""What `firesteel compare` runs in place of a script."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from firesteel import own_command
from firesteel.compare import manifest, report, shadow
from firesteel.compare.comparison import CompareOptions, compare_tables
from firesteel.compare.exports import Exports
from firesteel.compare.results import Comparison, ShadowResult, Tolerance

READER_HINT = "--format and --option, as in --option sep=';' or --option multiLine=true, say how files are read"


def answer(request: dict[str, Any]) -> own_command.Report:
    tolerance = Tolerance(request["rtol"], request["atol"])
    options = CompareOptions(
        request["key"], request["ignore"], tolerance, request["format"], dict(request["option"]), request["skip"]
    )
    if request["shadow"]:
        return _answer_for_shadow(request["shadow"], options)

    try:
        found = compare_tables(SparkSession.builder.getOrCreate(), request["a"], request["b"], options)
    except PySparkException as error:
        is_about_text = any(word in str(error).lower() for word in ("csv", "json"))
        raise own_command.CommandError(str(error).strip(), READER_HINT if is_about_text else "") from error

    return _report(found)


def _answer_for_shadow(step: dict[str, Any], options: CompareOptions) -> own_command.Report:
    directory = Path(step["directory"])
    exports = Exports(Path(step["exports"]), step["exports_url"])
    jobs = manifest.parse((directory / "manifest.jsonl").read_text(encoding="utf-8").split("\n")[:-1])
    spark = shadow.session(jobs)
    if step["is_inside"]:
        shadow.export(spark, jobs, exports, options)
        return own_command.Report(False, "", "")

    try:
        return _report(shadow.compare_outputs(spark, jobs, directory, exports, options))
    finally:
        exports.remove(spark)


def _report(found: Comparison | ShadowResult) -> own_command.Report:
    forms = (report.as_text(found), report.as_json(found), report.as_page(found))
    return own_command.Report(found.verdict == "different", *forms, is_incomplete=found.verdict == "incomplete")
