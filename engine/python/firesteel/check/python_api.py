"""Looks up what a script names in PySpark and in our stand-ins for the JVM. It calls none of it."""

from __future__ import annotations

import functools
import importlib
import inspect
import re
from collections.abc import Iterator
from typing import Any

from pyspark.sql import SparkSession
from pyspark.sql.connect import functions

from firesteel.check.findings import EngineQuestion, Finding, PythonUse, Uses
from firesteel.jvm.objects import NoJvmError, no_jvm
from firesteel.jvm.view import Package
from firesteel.rdd import missing


def function_questions(uses: Uses) -> Iterator[EngineQuestion]:
    """For each function of `pyspark.sql.functions` that sends its own name to the engine."""
    for use in uses.python:
        if use.root == "call" and use.path[:-1] == ("pyspark", "sql", "functions"):
            name = use.path[-1]
            code = getattr(inspect.unwrap(getattr(functions, name, len)), "__code__", None)
            if code and name in code.co_consts and any(called.startswith("_invoke_") for called in code.co_names):
                yield EngineQuestion(use.place, {"kind": "function", "name": name})


def python_findings(spark: SparkSession, uses: Uses) -> Iterator[Finding]:
    handles = {"_jvm": spark._jvm, "_jsc": spark._jsc, "_jsparkSession": spark._jsparkSession}
    handles["_jdf"] = spark.range(0)._jdf
    for pattern in sorted(uses.java_imports):
        handles["_jvm"]._import(pattern)

    for use in uses.python:
        if use.root in handles:
            refusal = _jvm_refusal(handles[use.root], use)
        elif use.root in ("SparkContext", "RDD"):
            refusal = _method_refusal(use.root, use.path[0])
        else:
            refusal = _pyspark_refusal(use.path, is_call=use.root == "call")
        if refusal:
            yield Finding("warning" if use.is_guarded else "refused", refusal, use.place)


def _jvm_refusal(handle: Any, use: PythonUse) -> str | None:
    try:
        found = functools.reduce(getattr, use.path, handle)
    except NoJvmError as error:
        return str(error)
    except AttributeError:
        return str(no_jvm(".".join(use.path)))
    return str(no_jvm(found._java_class)) if isinstance(found, Package) else None


def _method_refusal(owner: str, name: str) -> str | None:
    """The receiver is only guessed, so a name counts only if there is a reason for its absence."""
    if hasattr(getattr(importlib.import_module("pyspark"), owner), name) or missing.reason(name) is None:
        return None
    return (
        str(missing.attribute(owner, name)) if owner == "SparkContext" or name.endswith(("File", "Dataset")) else None
    )


@functools.cache
def _pyspark_refusal(path: tuple[str, ...], is_call: bool) -> str | None:
    if path[:2] == ("pyspark", "streaming") and "KinesisUtils" in path:
        return str(no_jvm("streaming.KinesisUtils")) if is_call else None

    found: Any = importlib.import_module("pyspark")
    for count, name in enumerate(path[1:], 2):
        try:
            has_name = not inspect.ismodule(found) or hasattr(found, name)
            found = getattr(found, name) if has_name else importlib.import_module(".".join(path[:count]))
        except ModuleNotFoundError as error:
            # A package that PySpark needs may be where the job runs.
            is_of_pyspark = (error.name or "").startswith("pyspark")
            return f"this PySpark has no {'.'.join(path[:count])}" if is_of_pyspark else None
        except (ImportError, AttributeError):
            return None
    return _mllib_refusal(found) if is_call and path[1:2] == ("mllib",) else None


def _mllib_refusal(called: Any) -> str | None:
    if not inspect.isroutine(called):
        return None

    from firesteel.ml.mllib import FUNCTIONS

    owner = getattr(called, "__self__", None)
    # A `train` usually calls the JVM through a helper of its class.
    source = inspect.getsource(owner if inspect.isclass(owner) and called.__name__.startswith("train") else called)
    names = re.findall(r'callMLlibFunc\(\s*"(\w+)"', source)
    return str(no_jvm(f"PythonMLLibAPI.{names[0]}")) if names and not FUNCTIONS.keys() & names else None
