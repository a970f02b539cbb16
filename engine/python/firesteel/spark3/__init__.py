"""Gives PySpark 3.5 what the rest of this package expects of 4.0, and mends its client of Spark Connect.

This file is for scripts and executors alike. The others need gRPC.
"""

from __future__ import annotations

import functools
import importlib.util
import re
import sys
from types import ModuleType
from typing import Any

from firesteel.imports import on_import
from firesteel.patching import rebind, wrap

KEYWORDS = {"errorClass": "error_class", "messageParameters": "message_parameters"}


class LooseVersion(tuple[int, ...]):
    """As much of distutils' class as PySpark needs to compare the versions of pandas and pyarrow."""

    __slots__ = ()

    def __new__(cls, version: str) -> Any:
        return super().__new__(cls, map(int, re.findall(r"\d+", version)))


def before_pyspark() -> None:
    # Python 3.12 has distutils only through setuptools.
    if sys.modules.get("distutils") is None and importlib.util.find_spec("distutils") is None:
        sys.modules["distutils.version"] = version = ModuleType("distutils.version")
        vars(version)["LooseVersion"] = LooseVersion

    on_import("pyspark.cloudpickle.cloudpickle", _load_cloudpickle)
    on_import("pyspark.sql.utils", _load_utils)
    on_import("pyspark.sql.connect.utils", _load_connect_utils)


def _load_cloudpickle(load: Any, module: Any) -> None:
    """It takes a private function from `pickle`, whose arguments and result Python 3.14 has changed."""
    load(module)
    module._getattribute = _attribute_and_parent


def _attribute_and_parent(module: ModuleType, name: str) -> tuple[Any, Any]:
    *path, last = name.split(".")
    parent = functools.reduce(getattr, path, module)
    return getattr(parent, last), parent


def _load_utils(load: Any, module: Any) -> None:
    load(module)
    module.is_remote = lambda: True


def _load_connect_utils(load: Any, module: Any) -> None:
    """The check imports distutils, which is slow."""
    load(module)
    module.check_dependencies = lambda name: None


def after_pyspark() -> None:
    from pyspark.errors import PySparkException

    wrap(PySparkException, "__init__", _with_keywords_of_spark_4)
    if importlib.util.find_spec("grpc") is None:
        # An executor needs only the conversions of values, which import the messages and do not use them.
        sys.modules["pyspark.sql.connect.proto"] = messages = ModuleType("pyspark.sql.connect.proto")
        vars(messages)["StorageLevel"] = None
    sys.modules["pyspark.sql.conversion"] = importlib.import_module("pyspark.sql.connect.conversion")


def _with_keywords_of_spark_4(plain: Any, *args: Any, **kwargs: Any) -> None:
    plain(*args, **{KEYWORDS.get(name, name): value for name, value in kwargs.items()})


def replace_core_classes() -> None:
    """3.5 imports its own `SparkContext` and `RDD` everywhere, so `names.py` cannot offer ours in their place."""
    from firesteel import names

    replacements = {}
    for module, offered in names.MODULES.items():
        theirs = vars(sys.modules[f"pyspark.{module}"])
        for name, place in offered.items():
            if place.startswith("firesteel.") and name in theirs:
                replacements[theirs[name]] = getattr(importlib.import_module(place), name)
    rebind(replacements)
