"""The `DataFrame` of 3.5's Connect client: the constructor of 4.0, and what it lacks of the classic one."""

from __future__ import annotations

import functools
import threading
import uuid
import weakref
from typing import Any

from pyspark.sql import DataFrame as ClassicDataFrame
from pyspark.sql import Observation, Row
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect.client.core import SparkConnectClient
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import ColumnReference, LiteralExpression, UnresolvedStar
from pyspark.sql.connect.functions import count, lit
from pyspark.sql.connect.types import proto_schema_to_pyspark_data_type

from firesteel import protocol
from firesteel.patching import wrap

_observations: weakref.WeakValueDictionary[str, Any] = weakref.WeakValueDictionary()


def install() -> None:
    plans.LogicalPlan.observations = None
    wrap(DataFrame, "__init__", _init)
    DataFrame.withPlan = staticmethod(lambda plan, session: DataFrame(plan, session))
    DataFrame._col = _column
    wrap(DataFrame, "__getitem__", lambda plain, self, item: (_column if isinstance(item, str) else plain)(self, item))
    DataFrame._to_table = lambda self: self._session.client.to_table(self._plan.to_proto(self._session.client))
    for name in ("to_koalas", "_ipython_key_completions_"):
        setattr(DataFrame, name, getattr(ClassicDataFrame, name))
    for name in ("checkpoint", "localCheckpoint"):
        setattr(DataFrame, name, getattr(ClassicDataFrame, name))
        wrap(DataFrame, name, _checkpoint)

    # The client returns numpy's numbers, which `json.dumps` and `createDataFrame` refuse.
    wrap(DataFrame, "count", lambda plain, self: self.agg(count(lit(1))).collect()[0][0])
    for name in ("cov", "corr", "approxQuantile"):
        wrap(DataFrame, name, lambda plain, *args, **kwargs: _floats(plain(*args, **kwargs)))

    for name in ("limit", "offset"):
        wrap(DataFrame, name, lambda plain, self, num: plain(self, num))
    wrap(DataFrame, "withColumnsRenamed", _rename_in_turn)
    wrap(DataFrame, "observe", _observe)
    wrap(SparkConnectClient, "_build_observed_metrics", _on_metrics)
    SparkConnectClient._record_observations = _record
    wrap(plans.CollectMetrics, "plan", _with_own_id)
    Observation.get = property(_observed_values)


def _init(plain: Any, self: Any, plan: Any, session: Any) -> None:
    plain(self, session)
    self._plan = plan


class ResolvedStar(UnresolvedStar):  # type: ignore[misc]
    """`df["*"]`. The client would forget its DataFrame, and select both sides of a join."""

    def __init__(self, plan_id: int) -> None:
        super().__init__(None)
        self._plan_id = plan_id

    def to_plan(self, session: Any) -> Any:
        expression = super().to_plan(session)
        star = protocol.encode(session, "Expression.UnresolvedStar", plan_id=self._plan_id)
        expression.unresolved_star.MergeFromString(star)
        return expression

    def __repr__(self) -> str:
        return "resolvedstar()"


def _column(self: Any, name: str) -> Any:
    if name == "*":
        return Column(ResolvedStar(self._plan._plan_id))
    return Column(UnresolvedStar(name) if name.endswith(".*") else ColumnReference(name, self._plan._plan_id))


def _floats(value: Any) -> Any:
    return [_floats(item) for item in value] if isinstance(value, list) else float(value)


def _checkpoint(plain: Any, self: Any, eager: bool = True) -> Any:
    client = self._session.client
    command = {"relation": protocol.encode_frame(self, client), "eager": eager}
    relation_id = protocol.execute(client, "checkpoint_command_result", checkpoint_command=command).relation.relation_id

    plan = plans.CachedRemoteRelation(relation_id)
    weakref.finalize(plan, client.binder.released.append, relation_id)
    return DataFrame(plan, self._session)


def _rename_in_turn(plain: Any, self: Any, colsMap: Any) -> Any:
    """A new name may be renamed again, so the order counts. The message has none."""
    from firesteel.classic.dataframe import jvm_order

    if not isinstance(colsMap, dict) or {*map(str.lower, colsMap)}.isdisjoint(map(str.lower, colsMap.values())):
        return plain(self, colsMap)
    return functools.reduce(lambda frame, old: plain(frame, {old: colsMap[old]}), jvm_order(colsMap), self)


def _observe(plain: Any, self: Any, observation: Any, *exprs: Any) -> Any:
    from firesteel.binding import observation_release

    if not isinstance(observation, Observation):
        return plain(self, observation, *exprs)

    assert "_keys" not in vars(observation), "an Observation can be used with a DataFrame only once"
    name = f"{observation._name} {uuid.uuid4()}"
    observed = plain(self, name, *exprs)
    observation._keys = self.agg(*exprs).columns
    observation._release = observation_release(observation, observed)
    observation._has_values = threading.Event()
    _observations[name] = observation
    return observed


def _with_own_id(plain: Any, self: Any, session: Any) -> Any:
    """The client sends that of the input, so a cache would not find the DataFrame."""
    relation = plain(self, session)
    relation.common.plan_id = self._plan_id
    return relation


def _on_metrics(plain: Any, self: Any, metrics: Any) -> Any:
    _record(self, metrics)
    return plain(self, metrics)


def _record(client: Any, reported: Any) -> None:
    for metrics in reported:
        # As in Spark, the first action counts.
        if observation := _observations.pop(metrics.name, None):
            observation._values = list(metrics.values)
            observation._has_values.set()
            observation._release()


def _observed_values(self: Any) -> dict[str, Any]:
    assert "_keys" in vars(self), "call DataFrame.observe"
    self._has_values.wait()
    return dict(zip(self._keys, map(_value, self._values)))


def _value(literal: Any) -> Any:
    match literal.WhichOneof("literal_type"):
        case "array":
            return list(map(_value, literal.array.elements))
        case "map":
            return dict(zip(map(_value, literal.map.keys), map(_value, literal.map.values)))
        case "struct":
            names = proto_schema_to_pyspark_data_type(literal.struct.struct_type).names
            return Row(*names)(*map(_value, literal.struct.elements))
    return LiteralExpression._to_value(literal)
