"""RDDs of files. Tasks read files on disks themselves; those in object stores come by way of a DataFrame."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO

from firesteel.rdd import frames, lines, paths
from firesteel.rdd.api import RDD
from firesteel.rdd.lineage import Made
from firesteel.rdd.paths import File

if TYPE_CHECKING:
    from firesteel.context import SparkContext

# A partition of `binaryFiles` ends when its files have so many bytes.
BINARY_BYTES_MIN, BINARY_BYTES_MAX = 4 << 20, 128 << 20

Decode = Callable[[BinaryIO, str], Iterator[Any]]


def _of_parts(
    ctx: SparkContext, path: str, cut: Callable[[list[File]], Iterable[Any]], read: Callable[[Any], Iterable[Any]]
) -> RDD:
    return RDD(ctx, Made(lambda: [partial(read, part) for part in cut(paths.listed(ctx, path))])).setName(path)


def _in_store(ctx: SparkContext, path: str) -> RDD:
    files = ctx._session.read.format("binaryFile").load(paths.split(path)).select("path", "content")
    return frames.FrameRDD(files).map(lambda file: (file.path, bytes(file.content)))


def text_file(ctx: SparkContext, path: str, at_least: int, as_text: bool) -> RDD:
    delimiter = ctx._session.conf.get("spark.hadoop.textinputformat.record.delimiter", None)
    if delimiter or paths.is_in_store(ctx, path):
        rdd = frames.first_column(ctx._session.read.text(paths.split(path), lineSep=delimiter or None))
        return rdd if as_text else rdd.map(str.encode)
    return _of_parts(ctx, path, partial(lines.splits, at_least=at_least), partial(lines.read, as_text=as_text))


def whole_text_files(ctx: SparkContext, path: str, at_least: int, as_text: bool) -> RDD:
    def cut(files: list[File]) -> Iterator[list[str]]:
        return _grouped(files, -(-sum(file.size for file in files) // at_least))

    files = _in_store(ctx, path) if paths.is_in_store(ctx, path) else _of_parts(ctx, path, cut, _unpacked)
    if as_text:
        return files.mapValues(lambda content: content.decode(errors="replace"))
    return files.map(lambda file: (file[0].encode(), file[1]))


def binary_files(ctx: SparkContext, path: str, at_least: int) -> RDD:
    def cut(files: list[File]) -> Iterator[list[str]]:
        share = sum(file.size + BINARY_BYTES_MIN for file in files) // max(at_least, ctx.defaultParallelism)
        return _grouped(files, min(max(share, BINARY_BYTES_MIN), BINARY_BYTES_MAX))

    return _in_store(ctx, path) if paths.is_in_store(ctx, path) else _of_parts(ctx, path, cut, _as_they_are)


def binary_records(ctx: SparkContext, path: str, length: int) -> RDD:
    if length < 1:
        raise ValueError("recordLength must be positive")
    if paths.is_in_store(ctx, path):
        return _in_store(ctx, path).flatMap(lambda file: _records(io.BytesIO(file[1]), len(file[1]), length))
    return _of_parts(ctx, path, partial(lines.splits, at_least=1, multiple_of=length), partial(_records_of, length))


def decoded_files(ctx: SparkContext, path: str, read: Decode) -> RDD:
    if paths.is_in_store(ctx, path):
        return _in_store(ctx, path).flatMap(lambda file: read(io.BytesIO(file[1]), file[0]))
    return _of_parts(ctx, path, lambda files: [file.path for file in files], partial(_decode, read))


def _grouped(files: list[File], size_wanted: int) -> Iterator[list[str]]:
    group, size = [], 0
    for file in files:
        group.append(file.path)
        size += file.size
        if size >= size_wanted > 0:
            yield group
            group, size = [], 0
    if group:
        yield group


def _unpacked(group: list[str]) -> Iterator[tuple[str, bytes]]:
    for path in group:
        with lines.opened(path) as stream:
            yield f"file:{path}", stream.read()


def _as_they_are(group: list[str]) -> Iterator[tuple[str, bytes]]:
    return ((f"file:{path}", Path(path).read_bytes()) for path in group)


def _records_of(length: int, split: lines.Split) -> Iterator[bytes]:
    with open(split.path, "rb") as file:
        file.seek(split.start)
        yield from _records(file, split.end - split.start, length)


def _records(file: Any, size: int, length: int) -> Iterator[bytes]:
    if size % length:
        raise EOFError(f"a file ends within a record of {length} bytes")
    return (file.read(length) for _ in range(size // length))


def _decode(read: Decode, path: str) -> Iterator[Any]:
    with open(path, "rb") as file:
        yield from read(file, path)
