"""Accumulators. What a task adds leaves with its rows or its result, so the driver hears of one attempt."""

from __future__ import annotations

import itertools
import pickle
import uuid
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from copy import deepcopy
from typing import Any
from weakref import WeakValueDictionary

from pyspark import cloudpickle
from pyspark.accumulators import COMPLEX_ACCUMULATOR_PARAM, FLOAT_ACCUMULATOR_PARAM, INT_ACCUMULATOR_PARAM
from pyspark.accumulators import Accumulator as SparkAccumulator

_ids = itertools.count()
# Several processes may share a session.
_process = uuid.uuid4().hex
_created: WeakValueDictionary[int, Accumulator] = WeakValueDictionary()
# On the driver, while the functions of an RDD are pickled: the accumulators in them.
_captured: ContextVar[dict[int, Accumulator] | None] = ContextVar("captured", default=None)
# In an executor: those of the task that runs.
_of_task: dict[int, Accumulator] = {}
# And those that functions of DataFrames have added to since the last time.
_changed: set[InFunction] = set()

DEFAULTS = (
    (int, INT_ACCUMULATOR_PARAM),
    (float, FLOAT_ACCUMULATOR_PARAM),
    (complex, COMPLEX_ACCUMULATOR_PARAM),
)


class Accumulator(SparkAccumulator):  # type: ignore[misc]
    def __init__(self, aid: int, value: Any, accum_param: Any, is_copy: bool) -> None:
        # PySpark's constructor would enter it into a registry, which its worker reports to a JVM.
        self.aid, self.accum_param, self._value, self._deserialized = aid, accum_param, value, is_copy

    def __reduce__(self) -> tuple[Any, ...]:
        zero, captured = self.accum_param.zero(self._value), _captured.get()
        if captured is None:
            return accumulator_in_function, (_process, self.aid, zero, self.accum_param)
        captured[self.aid] = self
        return _in_task, (self.aid, zero, self.accum_param)


class InFunction(Accumulator):
    """A copy that has left the driver otherwise than with the functions of an RDD: with a `udf`, say."""

    process: str
    # Many a script's `zero` returns its argument, which is right only before anything has been added.
    zero: Any

    def add(self, term: Any) -> None:
        super().add(term)
        _changed.add(self)


def accumulator_in_function(process: str, aid: int, zero: Any, accum_param: Any) -> InFunction:
    """The engine looks for this name in a function's pickle (`work.rs`)."""
    copy = InFunction(aid, deepcopy(zero), accum_param, True)
    copy.process, copy.zero = process, zero
    return copy


def add_updates(pickled: bytes) -> None:
    """On the driver: what `updates_of_functions` has said in an executor."""
    for process, aid, value in pickle.loads(pickled):
        if process == _process and (accumulator := _created.get(aid)) is not None:
            accumulator.add(value)


def updates_of_functions() -> bytes:
    """What has been added since the last call; nothing if none has."""
    updates = []
    while _changed:
        copy = _changed.pop()
        updates.append((copy.process, copy.aid, copy._value))
        copy._value = deepcopy(copy.zero)
    return bytes(cloudpickle.dumps(updates)) if updates else b""


def create(value: Any, accum_param: Any) -> Accumulator:
    if accum_param is None:
        accum_param = next((param for kind, param in DEFAULTS if isinstance(value, kind)), None)
    if accum_param is None:
        raise TypeError(f"No default accumulator param for type {type(value)}")
    aid = next(_ids)
    created = _created[aid] = Accumulator(aid, value, accum_param, False)
    return created


@contextmanager
def capturing() -> Iterator[dict[int, Accumulator]]:
    captured: dict[int, Accumulator] = {}
    token = _captured.set(captured)
    try:
        yield captured
    finally:
        _captured.reset(token)


def _in_task(aid: int, zero: Any, accum_param: Any) -> Accumulator:
    return _of_task.setdefault(aid, Accumulator(aid, zero, accum_param, True))


def begin_task() -> None:
    _of_task.clear()


def end_task() -> dict[int, Any]:
    return {aid: _of_task.pop(aid)._value for aid in list(_of_task)}
