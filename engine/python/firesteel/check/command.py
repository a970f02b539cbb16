"""What `firesteel check` runs in place of a script."""

from __future__ import annotations

import warnings
from pathlib import Path
from typing import Any

from pyspark.sql import SparkSession

from firesteel import own_command
from firesteel.check import report
from firesteel.check.engine import ask_engine, engine_findings
from firesteel.check.findings import Uses
from firesteel.check.python_api import function_questions, python_findings
from firesteel.check.sources import SCANNERS, find_files, scan_file


def check_paths(paths: list[str], engine: str) -> tuple[list[str], list[report.Cause]]:
    uses = Uses()
    files = list(dict.fromkeys(file for path in paths for file in find_files(Path(path), uses)))
    for file in files:
        scan_file(file, uses)

    uses.questions += function_questions(uses)
    findings = [*uses.findings, *engine_findings(uses, ask_engine(engine, uses))]
    findings += python_findings(SparkSession.builder.getOrCreate(), uses)
    return list(map(str, files)), report.group_by_cause(findings)


def answer(request: dict[str, Any]) -> own_command.Report:
    # Those of the users' escape sequences, and of PySpark's old modules.
    warnings.simplefilter("ignore")
    files, causes = check_paths(request["paths"], request["engine"])
    if not files:
        raise own_command.CommandError("there is no file to check", f"it reads {', '.join(SCANNERS)}")

    has_found = any(cause.severity == "refused" for cause in causes)
    return own_command.Report(
        has_found, report.as_text(files, causes, request["shows_all"]), report.as_json(files, causes)
    )
