"""Files in parts, cut where Hadoop cuts them, and the lines of each part."""

from __future__ import annotations

import codecs
import os
import re
from collections.abc import Iterable, Iterator
from itertools import chain
from typing import BinaryIO, NamedTuple

import pyarrow as pa

from firesteel.rdd.paths import File

SPLIT_BYTES_MAX = 32 << 20
# The last part of a file may be so much longer than the others.
SLACK = 1.1
READ_BYTES = 64 << 10
CODECS = {".gz": "gzip", ".bz2": "bz2", ".zst": "zstd"}
HADOOP_CODECS = (".snappy", ".lz4", ".lzo", ".deflate")
LINE_END = re.compile(rb"\r\n|\r|\n")


class Split(NamedTuple):
    path: str
    start: int
    end: int


def splits(files: list[File], at_least: int, multiple_of: int = 1) -> list[Split]:
    size = max(1, min(sum(file.size for file in files) // max(at_least, 1), SPLIT_BYTES_MAX))
    size = max(size - size % multiple_of, multiple_of)
    found = []
    for file in files:
        start, is_whole = 0, _codec(file.path) is not None
        while not is_whole and (file.size - start) / size > SLACK:
            found.append(Split(file.path, start, start + size))
            start += size
        found.append(Split(file.path, start, file.size))
    return found


def _codec(path: str) -> str | None:
    if path.endswith(HADOOP_CODECS):
        raise ValueError(f"{path} is compressed by a codec of Hadoop's; {', '.join(CODECS)} are read")
    return CODECS.get(os.path.splitext(path)[1])


def opened(path: str) -> pa.NativeFile:
    return pa.input_stream(path, compression=_codec(path))


def read(split: Split, as_text: bool) -> Iterator[str | bytes]:
    texts = _whole_lines(_blocks(split))
    if as_text:
        return chain.from_iterable(text.decode(errors="replace").split("\n") for text in texts)
    return chain.from_iterable(text.split(b"\n") for text in texts)


def _blocks(split: Split) -> Iterator[bytes]:
    """The lines that begin after `start`, and not after `end`. So each line belongs to one part."""
    if _codec(split.path) is not None:
        with opened(split.path) as stream:
            yield stream.read(READ_BYTES).removeprefix(codecs.BOM_UTF8)
            yield from iter(lambda: stream.read(READ_BYTES), b"")
        return
    with open(split.path, "rb") as file:
        has_mark = file.read(len(codecs.BOM_UTF8)) == codecs.BOM_UTF8
        at = _next_line(file, split.start) if split.start else len(codecs.BOM_UTF8) * has_mark
        end = _next_line(file, split.end)
        file.seek(at)
        while at < end and (block := file.read(min(READ_BYTES, end - at))):
            at += len(block)
            yield block


def _next_line(file: BinaryIO, at: int) -> int:
    while True:
        file.seek(at)
        block = file.read(READ_BYTES + 1)
        found = LINE_END.search(block)
        # The last byte may be half of a line's end.
        if found and found.start() < READ_BYTES:
            return at + found.end()
        if len(block) <= READ_BYTES:
            return at + len(block)
        at += READ_BYTES


def _whole_lines(blocks: Iterable[bytes]) -> Iterator[bytes]:
    """One or more lines at a time, with LF between them and nothing after the last."""
    begun: list[bytes] = []
    was_return = False
    for block in blocks:
        block, was_return = block.removeprefix(b"\n") if was_return else block, block.endswith(b"\r")
        if b"\r" in block:
            block = block.replace(b"\r\n", b"\n").replace(b"\r", b"\n")
        whole, line_end, rest = block.rpartition(b"\n")
        if line_end:
            yield b"".join([*begun, whole])
            begun = []
        begun.append(rest)
    if any(begun):
        yield b"".join(begun)
