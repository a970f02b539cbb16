"""What scripts reach into the JVM for, done in Python. The parts load when a script first uses them."""

from __future__ import annotations

import importlib
import sys
from typing import Any

from firesteel.imports import on_import
from firesteel.jvm.objects import is_instance_of


def install() -> None:
    from pyspark.sql.connect.catalog import Catalog
    from pyspark.sql.connect.column import Column
    from pyspark.sql.connect.dataframe import DataFrame
    from pyspark.sql.connect.session import SparkSession

    DataFrame._jdf = _Handle("Dataset")
    Column._jc = _Handle("JavaColumn")
    SparkSession._jsparkSession = _Handle("JavaSession")
    Catalog._jcatalog = property(lambda catalog: catalog._sparkSession._jsparkSession.catalog())
    SparkSession._jconf = _Handle("SqlConf")
    if java_gateway := sys.modules.get("py4j.java_gateway"):
        vars(java_gateway)["is_instance_of"] = is_instance_of
    on_import("py4j.java_gateway", _load_java_gateway)
    on_import("delta.tables", _load_delta)
    on_import("pyspark.streaming.context", _load_dstreams)


class _Handle:
    """Unlike a property, it lets a subclass or a test assign its own."""

    def __init__(self, class_name: str) -> None:
        self._class_name = class_name

    def __get__(self, instance: Any, owner: Any = None) -> Any:
        if instance is None:
            return self
        return getattr(importlib.import_module("firesteel.jvm.sql"), self._class_name)(instance)


def _load_java_gateway(load: Any, module: Any) -> None:
    load(module)
    module.is_instance_of = is_instance_of


def _load_delta(load: Any, module: Any) -> None:
    load(module)
    keep_delta_classic()


def keep_delta_classic() -> None:
    """With a driver of our own, delta-spark 4 keeps to its classic classes, as 3 always does.

    A new session calls this too: if `delta` is what first imports PySpark, it is loading before our hook exists.
    """
    from firesteel.binding import own_session

    if module := sys.modules.get("delta.tables"):
        vars(module)["is_remote"] = lambda: own_session() is None


def _load_dstreams(load: Any, module: Any) -> None:
    load(module)
    from firesteel.dstreams import context

    context.install()
    module.StreamingContext = context.StreamingContext
