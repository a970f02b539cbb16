"""Methods in which the client of Spark Connect loses what a classic session would have been told."""

from __future__ import annotations

import functools
import struct
import weakref
from collections.abc import Iterable
from typing import Any

from pyspark.sql import SQLContext
from pyspark.sql.connect.catalog import Catalog
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.group import GroupedData

from firesteel import binding
from firesteel.jvm.objects import JavaObject
from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3

# What `agg({"x": "mean"})` calls, and so what its column is called.
AGGREGATES = {"average": "avg", "mean": "avg", "std": "stddev", "size": "count"}
BITS = (1 << 32) - 1


def install() -> None:
    DataFrame.fillna = _filling_by_name(DataFrame.fillna)
    for owner in (DataFrame, GroupedData):
        owner.agg = _with_usual_names(owner.agg)

    DataFrame.__new__ = lambda cls, *args, **kwargs: object.__new__(cls)
    wrap(DataFrame, "__init__", _init)
    DataFrame.schema = _shared_schema(DataFrame.schema)
    for name, make in {"_sc": _context, "sql_ctx": _sql_context}.items():
        setattr(DataFrame, name, functools.cached_property(make))
        getattr(DataFrame, name).__set_name__(DataFrame, name)
    DataFrame._collect_as_arrow = lambda self, *args, **kwargs: self._to_table()[0].to_batches()

    wrap(DataFrame, "withColumns", lambda plain, self, *maps: self.select("*") if maps == ({},) else plain(self, *maps))
    wrap(DataFrame, "join", _join)
    wrap(DataFrame, "printSchema", _print_schema)
    wrap(DataFrame, "_map_partitions", _map_partitions)
    for name in ("rollup", "cube", "summary", "repartition", "repartitionByRange"):
        wrap(DataFrame, name, _with_list_spread)

    for name in ("checkpoint", "localCheckpoint"):
        wrap(DataFrame, name, _checkpoint)

    wrap(DataFrame, "persist", _persist)
    wrap(DataFrame, "unpersist", _unpersist)
    wrap(Catalog, "clearCache", _clear_cache)


def _init(plain: Any, self: Any, plan: Any = None, session: Any = None, jdf: Any = None, sql_ctx: Any = None) -> None:
    """Subclasses and libraries write `DataFrame(df._jdf, df.sql_ctx)`."""
    plan = plan or jdf
    if isinstance(plan, JavaObject):
        plain(self, plan._python._plan, plan._session)
    elif "_plan" not in vars(self):
        # The `__new__` of the parent class may have done it.
        plain(self, plan, session)


def _print_schema(plain: Any, self: Any, level: int | None = None) -> None:
    """The client's own tree leaves out collations."""
    if "__COLLATIONS" not in self.schema.json():
        plain(self, level)
        return

    client = self._session.client
    print(client._analyze(method="tree_string", plan=self._plan.to_proto(client), level=level).tree_string)


def _checkpoint(plain: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    """The client gives the result to the active session, which may be another."""
    frame = plain(self, *args, **kwargs)
    frame._session = frame._plan._spark_session = self._session
    return frame


def _context(self: Any) -> Any:
    return self.sparkSession.sparkContext


def _sql_context(self: Any) -> Any:
    return SQLContext(self.sparkSession)


def _shared_schema(plain: Any) -> property:
    """Scripts edit `df.schema` in place, and pass it on."""

    def schema(self: Any) -> Any:
        if not binding.is_own(self._session):
            return plain.__get__(self)
        if "_shared_schema" not in vars(self):
            self._shared_schema = plain.__get__(self)
        return self._shared_schema

    return property(schema, doc=plain.__doc__)


def _join(plain: Any, self: Any, other: Any, on: Any = None, how: Any = None) -> Any:
    return plain(self, other, None if isinstance(on, list) and not on else on, how)


def _map_partitions(
    plain: Any, self: Any, function: Any, schema: Any, eval_type: int, barrier: bool, *rest: Any
) -> Any:
    if not (barrier and binding.is_own(self._session)):
        mapped = plain(self, function, schema, eval_type, barrier, *rest)
        # `.rdd.barrier()` may still put the function into a barrier stage, as XGBoost does.
        vars(mapped)["_mapped_from"] = (self, function, schema, eval_type)
        return mapped
    from firesteel.rdd.barrier import map_batches

    return map_batches(self, function, schema, eval_type)


def _with_list_spread(plain: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    if args and isinstance(args[-1], list):
        args = (*args[:-1], *args[-1])
    return plain(self, *args, **kwargs)


def _persisted(session: Any) -> dict[int, Any]:
    """For `getPersistentRDDs`."""
    frames: dict[int, Any] = vars(session).setdefault("_persisted", weakref.WeakValueDictionary())
    return frames


def _persist(plain: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    _persisted(self._session)[self._plan._plan_id] = self
    return plain(self, *args, **kwargs)


def _unpersist(plain: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    _persisted(self._session).pop(self._plan._plan_id, None)
    return plain(self, *args, **kwargs)


def _clear_cache(plain: Any, self: Any) -> None:
    _persisted(self._sparkSession).clear()
    plain(self)


def _filling_by_name(plain: Any) -> Any:
    """`fillna({"a": 0})` casts its value and `fillna(0, "a")` does not, but the protocol has one message for both."""

    @functools.wraps(plain)
    def fillna(self: Any, value: Any, subset: Any = None) -> Any:
        if not isinstance(value, dict) or len(value) != 1:
            return plain(self, value, subset)
        with binding.paused():
            plan = plain(self, value, subset)._plan
        # Several values are always taken by name.
        plan.cols, plan.values = plan.cols * 2, plan.values * 2
        return DataFrame(plan, self.sparkSession)

    return fillna


def _with_usual_names(plain: Any) -> Any:
    @functools.wraps(plain)
    def agg(self: Any, *exprs: Any) -> Any:
        if len(exprs) == 1 and isinstance(exprs[0], dict):
            return plain(
                self, {key: AGGREGATES.get(exprs[0][key].lower(), exprs[0][key]) for key in jvm_order(exprs[0])}
            )
        return plain(self, *exprs)

    return agg


def jvm_order(names: Iterable[str]) -> list[str]:
    """A dictionary reaches Spark through a Java `HashMap` and a Scala `Map`, and scripts may take the columns by position."""
    hashes = {name: _java_hash(name) for name in names}
    buckets = 16
    while len(hashes) > buckets * 3 // 4:
        buckets *= 2
    ordered = sorted(hashes, key=lambda name: (hashes[name] ^ hashes[name] >> 16) % buckets)
    # Scala keeps up to four entries in their order.
    return ordered if len(ordered) <= 4 else _trie_order({name: _scala_hash(hashes[name]) for name in ordered})


def _java_hash(text: str) -> int:
    units = struct.iter_unpack("<H", text.encode("utf-16-le"))
    return functools.reduce(lambda code, unit: (31 * code + unit[0]) & BITS, units, 0)


def _scala_hash(code: int) -> int:
    code = (code + ~(code << 9)) & BITS
    code ^= code >> 14
    code = (code + (code << 4)) & BITS
    return code ^ code >> 10


def _trie_order(hashes: dict[str, int]) -> list[str]:
    """A hash trie branches by five bits. That of Scala 2.13 lists its own entries before those of its branches."""
    if len(set(hashes.values())) <= 1:
        return list(hashes)
    branches = [{name: code >> 5 for name, code in hashes.items() if code & 31 == slot} for slot in range(32)]
    if not IS_SPARK_3:
        branches.sort(key=lambda branch: len(branch) > 1)
    return [name for branch in branches for name in _trie_order(branch)]
