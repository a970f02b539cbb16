"""What `firesteel compare` runs in place of a script. Its argument is the directory of `submit/src/compare.rs`.

It reads `request.json` there and writes `answer.json`. A difference is no failure of the application, so it is not told by the exit code.
"""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Any

from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

from firesteel.compare import report
from firesteel.compare.comparison import CompareOptions, compare_tables
from firesteel.compare.results import CompareError, Tolerance

READER_HINT = "--format and --option, as in --option sep=';' or --option multiLine=true, say how files are read"


def answer(request: dict[str, Any]) -> dict[str, Any]:
    tolerance = Tolerance(request["rtol"], request["atol"])
    options = CompareOptions(request["key"], request["ignore"], tolerance, request["format"], dict(request["option"]))
    try:
        comparison = compare_tables(SparkSession.builder.getOrCreate(), request["a"], request["b"], options)
    except CompareError as error:
        return {"Failed": {"message": str(error), "hint": error.hint}}
    except PySparkException as error:
        is_about_text = any(word in str(error).lower() for word in ("csv", "json"))
        return {"Failed": {"message": str(error).strip(), "hint": READER_HINT if is_about_text else ""}}

    reports = {
        "text": report.as_text(comparison),
        "page": report.as_page(comparison),
        "json": report.as_json(comparison),
    }
    return {"Compared": {"is_same": comparison.verdict == "same", **reports}}


def main() -> None:
    directory = Path(sys.argv[1])
    request = json.loads((directory / "request.json").read_bytes())
    (directory / "answer.json").write_text(json.dumps(answer(request)), encoding="ascii")


if __name__ == "__main__":
    main()
