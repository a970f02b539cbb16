"""The names under which people import what the thin client lacks. Our modules load when one of them is first asked for."""

from __future__ import annotations

import functools
import importlib
import sys
from types import ModuleType
from typing import Any

import pyspark

from firesteel.release import IS_SPARK_3

CONTEXT = {
    "SparkContext": "firesteel.context",
    "SparkConf": "pyspark.conf",
    "SparkFiles": "firesteel.rdd.sent_files",
}
RDD = {
    "RDD": "firesteel.rdd.api",
    "RDDBarrier": "firesteel.rdd.barrier",
    "PipelinedRDD": "firesteel.rdd.api",
    "Partitioner": "firesteel.rdd.shuffle",
    "portable_hash": "firesteel.rdd.shuffle",
    "BoundedFloat": "firesteel.rdd.numbers",
    "PythonEvalType": "pyspark.util",
    "StorageLevel": "pyspark.storagelevel",
}
BROADCAST = {"Broadcast": "firesteel.rdd.broadcast"}
FILES = {"SparkFiles": CONTEXT["SparkFiles"]}
MODULES = {"context": CONTEXT, "rdd": RDD, "broadcast": BROADCAST, "files": FILES}
TOP = {
    **CONTEXT,
    **BROADCAST,
    "RDD": RDD["RDD"],
    "RDDBarrier": RDD["RDDBarrier"],
    "SQLContext": "pyspark.sql",
    "HiveContext": "pyspark.sql",
}
# The modules of `pyspark.sql.classic`.
CLASSIC = {
    "dataframe": dict.fromkeys(
        ["DataFrame", "DataFrameNaFunctions", "DataFrameStatFunctions"], "pyspark.sql.connect.dataframe"
    ),
    "column": {
        "Column": "pyspark.sql.connect.column",
        **dict.fromkeys(["_to_seq", "_to_java_column"], "firesteel.jvm.objects"),
    },
    "window": dict.fromkeys(["Window", "WindowSpec"], "pyspark.sql.connect.window"),
    "table_arg": {"TableArg": "pyspark.sql.connect.table_arg"},
}


@functools.cache
def install() -> None:
    if IS_SPARK_3:
        return

    if "pyspark.core" not in sys.modules:
        classic = _add(pyspark.sql, "classic", {})
        for name, names in CLASSIC.items():
            _add(classic, name, names)
    _offer(pyspark, TOP)
    # The full PySpark has a `core` of its own, which needs a JVM. Where that is imported, PySpark relies on it.
    parents = [pyspark] if "pyspark.core" in sys.modules else [pyspark, _add(pyspark, "core", {})]
    for parent in parents:
        for name, names in MODULES.items():
            _add(parent, name, names)
    top = vars(pyspark)
    top["__all__"] = [name for name in top["__all__"] if name in TOP or name in top]


def _add(parent: ModuleType, name: str, names: dict[str, str]) -> ModuleType:
    module = ModuleType(f"{parent.__name__}.{name}")
    vars(module).update(__all__=list(names), __path__=[])
    _offer(module, names)
    sys.modules[module.__name__] = vars(parent)[name] = module
    return module


def _offer(module: ModuleType, names: dict[str, str]) -> None:
    for name in names:
        vars(module).pop(name, None)
    vars(module)["__getattr__"] = functools.partial(_find, module.__name__, names)


def _find(module: str, names: dict[str, str], name: str) -> Any:
    if name not in names:
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    return getattr(importlib.import_module(names[name]), name)
