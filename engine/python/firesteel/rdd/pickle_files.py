"""Spark's pickle files: a SequenceFile of Hadoop's, whose values are Java's serialized `byte[][]` of pickled lists."""

from __future__ import annotations

import pickle
from collections.abc import Iterator
from itertools import islice
from typing import Any, BinaryIO

from firesteel.rdd import pieces, sequence_files
from firesteel.rdd.sequence_files import INT

# What precedes the length of the outer array, of the first inner one, and of the others.
OUTER = b"\xac\xed\x00\x05ur\x00\x03[[B\x4b\xfd\x19\x15\x67\x67\xdb\x37\x02\x00\x00xp"
FIRST = b"ur\x00\x02[B\xac\xf3\x17\xf8\x06\x08\x54\xe0\x02\x00\x00xp"
LATER = b"uq\x00\x7e\x00\x02"


def written(batch_size: int, elements: Iterator[Any]) -> Iterator[bytes]:
    batches = iter(lambda: list(islice(elements, batch_size)), [])
    blocks = map(pieces.dumps, batches) if batch_size > 0 else pieces.pickled(elements)
    groups = iter(lambda: list(islice(blocks, 10)), [])
    return sequence_files.written("NullWritable", "BytesWritable", None, ((None, _array(group)) for group in groups))


def _array(blocks: list[bytes]) -> bytes:
    return OUTER + INT.pack(len(blocks)) + FIRST + LATER.join(INT.pack(len(block)) + block for block in blocks)


def read(file: BinaryIO, path: str) -> Iterator[Any]:
    for _, value in sequence_files.read(file, path):
        if not isinstance(value, bytearray) or not value.startswith(OUTER):
            raise ValueError(f"{path} is not what saveAsPickleFile writes")

        array = sequence_files.Input(bytes(value[len(OUTER) :]))
        for place in range(array.int32()):
            array.exactly(len(LATER if place else FIRST))
            yield from pickle.loads(array.exactly(array.int32()))
