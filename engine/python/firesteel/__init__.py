"""What a PySpark script needs to run here as it stands. A driver puts this package on its script's path; the wheel installs it."""

import contextlib
import gc
import importlib.util
import os
import re
import sys
from collections.abc import Iterator
from importlib.machinery import PathFinder
from types import ModuleType
from typing import Any

OLDEST_PYSPARK = 4


def _keep_from_jvm() -> None:
    """The full PySpark would start a JVM. After this it behaves as the thin client does, if its `__init__` has not yet run."""
    vars(importlib.import_module("pyspark.util"))["_is_remote_only"] = True


@contextlib.contextmanager
def paused_gc() -> Iterator[None]:
    """New rows and modules are no garbage, and yet each few hundred objects start a collection."""
    if not gc.isenabled():
        yield
        return

    gc.disable()
    try:
        yield
    finally:
        gc.enable()


def import_thin_pyspark() -> None:
    """Imports PySpark in an executor as the script has it, even where the worker's Python has the full one."""
    spec = importlib.util.find_spec("pyspark")
    if spec is None or spec.loader is None:
        raise ModuleNotFoundError("there is no PySpark", name="pyspark")
    module = sys.modules["pyspark"] = importlib.util.module_from_spec(spec)
    _keep_from_jvm()
    spec.loader.exec_module(module)
    # A function's module may import `graphframes.lib`.
    importlib.import_module("firesteel.graphs").install()


@paused_gc()
def become_pyspark() -> None:
    """Turns the module `pyspark` that is being imported into the installed one, and completes it."""
    site = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    spec = PathFinder.find_spec("pyspark", [path for path in sys.path if os.path.abspath(path) != site])
    other = "or name another Python with submit --python"
    if spec is None or spec.loader is None:
        hint = f"{sys.executable} -m pip install pyspark-client, {other}"
        raise ModuleNotFoundError(f"{sys.executable} has no PySpark\nhint: {hint}", name="pyspark")
    module = sys.modules["pyspark"]
    module.__spec__, module.__loader__, module.__file__ = spec, spec.loader, spec.origin
    module.__path__ = list(spec.submodule_search_locations or [])
    run_pyspark(module, spec.loader, other)
    os.environ["SPARK_CONNECT_MODE_ENABLED"] = "1"
    importlib.import_module("firesteel.client").attach_submitted()


def run_pyspark(module: ModuleType, loader: Any, other: str) -> None:
    """Runs PySpark's `__init__` without a JVM. `other` is one more way out for a PySpark that is too old."""
    version = importlib.import_module("pyspark.version").__version__
    if int(re.split(r"\D", version)[0]) < OLDEST_PYSPARK:
        hint = f"{sys.executable} -m pip install --upgrade pyspark[connect], {other}"
        raise ImportError(f"{sys.executable} has PySpark {version}, and 4.0 or later is needed\nhint: {hint}")
    _keep_from_jvm()
    loader.exec_module(module)
    importlib.import_module("firesteel.names").install()
    importlib.import_module("firesteel.compat").install()
    importlib.import_module("firesteel.graphs").install()
    importlib.import_module("firesteel.ml").install()


def load_ipython_extension(ipython: object) -> None:
    """`%load_ext firesteel`"""
    from firesteel import notebook

    notebook.load_ipython_extension(ipython)
