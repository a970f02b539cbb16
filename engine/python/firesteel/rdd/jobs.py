"""Runs nodes as queries. A stage is one `mapInArrow`, whose input is the tasks' recipes and the kept rows that they name."""

from __future__ import annotations

import pickle
import threading
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import Any

import pyarrow as pa
from pyspark.errors import PythonException
from pyspark.sql import functions as F
from pyspark.sql.pandas.types import from_arrow_schema

from firesteel.rdd import pieces, task
from firesteel.rdd.accumulators import Accumulator
from firesteel.rdd.lineage import Node, Piped, Stored

ROWS = from_arrow_schema(pieces.SCHEMA)
# A kept partition, the task that reads it, and as which of its inputs.
ROUTES = pa.schema([("p", pa.int32()), ("task", pa.int32()), ("i", pa.int32())])

# Scripts run jobs from several threads.
_adding = threading.Lock()


class Stage:
    """Partitions of a node, with all that their tasks can compute without a shuffle."""

    def __init__(self, session: Any, node: Node, partitions: Iterable[int] | None = None) -> None:
        self._session, self._count = session, node.count
        self._codes: dict[Piped, int] = {}
        self._routes: dict[Any, list[tuple[int, int, int]]] = defaultdict(list)
        self._recipes: list[pieces.Message] = []
        for self._task in range(node.count) if partitions is None else partitions:
            self._inputs = 0
            self._recipes.append((self._task, 0, pieces.dumps((self._task, self.recipe_of(node, self._task)))))
        self.accumulators: dict[int, Accumulator] = {
            aid: accumulator for piped in self._codes for aid, accumulator in piped.accumulators.items()
        }

    def recipe_of(self, node: Node, partition: int) -> task.Recipe:
        """Nodes ask in the order in which a task reads."""
        kept = node.kept
        if kept is None:
            return node.recipe(partition, self)
        self._routes[kept].append((partition, self._task, self._inputs))
        self._inputs += 1
        return partial(task.stored, self._inputs - 1)

    def code_of(self, node: Piped) -> int:
        return self._codes.setdefault(node, len(self._codes))

    def frame(self, write: task.Writer = task.in_place, schema: Any = ROWS) -> Any:
        recipes = local(self._session, self._recipes).selectExpr("p", f"{task.RECIPE} AS i", "s", "k", "v")
        inputs = union([recipes, *(self._routed(kept, routes) for kept, routes in self._routes.items())])
        codes = [node.code for node in self._codes]

        def rdd_stage(batches: Iterable[Any]) -> Iterator[Any]:
            return task.run(codes, write, batches)

        return placed(inputs, self._count, "p").sortWithinPartitions("i", "s", "k").mapInArrow(rdd_stage, schema)

    def _routed(self, kept: Any, routes: list[tuple[int, int, int]]) -> Any:
        (first, to, number), last = routes[0], routes[-1][0]
        if routes == [(first + step, to + step, number) for step in range(len(routes))]:
            rows = kept.where(f"p BETWEEN {first} AND {last}")
            return rows.selectExpr(f"p + {to - first} AS p", f"{number} AS i", "s", "k", "v")
        table = _frame_of(self._session, pa.table([list(column) for column in zip(*routes)], schema=ROUTES))
        return table.join(kept, "p").selectExpr("task AS p", "i", "s", "k", "v")

    def keep(self, write: task.Writer, is_checkpoint: bool = False) -> Any:
        frame = self.frame(write)
        kept = (frame if is_checkpoint else recomputable(frame)).localCheckpoint(eager=not self.accumulators)
        if self.accumulators:
            # Rows that are lost later are computed again, and nobody looks at their updates.
            self.add_up(content for _, content in _messages(kept.where(f"p = {pieces.UPDATES}")))
        return kept

    def add_up(self, updates: Iterable[bytes]) -> None:
        for update in updates:
            for aid, value in pickle.loads(update).items():
                with _adding:
                    self.accumulators[aid].add(value)


