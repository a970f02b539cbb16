"""Elements as pickled blocks, and those as rows of a DataFrame."""

from __future__ import annotations

import pickle
from collections.abc import Iterable, Iterator
from itertools import chain, islice
from typing import Any

import pyarrow as pa
from pyspark.cloudpickle import dumps as cloudpickled

# Partition; where the message comes from; the piece's number among those from there; the piece.
SCHEMA = pa.schema([("p", pa.int32()), ("s", pa.int64()), ("k", pa.int64()), ("v", pa.binary())])
# The partition of the messages that tell what a task has added to accumulators.
UPDATES = -1
# The engine counts its batches in rows, so rows have to be small. A shorter piece ends a message.
PIECE_BYTES = 2048
BATCH_PIECES = 512
BLOCK_BYTES = 256 << 10

# Partition, origin, content.
Message = tuple[int, int, bytes]


def dumps(value: Any) -> bytes:
    pickled: bytes = cloudpickled(value, pickle.HIGHEST_PROTOCOL)
    return pickled


class Blocks:
    """Lists of elements whose length follows what the caller says of the last one's size."""

    def __init__(self, elements: Iterable[Any], bytes_wanted: int = BLOCK_BYTES) -> None:
        self._elements, self._bytes_wanted, self._length = iter(elements), bytes_wanted, 1

    def __iter__(self) -> Iterator[list[Any]]:
        while block := list(islice(self._elements, self._length)):
            yield block

    def weighed(self, size: int) -> None:
        fitting = self._length * self._bytes_wanted // max(size, 1)
        # An element that a block holds twice is pickled once, so the size alone would not bound it.
        self._length = max(1, min(fitting, self._length * 8, self._bytes_wanted // 16))


def pickled(elements: Iterable[Any], block_bytes: int = BLOCK_BYTES) -> Iterator[bytes]:
    blocks = Blocks(elements, block_bytes)
    for block in blocks:
        content = dumps(block)
        blocks.weighed(len(content))
        yield content


def unpickled(blocks: Iterable[bytes]) -> Iterator[Any]:
    return chain.from_iterable(map(pickle.loads, blocks))


def to_batches(messages: Iterable[Message]) -> Iterator[Any]:
    pieces = (
        (partition, origin, content[at : at + PIECE_BYTES])
        for partition, origin, content in messages
        for at in range(0, len(content) + 1, PIECE_BYTES)
    )
    count = 0
    while rows := list(islice(pieces, BATCH_PIECES)):
        partitions, origins, contents = zip(*rows)
        columns = (partitions, origins, range(count, count + len(rows)), contents)
        yield pa.record_batch([pa.array(column, field.type) for column, field in zip(columns, SCHEMA)], schema=SCHEMA)
        count += len(rows)


def rows_of(batches: Iterable[Any], key: str) -> Iterator[tuple[int, bytes]]:
    for batch in batches:
        yield from zip(batch[key].to_pylist(), batch["v"].to_pylist())


def joined(rows: Iterable[tuple[int, bytes]]) -> Iterator[tuple[int, bytes]]:
    """Whole messages, each with the key of its rows."""
    pieces = []
    for key, piece in rows:
        pieces.append(piece)
        if len(piece) < PIECE_BYTES:
            content, pieces = b"".join(pieces), []
            yield key, content
    if pieces:
        raise EOFError("the rows of an RDD end within a block of elements")
