"""Observations below views. Those of 3.5 need nothing, because they are found by their names alone."""

from __future__ import annotations

import weakref
from typing import Any

from pyspark.sql.connect import plan as plans
from pyspark.sql.connect.client import SparkConnectClient

from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3

# A query knows only the name of a view, and so not the observations in it.
_below_views: weakref.WeakValueDictionary[str, Any] = weakref.WeakValueDictionary()


def install() -> None:
    if not IS_SPARK_3:
        wrap(plans.CreateView, "command", _create_view)
        wrap(SparkConnectClient, "_execute_and_fetch_as_iterator", _execute)


def _create_view(plain: Any, self: Any, session: Any) -> Any:
    _below_views.update(self._child.observations)
    return plain(self, session)


def _execute(plain: Any, self: Any, req: Any, observations: dict[str, Any], *args: Any, **kwargs: Any) -> Any:
    # As in Spark, the first action counts.
    waiting = {name: one for name, one in _below_views.items() if not one._result}
    return plain(self, req, waiting | observations, *args, **kwargs)
