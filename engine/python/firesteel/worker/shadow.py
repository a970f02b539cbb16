"""Keeps a function on a cluster from reading a real file that the script has changed in its shadow."""

from __future__ import annotations

import os
import sys
from typing import Any

# Python's audit events whose first argument is a path.
READS = {"open", "sqlite3.connect"}

_changed: set[str] = set()


class ShadowedFileError(BaseException):
    """It is no `Exception`, so that a function does not take it for a missing file and go on."""

    def __init__(self, path: str) -> None:
        super().__init__(
            f"a shadow run refuses a function that reads {path}, because the workers do not see what the script has "
            "written there; send that file with addFile, or use --master 'local[*]'"
        )


def guard(environment: dict[str, Any], function: bytes) -> None:
    changed = environment["shadowed_files"]
    if changed and not _changed:
        sys.addaudithook(_check)
    _changed.update(changed)

    # Libraries in C raise no event, so a function may not even name such a file.
    for path in changed:
        name = os.path.basename(path)
        if "." in name and name not in environment["files"] and os.fsencode(name) in function:
            raise ShadowedFileError(path)


def _check(event: str, arguments: tuple[Any, ...]) -> None:
    if event in READS and isinstance(arguments[0], (str, bytes, os.PathLike)):
        path = os.path.realpath(os.fsdecode(arguments[0]))
        if path in _changed:
            raise ShadowedFileError(path)
