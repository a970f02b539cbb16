"""An `Observation` gets its values from the first action, also below a view. `spark3/dataframe.py` has 3.5's."""

from __future__ import annotations

import weakref
from typing import Any

from pyspark.sql.connect.client import SparkConnectClient
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import LiteralExpression
from pyspark.sql.connect.plan import CollectMetrics

from firesteel.binding import observation_release
from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3

# By the ids of their plans: names may repeat.
_waiting: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()


def install() -> None:
    if not IS_SPARK_3:
        wrap(DataFrame, "observe", _observe)
        wrap(SparkConnectClient, "_verify_response_integrity", _on_response)
        SparkConnectClient._record_observations = _record
        # The client would overwrite the values with each action, and fails on a union of a frame with itself.
        CollectMetrics.observations = property(lambda self: {})


def _observe(plain: Any, self: Any, observation: Any, *exprs: Any) -> Any:
    observed = plain(self, observation, *exprs)
    if not isinstance(observation, str):
        _waiting[observed._plan._plan_id] = observation
        observation._release = observation_release(observation, observed)
    return observed


def _on_response(plain: Any, self: Any, response: Any) -> None:
    plain(self, response)
    _record(self, getattr(response, "observed_metrics", ()))


def _record(client: Any, reported: Any) -> None:
    for metrics in reported:
        if metrics.keys and (observation := _waiting.pop(metrics.plan_id, None)):
            observation._result.update(zip(metrics.keys, map(LiteralExpression._to_value, metrics.values)))
            observation._release()
