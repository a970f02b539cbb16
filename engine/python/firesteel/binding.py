"""Binds each DataFrame when it is made, as classic Spark does: the driver analyses it at once and keeps what its names mean.

Later plans refer to it by its id. The driver forgets it when Python has dropped it.
"""

from __future__ import annotations

import collections
import contextlib
import functools
import itertools
import json
import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Any

import grpc
from google.protobuf.wrappers_pb2 import StringValue
from pyspark.errors import AnalysisException, PySparkAttributeError
from pyspark.sql.connect import plan as plans
from pyspark.sql.connect import proto
from pyspark.sql.connect.column import Column
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.expressions import Expression
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.connect.udf import UserDefinedFunction

from firesteel.release import IS_SPARK_3

BIND_PLAN = "/spark.connect.SparkConnectService/BindPlan"
# Begins the tag that lists the DataFrames which were dropped since the last request.
RELEASED = "firesteel.released:"
OUTER = "firesteel.outer"
# These relations run as soon as they are made, or are on the driver already. Extensions are DeltaTable's, which may change a table.
NEVER_BOUND = {"catalog", "extension", "show_string", "html_string", "tail", "cov", "corr", "approx_quantile"}


class _ThreadState(threading.local):
    is_paused = False
    is_expanded = False
    has_outer_reference = False


_state = _ThreadState()


class Binder:
    """The binding side of one session's client."""

    def __init__(self, client: Any) -> None:
        self.ids = map("frame-{}".format, itertools.count())
        self.released: collections.deque[str] = collections.deque()
        self.call = client._channel.unary_unary(
            BIND_PLAN,
            request_serializer=proto.ExecutePlanRequest.SerializeToString,
            response_deserializer=StringValue.FromString,
        )

    def tag(self) -> str:
        ids = []
        with contextlib.suppress(IndexError):
            while True:
                ids.append(self.released.popleft())
        return RELEASED + " ".join(ids)


def observation_release(observation: Any, frame: Any) -> Callable[[], None]:
    """Tells the driver, when it is called or the observation is dropped, that nobody waits for its values."""
    binder = binder_of(frame._session.client)
    if binder is None:
        return lambda: None
    return weakref.finalize(observation, binder.released.append, f"observation-{frame._plan._plan_id}")


class BoundPlan(plans.LogicalPlan):  # type: ignore[misc]
    """Stands for a plan that the driver has."""

    def __init__(self, original: Any, binder: Binder, relation_id: str, columns: str) -> None:
        super().__init__(None)
        self._original, self._binder, self._relation_id, self._columns = original, binder, relation_id, columns
        setattr(self, "_plan_id" if IS_SPARK_3 else "_root_plan_id", original._plan_id)
        self._observations = original.observations

    @functools.cached_property
    def columns(self) -> list[str]:
        return list(json.loads(self._columns))

    @functools.cached_property
    def column_counts(self) -> collections.Counter[str]:
        return collections.Counter(self.columns)

    @property
    def observations(self) -> Any:
        return self._observations

    def plan(self, session: Any) -> Any:
        if _state.is_expanded or binder_of(session) is not self._binder:
            return self._original.plan(session)
        relation = self._create_proto_relation()
        relation.cached_remote_relation.relation_id = self._relation_id
        return relation

    def print(self, indent: int = 0) -> str:
        return str(self._original.print(indent))

    def __del__(self) -> None:
        # A finalizer may run anywhere, so it makes no call: the next request takes this along.
        self._binder.released.append(self._relation_id)


class OuterReference(Expression):  # type: ignore[misc]
    """`col("x").outer()`: a DataFrame with one is analysed as a part of the query around it."""

    def __init__(self, child: Any) -> None:
        super().__init__()
        self._child = child

    def to_plan(self, session: Any) -> Any:
        _state.has_outer_reference = True
        return self._child.to_plan(session)

    @property
    def children(self) -> list[Any]:
        return [self._child]

    def __repr__(self) -> str:
        return repr(self._child)


def binder_of(client: Any) -> Binder | None:
    """A client has one if its session is a script's or a shell's own."""
    return getattr(client, "binder", None)


def is_own(session: Any) -> bool:
    """Whether it stands for a classic session. One at `sc://` behaves as Spark Connect does."""
    return binder_of(session._client) is not None


def own_session() -> Any:
    """The running session, if it is the script's own."""
    session = SparkSession.getActiveSession() or SparkSession._get_default_session()
    return session if session is not None and is_own(session) else None


@contextlib.contextmanager
def _setting(name: str) -> Iterator[None]:
    before = getattr(_state, name)
    setattr(_state, name, True)
    try:
        yield
    finally:
        setattr(_state, name, before)


def paused() -> contextlib.AbstractContextManager[None]:
    """For DataFrames that run at once and are then dropped: binding them would only cost a call each."""
    return _setting("is_paused")


def expanded() -> contextlib.AbstractContextManager[None]:
    """Plans are written out in full, for code that looks at their steps."""
    return _setting("is_expanded")


