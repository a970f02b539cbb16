"""`saveAsTextFile` and its relatives: a file for each partition, which appear when all are written."""

from __future__ import annotations

import contextlib
import errno
import os
import shutil
import uuid
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pyarrow as pa

from firesteel.rdd import lines, paths, pickle_files, sequence_files

if TYPE_CHECKING:
    from firesteel.rdd.api import RDD

ENDINGS = {"GzipCodec": ".gz", "BZip2Codec": ".bz2", "ZStandardCodec": ".zst"}

Encode = Callable[[Iterator[Any]], Iterable[bytes]]


def save_text(rdd: RDD, path: str, codec_class: str | None) -> None:
    ending = ENDINGS.get(codec_class.rpartition(".")[2]) if codec_class else ""
    if ending is None:
        raise ValueError(f"{codec_class} is not offered here; {', '.join(ENDINGS)} are")
    if paths.is_in_store(rdd.ctx, path):
        text = rdd.map(lambda element: (_line(element)[:-1].decode(errors="replace"),)).toDF("value string")
        text.write.text(path, compression={"bz2": "bzip2"}.get(codec := lines.CODECS.get(ending, "none"), codec))
    else:
        _save(rdd, path, ending, lambda elements: (_line(element) for element in elements))


def save_pickles(rdd: RDD, path: str, batch_size: int) -> None:
    _save(rdd, path, "", partial(pickle_files.written, batch_size))


def save_sequences(rdd: RDD, path: str, codec_class: str | None) -> None:
    key_class, value_class = map(sequence_files.writable_of, rdd.first())
    _save(rdd, path, "", partial(sequence_files.written, key_class, value_class, codec_class))


def _line(element: Any) -> bytes:
    return (element if isinstance(element, bytes) else str(element).encode()) + b"\n"


def _save(rdd: RDD, path: str, ending: str, encode: Encode) -> None:
    if paths.is_in_store(rdd.ctx, path):
        raise ValueError(f"pickle and sequence files go to disks only; toDF().write.parquet(…) writes to {path}")

    staging = Path(paths.absolute(rdd.ctx, path), f"_temporary-{uuid.uuid4()}")
    paths.in_executor(rdd.ctx, partial(_begin, staging))
    try:
        names = rdd.mapPartitionsWithIndex(partial(_write, staging, ending, encode)).collect()
        paths.in_executor(rdd.ctx, partial(_publish, staging, names))
    except BaseException:
        # The first error is the one to tell.
        with contextlib.suppress(Exception):
            paths.in_executor(rdd.ctx, partial(_abandon, staging))
        raise


# Executors do the rest. A task may run twice, so each of these may.


def _begin(staging: Path) -> None:
    if staging.parent.exists() and not staging.exists():
        raise FileExistsError(errno.EEXIST, "Output directory already exists", str(staging.parent))
    staging.mkdir(parents=True, exist_ok=True)


def _write(staging: Path, ending: str, encode: Encode, partition: int, elements: Iterator[Any]) -> list[str]:
    if not staging.is_dir():
        raise ValueError(f"not all executors see {staging.parent}; write to a shared mount or an object store")
    name = f"part-{partition:05d}{ending} {uuid.uuid4()}"
    with pa.output_stream(staging / name, lines.CODECS.get(ending), buffer_size=lines.READ_BYTES) as file:
        file.writelines(encode(elements))
    return [name]


def _publish(staging: Path, names: list[str]) -> None:
    for name in names:
        target = staging.with_name(name.partition(" ")[0])
        if not target.exists():
            os.rename(staging / name, target)
    staging.with_name("_SUCCESS").touch()
    shutil.rmtree(staging, ignore_errors=True)


def _abandon(staging: Path) -> None:
    shutil.rmtree(staging, ignore_errors=True)
    staging.parent.rmdir()
