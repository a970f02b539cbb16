"""Each public class of PySpark *is* the class of our objects, so patches, subclasses and `isinstance` work.

The classic classes need a JVM. Their names are bound to Spark Connect's classes instead, before the script sees either.
"""

from __future__ import annotations

import importlib
import importlib.util
from collections.abc import Iterator
from types import ModuleType
from typing import Any

from firesteel.patching import rebind

# Below `pyspark.sql`, and below `pyspark.sql.connect`. Older releases lack some.
MODULES = (
    "catalog",
    "column",
    "conf",
    "dataframe",
    "datasource",
    "group",
    "merge",
    "observation",
    "readwriter",
    "session",
    "streaming.query",
    "streaming.readwriter",
    "table_arg",
    "tvf",
    "udf",
    "udtf",
    "window",
)
# The classic module and name, where they are not those of Spark Connect.
ELSEWHERE = {
    "RuntimeConf": ("conf", "RuntimeConfig"),
    "PandasCogroupedOps": ("pandas.group_ops", "PandasCogroupedOps"),
}


class _ForwardsPatches(ModuleType):
    """Tests also patch a reader or a writer where PySpark looks it up, which here is Spark Connect's module."""

    def __setattr__(self, name: str, value: Any) -> None:
        super().__setattr__(name, value)
        if name.endswith(("Reader", "Writer", "WriterV2")):
            setattr(importlib.import_module(self.__name__.replace(".sql.", ".sql.connect.")), name, value)


def _pairs() -> Iterator[tuple[Any, Any]]:
    """Each classic class, with that of Spark Connect."""
    for short_name in MODULES:
        if importlib.util.find_spec(f"pyspark.sql.connect.{short_name}") is None:
            continue

        module = importlib.import_module(f"pyspark.sql.connect.{short_name}")
        for name, ours in list(vars(module).items()):
            if isinstance(ours, type) and ours.__module__ == module.__name__:
                place, public_name = ELSEWHERE.get(name, (short_name, name))
                if classic := getattr(importlib.import_module(f"pyspark.sql.{place}"), public_name, None):
                    yield classic, ours


def install() -> None:
    replacements = {}
    for classic, ours in list(_pairs()):
        if issubclass(ours, classic):
            # Since 4.0 the public class is a parent, and `names.py` offers ours as its classic child.
            ours.__module__ = ours.__module__.replace(".connect.", ".classic.")
        else:
            ours.__module__ = classic.__module__
            ours.__name__ = ours.__qualname__ = classic.__name__
            replacements[classic] = ours
    rebind(replacements)

    for short_name in ("dataframe", "session"):
        importlib.import_module(f"pyspark.sql.{short_name}").__class__ = _ForwardsPatches
