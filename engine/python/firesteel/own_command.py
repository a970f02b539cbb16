"""The side of `firesteel compare` and `check` in the exchange of `submit/src/own_command.rs`.

The first argument is a directory with `request.json`, and gets `answer.json`. A finding is no failure of the application,
so the exit code does not tell it.
"""

from __future__ import annotations

import dataclasses
import importlib
import json
import sys
from pathlib import Path


class CommandError(Exception):
    """The command cannot give an answer. The message names the cause, and the hint a way out."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message)
        self.hint = hint


@dataclasses.dataclass(frozen=True)
class Report:
    # Whether the tables differ, or something would be refused.
    has_found: bool
    text: str
    json: str
    page: str = ""
    # Whether a part of the answer is missing.
    is_incomplete: bool = False


def serve(module: str) -> None:
    """The module has `answer(request) -> Report`. It is imported here, so that a missing PySpark is told without a traceback."""
    directory = Path(sys.argv[1])
    request = json.loads((directory / "request.json").read_bytes())
    try:
        result = {"Report": dataclasses.asdict(importlib.import_module(module).answer(request))}
    except ImportError as error:
        result = {"Failed": {"message": str(error), "hint": ""}}
    except CommandError as error:
        result = {"Failed": {"message": str(error), "hint": error.hint}}
    (directory / "answer.json").write_bytes(json.dumps(result, ensure_ascii=False).encode(errors="replace"))
