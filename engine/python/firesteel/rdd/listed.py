"""`parallelize`: the script's own elements, in the partitions that Spark puts them into."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import Any

from firesteel.rdd import jobs, pieces
from firesteel.rdd.lineage import Made, Node, Stored

# So much travels with the recipes of each job. More is sent once, in parts that fit into a request.
INLINE_BYTES_MAX = 1 << 20
PART_BYTES = 16 << 20
# Spark deals batches of elements, of this length at most.
BATCH_MAX = 1024


def node_of(elements: Iterable[Any], count: int) -> Node:
    if count < 1:
        raise ValueError("Positive number of partitions required")
    if isinstance(elements, range):
        size = len(elements)
        slices = [elements[p * size // count : (p + 1) * size // count] for p in range(count)]
        return Made(lambda: [partial(iter, numbers) for numbers in slices])
    items = list(elements)
    batch = max(1, min(len(items) // count, BATCH_MAX))
    starts = [p * -(-len(items) // batch) // count * batch for p in range(count + 1)]
    blocks = [list(pieces.pickled(items[starts[p] : starts[p + 1]])) for p in range(count)]
    if sum(len(block) for own in blocks for block in own) > INLINE_BYTES_MAX:
        return Listed(blocks)
    return Made(lambda: [partial(pieces.unpickled, own) for own in blocks])


class Listed(Stored):
    def __init__(self, blocks: list[list[bytes]]) -> None:
        super().__init__()
        self._blocks, self._count = blocks, len(blocks)

    def store(self, session: Any) -> Any:
        parts: list[list[pieces.Message]] = [[]]
        size = 0
        for partition, own in enumerate(self._blocks):
            for number, block in enumerate(own):
                if size > PART_BYTES:
                    size = 0
                    parts.append([])
                parts[-1].append((partition, number, block))
                size += len(block)
        kept = jobs.union([jobs.local(session, part).localCheckpoint() for part in parts])
        self._blocks = []
        return kept
