"""Asks the engine's parser and tables (`engine/src/spark/check.rs`), and weighs what they say."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Iterator
from typing import Any

from pyspark.sql import functions
from pyspark.version import __version__

from firesteel.check.findings import PLACEHOLDER, EngineQuestion, Finding, Severity, Uses

NOT_REGISTERED = "is neither built in nor registered in these files"


def ask_engine(program: str, uses: Uses) -> list[list[dict[str, Any]]]:
    """Returns the remarks on each question. Settings may hold secrets, so the questions go through a pipe."""
    questions = [question.fields for question in uses.questions]
    text = json.dumps({"spark_version": __version__, "questions": questions}, ensure_ascii=False)
    request = text.encode(errors="replace")
    answer = subprocess.run([program, "check-source"], input=request, stdout=subprocess.PIPE, check=True)
    return list(json.loads(answer.stdout))


def engine_findings(uses: Uses, answers: list[list[dict[str, Any]]]) -> Iterator[Finding]:
    defined = {remark["subject"] for remarks in answers for remark in remarks if remark["kind"] == "defined_function"}
    known = {_last_part(name) for name in defined | uses.registered_functions}

    for question, remarks in zip(uses.questions, answers, strict=True):
        for remark in remarks:
            kind = remark["kind"]
            name = remark["subject"]
            if not _counts(remark, question, known):
                continue

            severity: Severity = "warning" if kind == "warning" else "refused"
            message = remark["message"]
            if kind == "missing_function" and not hasattr(functions, name.lower()):
                # A catalog, a jar or another module may have it.
                severity, message = "unknown", f"the function {name.lower()} {NOT_REGISTERED}"
            if kind == "missing_format" and uses.registers_formats and "." not in name:
                severity, message = "unknown", f"the format {name} may be a data source of these files"

            yield Finding(severity, message, question.place.below(remark["line"] - 1 if question.has_own_lines else 0))


def _counts(remark: dict[str, Any], question: EngineQuestion, known_functions: set[str]) -> bool:
    if remark["kind"] == "defined_function" or PLACEHOLDER in remark["message"].lower():
        return False
    if remark["kind"] == "missing_format":
        # Each option is a question of its own, beside the one about the format.
        return not question.fields.get("options")
    if remark["subject"]:
        return _last_part(remark["subject"]) not in known_functions
    return not question.is_uncertain


def _last_part(name: str) -> str:
    return name.rpartition(".")[2].lower()
