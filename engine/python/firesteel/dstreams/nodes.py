"""A DStream's nodes. Each gives an RDD for a batch's time, or `None`. Times and durations are in milliseconds."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import datetime
from typing import TYPE_CHECKING, Any

from firesteel.rdd.api import RDD

if TYPE_CHECKING:
    from firesteel.dstreams.scheduler import Scheduler

# Takes the batch's time, and then RDDs.
Function = Callable[..., Any]
# Spark subtracts what has left a window only if the window is at least so many slides long.
SLIDES_FOR_INVERSE = 5


class Duration(int):
    def milliseconds(self) -> int:
        return int(self)


class Node:
    # Whether its RDD depends on its last one. That lineage would grow without end, so it is cut at the checkpoint.
    has_state = False

    def __init__(self, slide: int, *parents: Node) -> None:
        self.slide, self.parents = slide, parents
        self.is_cached = False
        # For how long after its time somebody may ask for an RDD.
        self.remembered = slide
        self.rdds: dict[int, RDD | None] = {}

    def rdd_at(self, time: int, scheduler: Scheduler) -> RDD | None:
        if time not in self.rdds:
            if time <= scheduler.zero_time or (time - scheduler.zero_time) % self.slide:
                return None
            rdd = self.compute(time, scheduler)
            if rdd is not None and not isinstance(rdd, RDD):
                raise TypeError(f"a DStream's function has to return an RDD, not a {type(rdd).__name__}")
            if rdd is not None and self.has_state:
                rdd = scheduler.saved(self, time, rdd)
            elif rdd is not None and self.is_cached:
                rdd.cache()
            self.rdds[time] = rdd
        return self.rdds[time]

    def compute(self, time: int, scheduler: Scheduler) -> Any:
        raise NotImplementedError

    def between(self, after: int, until: int, scheduler: Scheduler) -> list[RDD]:
        """The RDDs of the times after one, up to and with the other."""
        first = after + self.slide - (after - scheduler.zero_time) % self.slide
        rdds = (self.rdd_at(time, scheduler) for time in range(first, until + 1, self.slide))
        return [rdd for rdd in rdds if rdd is not None]

    def reach(self) -> int:
        """How much further back it asks its parents."""
        return 0

    def remember(self, duration: int) -> None:
        self.remembered = max(self.remembered, duration)
        for parent in self.parents:
            parent.remember(self.remembered + self.reach())

    def forget(self, now: int) -> None:
        self.rdds = {time: rdd for time, rdd in self.rdds.items() if time > now - self.remembered}

    # What PySpark calls

    def dstream(self) -> Node:
        return self

    asJavaDStream = dstream

    def slideDuration(self) -> Duration:
        return Duration(self.slide)

    def persist(self, level: object) -> None:
        self.is_cached = True

    def checkpoint(self, interval: int) -> None:
        """State is saved after every batch, and all else can be computed again."""

    def window(self, length: int, slide: int | None = None) -> Node:
        return Window(self, length, slide or self.slide)


def call(function: Function, time: int, *rdds: RDD | None) -> Any:
    return function(datetime.fromtimestamp(time / 1000), *rdds)


def upstream(nodes: Iterable[Node]) -> list[Node]:
    """These and all that they read, each once and after its parents."""
    return list(dict.fromkeys(found for node in nodes for found in [*upstream(node.parents), node]))


class Transformed(Node):
    def __init__(self, function: Function, *parents: Node) -> None:
        if len({parent.slide for parent in parents}) > 1:
            raise ValueError("All DStreams should have same slide duration")
        super().__init__(parents[0].slide, *parents)
        self._function = function

    def compute(self, time: int, scheduler: Scheduler) -> Any:
        rdds = [parent.rdd_at(time, scheduler) for parent in self.parents]
        if rdds == [None]:
            return None
        return call(self._function, time, *(scheduler.context.emptyRDD() if rdd is None else rdd for rdd in rdds))


class Output(Node):
    def __init__(self, function: Function, parent: Node) -> None:
        super().__init__(parent.slide, parent)
        self._function = function

    def compute(self, time: int, scheduler: Scheduler) -> None:
        if (rdd := self.parents[0].rdd_at(time, scheduler)) is not None:
            call(self._function, time, rdd)


class Window(Node):
    def __init__(self, parent: Node, length: int, slide: int) -> None:
        super().__init__(int(slide), parent)
        self.length = int(length)
        parent.is_cached = True

    def reach(self) -> int:
        return self.length

    def compute(self, time: int, scheduler: Scheduler) -> Any:
        return scheduler.context.union(self.parents[0].between(time - self.length, time, scheduler))


class ReducedWindow(Window):
    """`reduceByKeyAndWindow` with an inverse function."""

    has_state = True

    def __init__(self, parent: Node, add: Function, subtract: Function, length: int, slide: int) -> None:
        super().__init__(parent, length, slide)
        self._add, self._subtract = add, subtract
        self.remembered = 2 * self.slide

    def compute(self, time: int, scheduler: Scheduler) -> Any:
        parent, union = self.parents[0], scheduler.context.union
        start = time - self.length
        result = self.rdds.get(time - self.slide) if self.length >= SLIDES_FOR_INVERSE * self.slide else None
        if result is not None and (left := parent.between(start - self.slide, start, scheduler)):
            result = call(self._subtract, time, result, union(left))

        entered = parent.between(start if result is None else time - self.slide, time, scheduler)
        return call(self._add, time, result, union(entered)) if entered else result


class State(Node):
    """`updateStateByKey`"""

    has_state = True

    def __init__(self, parent: Node, update: Function) -> None:
        super().__init__(parent.slide, parent)
        self._update = update
        self.initial: RDD | None = None

    def __getstate__(self) -> dict[str, Any]:
        """A checkpoint has the state that has come of the initial one."""
        return {**vars(self), "initial": None}

    def compute(self, time: int, scheduler: Scheduler) -> Any:
        state = self.rdds.get(time - self.slide) or self.initial
        rdd = self.parents[0].rdd_at(time, scheduler)
        return state if rdd is None else call(self._update, time, state, rdd)
