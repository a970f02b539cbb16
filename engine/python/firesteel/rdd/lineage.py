"""Where the partitions of an RDD come from. Nodes hold no elements and run nothing: they write recipes for tasks."""

from __future__ import annotations

import bisect
import contextlib
import itertools
import threading
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from pyspark.serializers import CloudPickleSerializer

from firesteel.rdd import accumulators, task
from firesteel.rdd.task import Recipe, Step

if TYPE_CHECKING:
    from firesteel.rdd.jobs import Stage

_ids = itertools.count()


class Node:
    # A kept DataFrame calls the driver when it is freed. Deep within the freeing of a long lineage that crashes protobuf,
    # and within a collection it may meet any lock. So the frames are held here, and `release` frees them.
    _frames: ClassVar[dict[int, Any]] = {}
    _freed: ClassVar[list[int]] = []

    def __init__(self, *parents: Node) -> None:
        self.parents, self.id = parents, next(_ids)
        self.is_cached = self.is_checkpointed = False
        self.lock = threading.Lock()
        self._count: int | None = None

    def __del__(self) -> None:
        if self.id in self._frames:
            self._freed.append(self.id)

    @classmethod
    def release(cls) -> None:
        with contextlib.suppress(IndexError):
            while True:
                del cls._frames[cls._freed.pop()]

    @property
    def kept(self) -> Any:
        """Once it is computed, and if it is to be kept: a DataFrame of `pieces.SCHEMA` on the workers' disks."""
        return self._frames.get(self.id)

    @kept.setter
    def kept(self, frame: Any) -> None:
        self._frames[self.id] = frame

    @property
    def count(self) -> int:
        """Of partitions. Files are listed when somebody first asks."""
        if self._count is None:
            self._count = self._counted()
        return self._count

    def _counted(self) -> int:
        raise NotImplementedError

    def recipe(self, partition: int, stage: Stage) -> Recipe:
        raise NotImplementedError


class Stored(Node):
    """Tasks cannot compute one of its partitions alone, so all are kept before one is read."""

    def store(self, session: Any) -> Any:
        raise NotImplementedError


class Made(Node):
    """Each partition comes from a function without arguments: a slice of a range, a part of a file."""

    def __init__(self, plan: Callable[[], Sequence[Callable[[], Iterable[Any]]]]) -> None:
        super().__init__()
        self._plan = plan

    def _counted(self) -> int:
        self._makers = self._plan()
        return len(self._makers)

    def recipe(self, partition: int, stage: Stage) -> Recipe:
        return partial(task.made, self._makers[range(self.count)[partition]])


class Piped(Node):
    """Steps over each partition. They are pickled now, with the values that their variables have now."""

    def __init__(self, parent: Node, steps: Sequence[Step]) -> None:
        super().__init__(parent)
        with accumulators.capturing() as self.accumulators:
            self.code: bytes = CloudPickleSerializer().dumps(steps)
        self._count = parent._count

    def _counted(self) -> int:
        return self.parents[0].count

    def recipe(self, partition: int, stage: Stage) -> Recipe:
        return partial(task.piped, stage.code_of(self), partition, stage.recipe_of(self.parents[0], partition))


class Union(Node):
    """The partitions of one parent after those of the other."""

    def _counted(self) -> int:
        self._starts = [0, *itertools.accumulate(parent.count for parent in self.parents)]
        return self._starts[-1]

    def recipe(self, partition: int, stage: Stage) -> Recipe:
        partition = range(self.count)[partition]
        place = bisect.bisect_right(self._starts, partition) - 1
        return stage.recipe_of(self.parents[place], partition - self._starts[place])


class Aligned(Node):
    """The union of parents that are partitioned alike, and stays so."""

    def _counted(self) -> int:
        return self.parents[0].count

    def recipe(self, partition: int, stage: Stage) -> Recipe:
        return partial(task.chained, [stage.recipe_of(parent, partition) for parent in self.parents])


class Zipped(Aligned):
    def recipe(self, partition: int, stage: Stage) -> Recipe:
        left, right = self.parents
        return partial(task.zipped, stage.recipe_of(left, partition), stage.recipe_of(right, partition))


class Coalesced(Node):
    def __init__(self, parent: Node, most: int) -> None:
        super().__init__(parent)
        self._most = most

    def _counted(self) -> int:
        return min(self._most, self.parents[0].count)

    def recipe(self, partition: int, stage: Stage) -> Recipe:
        (parent,) = self.parents
        own = range(partition * parent.count // self.count, (partition + 1) * parent.count // self.count)
        return partial(task.chained, [stage.recipe_of(parent, one) for one in own])


class Crossed(Node):
    def _counted(self) -> int:
        return self.parents[0].count * self.parents[1].count

    def recipe(self, partition: int, stage: Stage) -> Recipe:
        left, right = self.parents
        one, other = divmod(partition, right.count)
        return partial(task.crossed, stage.recipe_of(left, one), stage.recipe_of(right, other))


def described(node: Node) -> str:
    """A line for each node, above those of its parents."""
    lines, seen, waiting = [], set(), [(node, 0)]
    while waiting:
        node, depth = waiting.pop()
        state = " kept" if node.kept is not None else " cached" if node.is_cached else ""
        lines.append(f"{' ' * depth}({node.count}) {type(node).__name__}[{node.id}]{state}")
        if node not in seen:
            seen.add(node)
            waiting += [(parent, depth + 1) for parent in reversed(node.parents)]
    return "\n".join(lines)
