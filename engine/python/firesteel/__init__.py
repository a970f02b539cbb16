"""What a PySpark script needs to run here as it stands. A driver puts this package on its script's path; the wheel installs it."""

import contextlib
import gc
import importlib.util
import os
import sys
import warnings
from collections.abc import Iterator
from importlib.machinery import PathFinder
from types import ModuleType
from typing import Any

OLDEST_PYSPARK = (3, 5)
# As in pyproject.toml.
PANDAS = "pandas<3" if sys.version_info < (3, 15) else "pandas<3.1"
REQUIRED = ("grpc", "grpc_status", "pandas", "pyarrow")


def _run_without_jvm(module: ModuleType, loader: Any) -> None:
    """Runs PySpark's `__init__`. The full PySpark would start a JVM; this way it behaves as the thin client does."""
    # It would come for nearly every function, and in every executor. `results.py` says it once, where it matters.
    warnings.filterwarnings("ignore", "PySpark does not yet fully support pandas", FutureWarning)
    if "py4j" not in sys.modules and importlib.util.find_spec("py4j") is None:
        importlib.import_module("firesteel.py4j_stand_in").install()

    if importlib.import_module("firesteel.release").IS_SPARK_3:
        spark3 = importlib.import_module("firesteel.spark3")
        spark3.before_pyspark()
        loader.exec_module(module)
        spark3.after_pyspark()
    else:
        vars(importlib.import_module("pyspark.util"))["_is_remote_only"] = True
        loader.exec_module(module)

    # `pyspark.testing` of the thin client ends the process where it finds no installation of Spark.
    for name in ("pyspark.find_spark_home", "pyspark.sql.utils"):
        finder = vars(importlib.import_module(name))
        finder["_find_spark_home"] = lambda: os.environ.get("SPARK_HOME") or module.__path__[0]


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
    _run_without_jvm(module, spec.loader)
    # A function's module may import `graphframes.lib`.
    importlib.import_module("firesteel.graphs").install()


def _leave_failure(line: str) -> None:
    """For the submitter of a cluster-mode driver, who does not see the traceback."""
    try:
        with open(os.path.join(os.environ["FIRESTEEL_DRIVER"], "failure"), "w", encoding="utf-8") as file:
            file.write(line)
    except (KeyError, OSError):
        pass


@paused_gc()
def become_pyspark() -> None:
    """Turns the module `pyspark` that is being imported into the installed one, and completes it."""
    site = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
    spec = PathFinder.find_spec("pyspark", [path for path in sys.path if os.path.abspath(path) != site])
    other = "or name another Python with submit --python"
    if spec is None or spec.loader is None:
        hint = f"{sys.executable} -m pip install pyspark-client '{PANDAS}', {other}"
        _leave_failure(f"ModuleNotFoundError: {sys.executable} has no PySpark; {hint}, also one of --archives")
        raise ModuleNotFoundError(f"{sys.executable} has no PySpark\nhint: {hint}", name="pyspark")
    module = sys.modules["pyspark"]
    vars(module).update(__spec__=spec, __loader__=spec.loader, __file__=spec.origin)
    module.__path__ = list(spec.submodule_search_locations or [])
    run_pyspark(module, spec.loader, other)
    os.environ["SPARK_CONNECT_MODE_ENABLED"] = "1"
    importlib.import_module("firesteel.client").attach_submitted()


@paused_gc()
def run_pyspark(module: ModuleType, loader: Any, other: str) -> None:
    """Runs PySpark's `__init__` for a script. `other` is one more way out for a PySpark that cannot be used."""
    version = importlib.import_module("pyspark.version").__version__
    release = importlib.import_module("firesteel.release")
    if release.RELEASE < OLDEST_PYSPARK:
        hint = f"{sys.executable} -m pip install 'pyspark[connect]==3.5.*', {other}"
        raise ImportError(f"{sys.executable} has PySpark {version}, and 3.5 or later is needed\nhint: {hint}")
    if missing := [name for name in REQUIRED if name not in sys.modules and importlib.util.find_spec(name) is None]:
        hint = f"{sys.executable} -m pip install 'pyspark[connect]=={version}' '{PANDAS}', {other}"
        raise ImportError(f"{sys.executable} lacks {', '.join(missing)}, which PySpark needs here\nhint: {hint}")

    _run_without_jvm(module, loader)
    if release.IS_SPARK_3:
        importlib.import_module("firesteel.spark3.client").install()
    # All of it now: a test may patch PySpark's classes before it has a session.
    for name in ("names", "client", "graphs", "ml"):
        importlib.import_module(f"firesteel.{name}").install()
    if release.IS_SPARK_3:
        importlib.import_module("firesteel.spark3").replace_core_classes()


def load_ipython_extension(ipython: object) -> None:
    """`%load_ext firesteel`"""
    from firesteel import notebook

    notebook.load_ipython_extension(ipython)