class Shuffled(Stored):
    """Its parent's elements are blocks, each with the partition that it is for."""

    def __init__(self, parent: Node, count: int) -> None:
        super().__init__(parent)
        self._count = count

    def store(self, session: Any) -> Any:
        return Stage(session, self.parents[0]).keep(task.to_targets)


def recomputable(frame: Any) -> Any:
    """A checkpoint of this may have other rows after a loss, as Spark's shuffles and cached RDDs may."""
    from firesteel import binding

    # Behind a bound plan's id the driver would not see the hint.
    with binding.paused():
        return frame.hint("firesteel_recomputable")


def prepare(session: Any, node: Node) -> None:
    """Computes what the node needs and is to be kept, parents first. Loops make lineages too deep for recursion."""
    Node.release()
    waiting, seen = [(node, False)], set()
    while waiting:
        node, has_parents = waiting.pop()
        if node.kept is not None:
            continue
        if not has_parents and node not in seen:
            seen.add(node)
            waiting += [(node, True), *((parent, False) for parent in reversed(node.parents))]
        elif has_parents and (node.is_cached or isinstance(node, Stored)):
            with node.lock:
                if node.kept is None and isinstance(node, Stored):
                    node.kept = node.store(session)
                elif node.kept is None:
                    node.kept = Stage(session, node).keep(task.in_place, node.is_checkpointed)


def collect(session: Any, node: Node, partitions: Sequence[int] | None = None) -> list[Any]:
    prepare(session, node)
    wanted = range(node.count) if partitions is None else partitions
    if not wanted:
        return []
    stage = Stage(session, node, sorted(set(wanted)))
    blocks = defaultdict(list)
    for partition, content in _messages(stage.frame()):
        blocks[partition].append(content)
    stage.add_up(blocks[pieces.UPDATES])
    return list(pieces.unpickled(block for partition in wanted for block in blocks[partition]))


def stream(session: Any, node: Node) -> Iterator[Any]:
    """All elements in their order, of which the script holds a few blocks at a time."""
    prepare(session, node)
    has_begun = False
    try:
        for element in _elements(Stage(session, node)):
            has_begun = True
            yield element
    except PythonException:
        if has_begun or node.count < 2:
            raise
    else:
        return

    # As on Spark, a script gets the partitions before the one that fails, and may never ask for that.
    for partition in range(node.count):
        yield from _elements(Stage(session, node, [partition]))


def _elements(stage: Stage) -> Iterator[Any]:
    for partition, content in pieces.joined(stage.frame().select("p", "v").toLocalIterator()):
        if partition == pieces.UPDATES:
            stage.add_up([content])
        else:
            yield from pickle.loads(content)


def _messages(frame: Any) -> Iterator[tuple[int, bytes]]:
    from firesteel.classic.errors import rdd_job

    with rdd_job():
        table = frame._to_table()[0].sort_by([(name, "ascending") for name in "psk"])
    return pieces.joined(pieces.rows_of(table.to_batches(pieces.BATCH_PIECES), "p"))


def placed(frame: Any, count: int, column: str) -> Any:
    """`repartitionById`, which clients before 4.1 lack."""
    return frame.repartition(max(count, 1), F.expr(f"direct_shuffle_partition_id({column})"))


def union(frames: Sequence[Any]) -> Any:
    half = len(frames) // 2
    return union(frames[:half]).unionAll(union(frames[half:])) if half else frames[0]


def local(session: Any, messages: Iterable[pieces.Message]) -> Any:
    return _frame_of(session, pa.Table.from_batches(pieces.to_batches(messages), pieces.SCHEMA))


def _frame_of(session: Any, table: Any) -> Any:
    # `createDataFrame` would ask for settings first, and leave a large table with the session for good.
    from pyspark.sql.connect.dataframe import DataFrame
    from pyspark.sql.connect.plan import LocalRelation

    return DataFrame(LocalRelation(table), session)
