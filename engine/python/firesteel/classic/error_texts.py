"""Spark's own wording of an error, which programs and their tests search for. A full PySpark has it in a jar."""

from __future__ import annotations

import contextlib
import functools
import json
import re
import zipfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pyspark

from firesteel.release import IS_SPARK_3

TEMPLATES = "error/error-classes.json" if IS_SPARK_3 else "error/error-conditions.json"


@functools.cache
def _templates() -> Any:
    for path in Path(pyspark.__path__[0], "jars").glob("spark-common-utils_*.jar"):
        with contextlib.suppress(OSError, KeyError, ValueError, zipfile.BadZipFile), zipfile.ZipFile(path) as jar:
            return json.loads(jar.read(TEMPLATES))
    return {}


def spark_message(condition: str, parameters: Mapping[str, str]) -> str | None:
    """`None` if this PySpark lacks the condition, or the error lacks one of its parameters."""
    name, _, subclass = condition.partition(".")
    try:
        entries = [_templates()[name]]
        if subclass:
            entries.append(entries[0]["subClass"][subclass])

        template = " ".join("\n".join(entry["message"]) for entry in entries)
        return f"[{condition}] " + re.sub(r"<([\w-]+)>", lambda found: parameters[found[1]], template)
    except KeyError:
        return None
