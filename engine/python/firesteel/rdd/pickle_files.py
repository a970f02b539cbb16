"""Spark's pickle files: a SequenceFile of Hadoop's, whose values are Java's serialized `byte[][]` of pickled lists."""

from __future__ import annotations

import os
import pickle
import struct
from collections.abc import Iterator
from itertools import islice
from typing import Any, BinaryIO

from firesteel.rdd import pieces

# Version 6, the classes of keys and values, no compression, no metadata.
HEADER = b"SEQ\x06\x21org.apache.hadoop.io.NullWritable\x22org.apache.hadoop.io.BytesWritable" + bytes(6)
# Readers of a part of the file look for a mark, which stands in place of a record.
MARK, MARK_BYTES = -1, 16
# What precedes the length of the outer array, of the first inner one, and of the others.
OUTER = b"\xac\xed\x00\x05ur\x00\x03[[B\x4b\xfd\x19\x15\x67\x67\xdb\x37\x02\x00\x00xp"
FIRST = b"ur\x00\x02[B\xac\xf3\x17\xf8\x06\x08\x54\xe0\x02\x00\x00xp"
LATER = b"uq\x00\x7e\x00\x02"
INT = struct.Struct(">i")


def written(batch_size: int, elements: Iterator[Any]) -> Iterator[bytes]:
    mark = os.urandom(MARK_BYTES)
    yield HEADER + mark
    batches = iter(lambda: list(islice(elements, batch_size)), [])
    blocks = map(pieces.dumps, batches) if batch_size > 0 else pieces.pickled(elements)
    while group := list(islice(blocks, 10)):
        value = OUTER + INT.pack(len(group)) + FIRST + LATER.join(INT.pack(len(block)) + block for block in group)
        yield struct.pack(">iii", len(value) + INT.size, 0, len(value)) + value + INT.pack(MARK) + mark


def read(file: BinaryIO, path: str) -> Iterator[Any]:
    def exactly(size: int) -> bytes:
        if size < 0 or len(data := file.read(size)) < size:
            raise EOFError(f"{path} ends within a record")
        return data

    def expect(known: bytes) -> None:
        if file.read(len(known)) != known:
            raise ValueError(f"{path} is not what saveAsPickleFile writes, or is compressed")

    def number() -> int:
        return int(INT.unpack(exactly(INT.size))[0])

    expect(HEADER)
    exactly(MARK_BYTES)
    while length := file.read(INT.size):
        if length == INT.pack(MARK):
            exactly(MARK_BYTES)
            continue
        exactly(2 * INT.size)
        expect(OUTER)
        for place in range(number()):
            expect(LATER if place else FIRST)
            yield from pickle.loads(exactly(number()))
