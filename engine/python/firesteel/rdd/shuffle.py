"""Both sides of a shuffle: pairs are combined, dealt to partitions, merged or sorted, all within a budget of memory."""

from __future__ import annotations

import heapq
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from typing import Any, NamedTuple

from firesteel.rdd import pieces
from firesteel.rdd.memory import Loads, Run, Spill

# Keys that do not fit are split into so many parts, and those again, so many times.
PARTS = 61
SPLITS_MAX = 3
# A merge holds one block of each run.
RUN_BLOCK_BYTES = 32 << 10

Pair = tuple[Any, Any]
Unary = Callable[[Any], Any]
Binary = Callable[[Any, Any], Any]


def portable_hash(x: Any) -> int:
    """PySpark's hash, which places keys where Spark does. Python's own depends on the address of None."""
    if not isinstance(x, tuple):
        return 0 if x is None else hash(x)
    mixed = 0x345678
    for item in x:
        mixed = ((mixed ^ portable_hash(item)) * 1000003) & sys.maxsize
    return mixed ^ len(x)


class Partitioner(NamedTuple):
    numPartitions: int
    partitionFunc: Unary

    def __call__(self, key: Any) -> int:
        return int(self.partitionFunc(key) % self.numPartitions)


def identity(value: Any) -> Any:
    return value


def dealt(pairs: Iterable[Pair], partitioner: Partitioner) -> Iterator[tuple[int, bytes]]:
    """Pickled blocks, each with the partition that it is for."""
    count, place = partitioner
    blocks = pieces.Blocks(pairs, min(max(count << 13, 1 << 19), 4 << 20))
    for block in blocks:
        buckets, size = defaultdict(list), 0
        for key, value in block:
            buckets[place(key) % count].append((key, value))
        for target, bucket in buckets.items():
            content = pieces.dumps(bucket)
            size += len(content)
            yield int(target), content
        blocks.weighed(size)


def combine(pairs: Iterable[Pair], create: Unary, add: Binary) -> dict[Any, Any]:
    found: dict[Any, Any] = {}
    get, missing = found.get, object()
    for key, value in pairs:
        before = get(key, missing)
        found[key] = create(value) if before is missing else add(before, value)
    return found


def combined_in_part(pairs: Iterable[Pair], create: Unary, add: Binary, budget: int) -> Iterator[Pair]:
    """A key comes once for each time that memory was full."""
    loads = Loads(pairs, budget)
    while loads.are_left:
        yield from combine(loads.take(), create, add).items()


def merged(pairs: Iterable[Pair], merge: Binary, budget: int, splits: int = 0) -> Iterator[Pair]:
    """Each key comes once, and its values are merged in their order."""
    loads = Loads(pairs, budget)
    found = combine(loads.take(), identity, merge)
    # A key's value is whole in the end, so nothing helps one that is too large.
    while loads.are_left and (len(found) == 1 or splits == SPLITS_MAX):
        for key, value in loads.take():
            found[key] = merge(found[key], value) if key in found else value
    if not loads.are_left:
        yield from found.items()
        return
    with Spill() as spill:
        parts: list[Run] = [[] for _ in range(PARTS)]
        while found:
            _split(found, splits, spill, parts)
            found.clear()
            found = combine(loads.take(), identity, merge)
        for part in parts:
            yield from merged(spill.read(part), merge, budget, splits + 1)


def _split(found: dict[Any, Any], salt: int, spill: Spill, parts: list[Run]) -> None:
    keys: list[list[Any]] = [[] for _ in parts]
    for key in found:
        keys[hash((salt, key)) % PARTS].append(key)
    for part, own in zip(parts, keys):
        part += spill.write((key, found[key]) for key in own)


def ordered(pairs: Iterable[Pair], keyfunc: Unary, ascending: bool, budget: int) -> Iterator[Pair]:
    """A stable sort by what `keyfunc` makes of the keys."""

    def key(pair: Pair) -> Any:
        return keyfunc(pair[0])

    def next_run() -> list[Pair]:
        return sorted(loads.take(), key=key, reverse=not ascending)

    loads = Loads(pairs, budget)
    first = next_run()
    if not loads.are_left:
        yield from first
        return
    with Spill(RUN_BLOCK_BYTES) as spill:
        runs = [spill.write(first)]
        del first
        while loads.are_left:
            runs.append(spill.write(next_run()))
        yield from heapq.merge(*map(spill.read, runs), key=key, reverse=not ascending)
