"""Files that are sent along: by `submit --files`, or by the script."""

from __future__ import annotations

import functools
import importlib
import os
import shutil
import sys
import tempfile
from typing import Any


class SparkFiles:
    @classmethod
    def get(cls, filename: str) -> str:
        return os.path.join(cls.getRootDirectory(), filename)

    @classmethod
    def getRootDirectory(cls) -> str:
        return os.environ.get("FIRESTEEL_FILES") or _of_notebook().name


@functools.cache
def _of_notebook() -> tempfile.TemporaryDirectory[str]:
    return tempfile.TemporaryDirectory()


def add_file(session: Any, path: str, recursive: bool) -> None:
    path = _linked(path)
    if not os.path.isdir(path):
        session.addArtifact(path, file=True)
    elif recursive:
        with tempfile.TemporaryDirectory() as directory:
            name = os.path.basename(path)
            archive = shutil.make_archive(os.path.join(directory, name), "gztar", path)
            session.addArtifact(f"{archive}#{name}", archive=True)
    else:
        raise IsADirectoryError(f"{path} is a directory; addFile(path, recursive=True) sends one")


def add_py_file(session: Any, path: str) -> None:
    path = _linked(path)
    # PySpark puts an archive on the path itself.
    session.addArtifact(path, pyfile=True)
    if SparkFiles.getRootDirectory() not in sys.path:
        sys.path.insert(1, SparkFiles.getRootDirectory())
    importlib.invalidate_caches()


def add_archive(session: Any, address: str) -> None:
    path, _, name = address.partition("#")
    path = _local(path)
    name = name or os.path.basename(path)
    session.addArtifact(f"{path}#{name}", archive=True)
    if not os.path.exists(SparkFiles.get(name)):
        shutil.unpack_archive(path, SparkFiles.get(name))


def address_of(path: str) -> str:
    return f"file:{_local(path.partition('#')[0])}"


def _local(address: str) -> str:
    path = os.fspath(address).removeprefix("file://").removeprefix("file:")
    if "://" in path:
        raise ValueError(f"only files of the script's machine are sent to executors; download {path} first")
    os.stat(path)
    return os.path.abspath(path)


def _linked(address: str) -> str:
    """The file's path, once `SparkFiles.get` finds it in the script too."""
    path = _local(address)
    link = SparkFiles.get(os.path.basename(path))
    if not os.path.lexists(link):
        os.symlink(path, link)
    return path
