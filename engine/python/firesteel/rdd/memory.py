"""How many elements a task may hold, and where the others wait."""

from __future__ import annotations

import tempfile
import zlib
from collections.abc import Iterable, Iterator
from itertools import chain, islice
from typing import Any

from firesteel.rdd import pieces
from firesteel.system import resident_bytes

# So many elements pass between two looks at the process's size, at most.
STRIDE_MAX = 8192

# Offset, size and CRC-32 of each block.
Run = list[tuple[int, int, int]]


class Loads:
    """Hands out elements in loads. One ends when the process has grown by `budget` bytes while it was consumed.

    The caller lets go of what it has made of a load before it takes the next one.
    """

    def __init__(self, elements: Iterable[Any], budget: int) -> None:
        self._elements, self._budget = iter(elements), budget
        # An earlier step may hold much by the time that it gives its first element.
        self._ahead = list(islice(self._elements, 1))
        self._limit = resident_bytes() + budget
        self._longest = 0

    @property
    def are_left(self) -> bool:
        return bool(self._ahead)

    def take(self) -> Iterator[Any]:
        return chain.from_iterable(self._strides())

    def _strides(self) -> Iterator[Iterable[Any]]:
        size, count, stride = resident_bytes(), 0, 8
        # An allocator that keeps freed memory hides the next load's growth: that one is as long as the longest.
        is_hidden = self._longest > 0 and size > self._limit - self._budget // 2
        if is_hidden:
            self._limit = max(self._limit, size + self._budget // 4)
        while self._ahead:
            yield self._ahead
            yield islice(self._elements, stride - 1)
            self._ahead, count = list(islice(self._elements, 1)), count + stride
            before, size = size, resident_bytes()
            if size > self._limit or (is_hidden and count >= self._longest):
                break
            stride = max(stride // 2, 1) if size - before > self._budget // 8 else min(stride * 2, STRIDE_MAX)
            if is_hidden:
                stride = min(stride, self._longest - count)
        self._longest = max(self._longest, count)


class Spill:
    """Runs of elements in one file. It has no name, and so goes with its process however that ends."""

    def __init__(self, block_bytes: int = pieces.BLOCK_BYTES) -> None:
        self._file = tempfile.TemporaryFile()  # noqa: SIM115
        self._block_bytes, self._size = block_bytes, 0

    def __enter__(self) -> Spill:  # noqa: PYI034
        return self

    def __exit__(self, *_: object) -> None:
        self._file.close()

    def write(self, elements: Iterable[Any]) -> Run:
        run = []
        for block in pieces.pickled(elements, self._block_bytes):
            self._file.seek(self._size)
            self._file.write(block)
            run.append((self._size, len(block), zlib.crc32(block)))
            self._size += len(block)
        return run

    def read(self, run: Run) -> Iterator[Any]:
        return pieces.unpickled(self._block(*place) for place in run)

    def _block(self, offset: int, size: int, checksum: int) -> bytes:
        self._file.seek(offset)
        block = self._file.read(size)
        if zlib.crc32(block) != checksum:
            raise OSError("a temporary file has come back from the disk damaged; check this machine's disk and memory")
        return block
