"""Accumulators. What a task adds leaves with its rows, so the driver hears of exactly the attempts whose rows count."""

from __future__ import annotations

import itertools
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from pyspark.accumulators import COMPLEX_ACCUMULATOR_PARAM, FLOAT_ACCUMULATOR_PARAM, INT_ACCUMULATOR_PARAM
from pyspark.accumulators import Accumulator as SparkAccumulator

_ids = itertools.count()
# On the driver, while the functions of an RDD are pickled: the accumulators in them.
_captured: ContextVar[dict[int, Accumulator] | None] = ContextVar("captured", default=None)
# In an executor: those of the task that runs.
_of_task: dict[int, Accumulator] = {}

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
            return Unheard, (self.aid, zero, self.accum_param, True)
        captured[self.aid] = self
        return _in_task, (self.aid, zero, self.accum_param)


class Unheard(Accumulator):
    """A copy that has left the driver otherwise than with the functions of an RDD."""

    def add(self, term: Any) -> None:
        raise NotImplementedError(
            "an accumulator counts only in functions of RDDs, df.foreach and df.foreachPartition, not in a udf\n"
            "hint: df.observe(…) counts rows of a DataFrame on the way"
        )


def create(value: Any, accum_param: Any) -> Accumulator:
    if accum_param is None:
        accum_param = next((param for kind, param in DEFAULTS if isinstance(value, kind)), None)
    if accum_param is None:
        raise TypeError(f"No default accumulator param for type {type(value)}")
    return Accumulator(next(_ids), value, accum_param, False)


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