def install() -> None:
    DataFrame.__init__ = _binding(DataFrame.__init__)
    DataFrame.__getattr__ = _checking_attribute(DataFrame.__getattr__)
    DataFrame.__getitem__ = _checking_item(DataFrame.__getitem__)
    by_schema = DataFrame.columns.fget
    DataFrame.columns = property(
        lambda self: list(self._plan.columns) if isinstance(self._plan, BoundPlan) else by_schema(self),
        doc=DataFrame.columns.__doc__,
    )
    for name in ("isEmpty", "inputFiles", "isLocal", "semanticHash"):
        # PySpark's cache of these keeps each DataFrame for good, and its answer when a table has changed.
        method = getattr(DataFrame, name)
        setattr(DataFrame, name, getattr(method, "__wrapped__", method))
    for name in ("count", "take", "isEmpty"):
        setattr(DataFrame, name, _within(paused, getattr(DataFrame, name)))
    for name in ("sameSemantics", "semanticHash", "isLocal"):
        setattr(DataFrame, name, _within(expanded, getattr(DataFrame, name)))
    UserDefinedFunction._build_common_inline_user_defined_function = _pickling(
        UserDefinedFunction._build_common_inline_user_defined_function
    )
    if IS_SPARK_3:
        return

    Column.outer = functools.wraps(Column.outer)(lambda self: Column(OuterReference(self._expr)))
    plans.LogicalPlan._collect_references = staticmethod(_within(_depth_checked, plans.LogicalPlan._collect_references))


def _within(context: Callable[[], contextlib.AbstractContextManager[None]], plain: Any) -> Any:
    @functools.wraps(plain)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        with context():
            return plain(*args, **kwargs)

    return wrapper


@contextlib.contextmanager
def _depth_checked() -> Iterator[None]:
    try:
        yield
    except RecursionError:
        raise AnalysisException(
            "the query is nested too deeply; compute a part of the expression as a column, and go on from there"
        ) from None


def _binding(plain: Any) -> Any:
    @functools.wraps(plain)
    def __init__(self: Any, plan: Any, session: Any) -> None:
        plain(self, plan, session)
        self._plan = _bound(plan, session._client)

    return __init__


def _bound(plan: Any, client: Any) -> Any:
    binder = binder_of(client)
    if (
        binder is None
        or _state.is_paused
        or client.is_closed
        or isinstance(plan, (BoundPlan, plans.CachedRemoteRelation))
    ):
        return plan
    _state.has_outer_reference = False
    with _depth_checked():
        relation = plan.plan(client)
    kind, has_outer_reference = relation.WhichOneof("rel_type"), _state.has_outer_reference
    is_result_of_command = kind == "local_relation" and isinstance(plan, plans.CachedRelation)
    is_graph_call = kind == "extension" and relation.extension.type_url.endswith(".GraphFramesAPI")
    if (kind in NEVER_BOUND and not is_graph_call) or is_result_of_command:
        return plan
    request = client._execute_plan_request_with_metadata()
    request.operation_id = next(binder.ids)
    request.tags.extend([OUTER] if has_outer_reference else [])
    request.plan.root.CopyFrom(relation)
    try:
        try:
            columns = binder.call(request, metadata=client._builder.metadata()).value
        except grpc.RpcError as error:
            client._handle_error(error)
    except AnalysisException:
        if has_outer_reference:
            return plan
        raise
    return BoundPlan(plan, binder, request.operation_id, columns)


def _checking_attribute(plain: Any) -> Any:
    @functools.wraps(plain)
    def __getattr__(self: Any, name: str) -> Any:
        plan = vars(self).get("_plan")
        if not isinstance(plan, BoundPlan) or name.startswith("_j"):
            return plain(self, name)
        if name not in plan.column_counts:
            if IS_SPARK_3:
                raise AttributeError(f"{type(self).__name__!r} object has no attribute {name!r}")
            raise PySparkAttributeError(errorClass="ATTRIBUTE_NOT_SUPPORTED", messageParameters={"attr_name": name})
        return self[name]

    return __getattr__


def _checking_item(plain: Any) -> Any:
    @functools.wraps(plain)
    def __getitem__(self: Any, item: Any) -> Any:
        if isinstance(self._plan, BoundPlan) and isinstance(item, int):
            # The client would forget whose column it is.
            name = self._plan.columns[item]
            return self._col(name if name.isidentifier() else f"`{name.replace('`', '``')}`")
        if not isinstance(self._plan, BoundPlan) or not isinstance(item, str) or item == "*":
            return plain(self, item)
        if self._plan.column_counts[item] != 1 or "." in item or "`" in item:
            # A field, another letter case, or an error: the driver knows.
            self.select(item)
        return self._col(item)

    return __getitem__


def _pickling(plain: Any) -> Any:
    """Classic Spark pickles a function when it is first applied, with the values that its variables have then."""

    @functools.wraps(plain)
    def build(self: Any, *args: Any, **kwargs: Any) -> Any:
        call = plain(self, *args, **kwargs)
        if (session := own_session()) is not None:
            if "_pickled" not in vars(self):
                self._pickled = call._function.to_plan(session._client).SerializeToString()
            call._function.to_plan = functools.partial(_unpickled, self._pickled)
        return call

    return build


def _unpickled(message: bytes, _client: Any) -> Any:
    return proto.PythonUDF.FromString(message)
