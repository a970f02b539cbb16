"""Which files a path means. An executor looks, because a notebook's machine need not see the disk that tasks read."""

from __future__ import annotations

import errno
import glob
import os
import re
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from firesteel.context import SparkContext

BRACES = re.compile(r"(?<!\\)\{([^{}]*)\}")
# The engine refuses a scheme that it does not know. Here it would become a directory.
SCHEME = re.compile(r"hdfs:|dbfs:|[a-zA-Z][a-zA-Z0-9+.-]*:[/\\]")


class File(NamedTuple):
    path: str
    size: int


class Several(str):
    """Paths that are apart already, so their names may have commas."""

    paths: list[str]

    @classmethod
    def of(cls, paths: list[str]) -> Several:
        joined = cls(",".join(paths))
        joined.paths = paths
        return joined


def split(paths: str) -> list[str]:
    """Commas separate paths, except within braces."""
    if isinstance(paths, Several):
        return paths.paths
    return re.split(r",(?![^{]*\})", os.fspath(paths))


def is_in_store(ctx: SparkContext, path: str) -> bool:
    """Whether only the engine reaches it. A path without a scheme is on `fs.defaultFS`."""
    remote = [one for one in split(path) if not one.startswith("file:")]
    if any("://" in one or SCHEME.match(one) for one in remote):
        return True

    if remote and not default_file_system(ctx._session).startswith("file:"):
        return True

    guarded = guarded_directory(ctx._session)
    return bool(guarded) and any(f"{absolute(ctx, one)}/".startswith(guarded) for one in split(path))


def guarded_directory(session: Any) -> str:
    """The warehouse with a slash at its end, if it is on a disk and grants guard it. Otherwise it is empty."""
    directory: str | None = session.conf.get("firesteel.cluster.guardedDirectory", None)
    return os.path.join(directory, "") if directory else ""


def default_file_system(session: Any) -> str:
    """As `common/src/hadoop.rs` finds it."""
    settings = session.conf.getAll
    keys = [prefix + name for name in ("fs.defaultFS", "fs.default.name") for prefix in ("", "spark.hadoop.")]
    url: str = next((settings[key].strip() for key in keys if settings.get(key, "").strip()), "local")
    if url == "local":
        return "file:///"
    return url if ":/" in url else f"hdfs://{url}"


def absolute(ctx: SparkContext, path: str) -> str:
    """Relative paths start where those of DataFrames do."""
    start = ctx._session.conf.get("firesteel.submit.workingDirectory", None) or os.getcwd()
    return os.path.abspath(os.path.join(start, re.sub(r"^file:/*(?=/)|^file:", "", os.fspath(path))))


def in_executor(ctx: SparkContext, work: Callable[[], Any]) -> Any:
    """What `work` returns there. Its OSError is raised here as it is, so that the script can catch it."""

    def attempt(_: object) -> Any:
        try:
            return work()
        except OSError as error:
            return error

    (result,) = ctx.range(1, numSlices=1).map(attempt).collect()
    if isinstance(result, OSError):
        from firesteel.classic.errors import file_error

        raise file_error(result)
    return result


def listed(ctx: SparkContext, paths: str) -> list[File]:
    patterns = [absolute(ctx, path) for path in split(paths)]
    files: list[File] = in_executor(ctx, lambda: [file for pattern in patterns for file in _files(pattern)])
    return files


def _matches(pattern: str) -> list[str]:
    """As `glob`, which would pass over the files of a directory that it may not open."""
    above = os.path.dirname(pattern)
    if glob.has_magic(pattern):
        for directory in filter(_is_data, _matches(above)):
            if os.path.isdir(directory) and not os.access(directory, os.X_OK):
                raise PermissionError(errno.EACCES, os.strerror(errno.EACCES), directory)
    return glob.glob(pattern)


def _files(pattern: str) -> list[File]:
    found = {path for plain in without_braces(pattern) for path in _matches(plain.replace("[^", "[!"))}
    paths = [pattern] if os.path.exists(pattern) else sorted(filter(_is_data, found))
    if not paths:
        raise FileNotFoundError(errno.ENOENT, "Input path does not exist on the executors' machine", pattern)
    files = []
    for path in paths:
        names = sorted(filter(_is_data, os.listdir(path))) if os.path.isdir(path) else None
        for file in [path] if names is None else [os.path.join(path, name) for name in names]:
            if os.path.isdir(file):
                raise IsADirectoryError(errno.EISDIR, "Not a file (DIRECTORY/*/* means those one level down)", file)
            files.append(File(file, os.path.getsize(file)))
    return files


def without_braces(pattern: str) -> list[str]:
    found = BRACES.search(pattern)
    if found is None:
        return [pattern]
    choices = (pattern[: found.start()] + choice + pattern[found.end() :] for choice in found[1].split(","))
    return [plain for choice in choices for plain in without_braces(choice)]


def _is_data(path: str) -> bool:
    return not os.path.basename(path).startswith(("_", "."))
