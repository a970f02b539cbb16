"""What an executor does for one partition: it reads a recipe, and follows it."""

from __future__ import annotations

import pickle
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, product, zip_longest
from typing import Any

from firesteel.rdd import accumulators, pieces
from firesteel.rdd.memory import Spill

# The input of a task that holds its recipe. Those after it hold elements.
RECIPE = -1

# From a partition's number and elements to other elements.
Step = Callable[[int, Iterator[Any]], Iterable[Any]]
Recipe = Callable[["Task"], Iterator[Any]]
Writer = Callable[[int, Iterator[Any]], Iterator[Any]]


class Task:
    def __init__(self, codes: Sequence[bytes], batches: Iterable[Any]) -> None:
        self.codes = codes
        self._messages = pieces.joined(pieces.rows_of(batches, "i"))
        self._next = next(self._messages, None)

    def read(self, wanted: int) -> Iterator[bytes]:
        """The messages of an input. Inputs come one after the other, and what is left of earlier ones is passed over."""
        while self._next is not None and self._next[0] <= wanted:
            (number, content), self._next = self._next, next(self._messages, None)
            if number == wanted:
                yield content


def run(codes: Sequence[bytes], write: Writer, batches: Iterable[Any]) -> Iterator[Any]:
    task = Task(codes, batches)
    if (content := next(task.read(RECIPE), None)) is None:
        return  # The RDD has no partitions.
    partition, recipe = pickle.loads(content)
    accumulators.begin_task()
    yield from write(partition, recipe(task))
    if updates := accumulators.end_task():
        yield from pieces.to_batches([(pieces.UPDATES, partition, pieces.dumps(updates))])


# Writers


def in_place(partition: int, elements: Iterator[Any]) -> Iterator[Any]:
    return pieces.to_batches((partition, partition, block) for block in pieces.pickled(elements))


def to_targets(partition: int, blocks: Iterator[tuple[int, bytes]]) -> Iterator[Any]:
    return pieces.to_batches((target, partition, block) for target, block in blocks)


def as_they_are(partition: int, batches: Iterator[Any]) -> Iterator[Any]:
    return batches


# Recipes. The driver binds all arguments but the last.


def stored(number: int, task: Task) -> Iterator[Any]:
    return pieces.unpickled(task.read(number))


def made(make: Callable[[], Iterable[Any]], task: Task) -> Iterator[Any]:
    return iter(make())


def piped(code: int, partition: int, source: Recipe, task: Task) -> Iterator[Any]:
    elements = source(task)
    for step in pickle.loads(task.codes[code]):
        elements = iter(step(partition, elements))
    return elements


def chained(sources: Sequence[Recipe], task: Task) -> Iterator[Any]:
    return chain.from_iterable(source(task) for source in sources)


def zipped(left: Recipe, right: Recipe, task: Task) -> Iterator[Any]:
    missing = object()
    with Spill() as spill:
        for pair in zip_longest(spill.read(spill.write(left(task))), right(task), fillvalue=missing):
            if pair[0] is missing or pair[1] is missing:
                raise ValueError("Can only zip RDDs with same number of elements in each partition")
            yield pair


def crossed(left: Recipe, right: Recipe, task: Task) -> Iterator[Any]:
    with Spill() as spill:
        lefts, rights = spill.write(left(task)), spill.write(right(task))
        if len(rights) > 1 and sum(size for _, size, _ in rights) > pieces.BLOCK_BYTES:
            for one, other in product(lefts, rights):
                yield from product(spill.read([one]), spill.read([other]))
        else:
            others = list(spill.read(rights))
            yield from ((one, other) for one in spill.read(lefts) for other in others)
