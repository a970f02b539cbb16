"""Observations that a plan does not name, such as those below a view. `spark3/dataframe.py` has those of 3.5."""

from __future__ import annotations

import weakref
from typing import Any

from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import LiteralExpression

from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3

# By the ids of their plans: names may repeat.
_waiting: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()


def install() -> None:
    if not IS_SPARK_3:
        wrap(DataFrame, "observe", _observe)
        wrap(SparkConnectClient, "_verify_response_integrity", _on_response)
        SparkConnectClient._record_observations = staticmethod(_record)


def _observe(plain: Any, self: Any, observation: Any, *exprs: Any) -> Any:
    observed = plain(self, observation, *exprs)
    if not isinstance(observation, str):
        _waiting[observed._plan._plan_id] = observation
    return observed


def _on_response(plain: Any, self: Any, response: Any) -> None:
    plain(self, response)
    _record(getattr(response, "observed_metrics", ()))


def _record(reported: Any) -> None:
    for metrics in reported:
        if metrics.keys and (observation := _waiting.pop(metrics.plan_id, None)):
            observation._result.update(zip(metrics.keys, map(LiteralExpression._to_value, metrics.values)))
