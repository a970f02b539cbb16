"""`pyspark.ml` and `pyspark.mllib` as classic Spark has them. Each part loads with the module that it changes."""

from __future__ import annotations

import functools
import importlib
from typing import Any

from firesteel.imports import on_import
from firesteel.release import IS_SPARK_3


def install() -> None:
    if not IS_SPARK_3:
        importlib.import_module("firesteel.ml.connect").install()
    parts = ["spark3.ml", "ml.classic"] if IS_SPARK_3 else ["ml.classic"]
    on_import("pyspark.ml", functools.partial(_load, [*parts, "ml.defaults", "ml.searches"]))
    on_import("pyspark.mllib.common", functools.partial(_load, ["ml.mllib"]))


def _load(parts: list[str], load: Any, module: Any) -> None:
    load(module)
    for part in parts:
        importlib.import_module(f"firesteel.{part}").install()
