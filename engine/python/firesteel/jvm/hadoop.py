"""Hadoop's `Configuration`, `Path` and `FileSystem`, over the local disk and the session's object stores."""

from __future__ import annotations

import contextlib
import fnmatch
import functools
import posixpath
import re
import shutil
from collections.abc import Iterator
from collections.abc import Set as AbstractSet
from typing import Any
from urllib.parse import quote, unquote

from pyspark.sql.utils import to_str

from firesteel.classic.errors import java_error
from firesteel.jvm.objects import JavaIterator, JavaList, JavaObject, Members, getters
from firesteel.jvm.stores import Entry, ObjectStore, local_disk
from firesteel.jvm.streams import InputStream, OutputStream
from firesteel.rdd import paths

PACKAGE = "org.apache.hadoop.fs"
PREFIX = "spark.hadoop."
DEFAULT_FS = ("fs.defaultFS", "fs.default.name")
ADDRESS = re.compile(r"(?:([^:/]+):(?=/))?(?://([^/]*))?(.*)", re.DOTALL)
ILLEGAL_ARGUMENT = "java.lang.IllegalArgumentException"


def _current_name(key: str) -> str:
    """Setting one of S3A's older names sets the current one, too."""
    return re.sub(r"^(fs\.s3a\.(?:.*\.)?)server-side-encryption[-.](algorithm|key)$", r"\1encryption.\2", key)


class Configuration(JavaObject):
    """The session's `spark.hadoop.*`. With `overrides` it is a copy, whose changes the session does not see."""

    _java_class = "org.apache.hadoop.conf.Configuration"

    def __init__(self, session: Any, overrides: dict[str, str | None] | None = None) -> None:
        self._session = session
        self._overrides = overrides

    def getRaw(self, key: str) -> Any:
        own = self._overrides or {}
        if key in DEFAULT_FS:
            return next(filter(None, map(own.get, DEFAULT_FS)), None) or paths.default_file_system(self._session)
        return own.get(key, self._session.conf.get(PREFIX + key, None))

    def get(self, key: str, default: str | None = None) -> Any:
        value = self.getRaw(key)
        value = default if value is None else value
        return value and self._expand(value, {key})

    def _expand(self, value: str, outer: AbstractSet[str]) -> str:
        """`${name}` stands for another setting. One that is unknown or names itself stays."""

        def replacement(found: re.Match[str]) -> str:
            inner = None if found[1] in outer else self.getRaw(found[1])
            return found[0] if inner is None else self._expand(inner, outer | {found[1]})

        return re.sub(r"\$\{([^}$ ]+)\}", replacement, value)

    def set(self, key: str, value: Any) -> None:
        if self._overrides is None:
            self._session.conf.set(PREFIX + key, value)
            if (current := _current_name(key)) != key:
                self._session.conf.set(PREFIX + current, value)
        else:
            self._overrides[key] = to_str(value)

    setBoolean = setInt = setLong = set

    def unset(self, key: str) -> None:
        if self._overrides is None:
            self._session.conf.unset(PREFIX + key)
        else:
            self._overrides[key] = None

    def getBoolean(self, key: str, default: bool) -> bool:
        return {"true": True, "false": False}.get(self.get(key, "").strip().lower(), default)

    def getInt(self, key: str, default: int) -> int:
        return int(self.get(key, str(default)))

    getLong = getInt

    def _shared(self, key: str) -> Any:
        return self._session.conf.get(key, self._session.conf.get(PREFIX + key, None))

    def _check_shared(self) -> None:
        """Stores are opened with the session's keys and endpoints."""
        for key, value in (self._overrides or {}).items():
            if key.startswith("fs.") and key not in DEFAULT_FS and value != self._shared(key):
                message = f"{key} cannot be set for one FileSystem; set {PREFIX}{key} in the session's builder"
                raise java_error("java.lang.UnsupportedOperationException", message)


def _split(address: str) -> tuple[str, str, str]:
    """The scheme, the authority and the path."""
    found = ADDRESS.fullmatch(address)
    assert found, "every part of the pattern is optional"
    return found[1] or "", found[2] or "", found[3]


def _root(scheme: str, authority: str) -> str:
    return (f"{scheme}:" if scheme else "") + (f"//{authority}" if authority else "")


class Uri(JavaObject):
    _java_class = "java.net.URI"

    def __init__(self, text: str) -> None:
        self._text = text
        self._scheme, self._authority, self._path = _split(text)

    @classmethod
    def create(cls, text: str) -> Uri:
        return cls(text)

    def getScheme(self) -> str | None:
        return self._scheme or None

    def getAuthority(self) -> str | None:
        return self._authority or None

    def getHost(self) -> str | None:
        return self._authority.rpartition("@")[2].partition(":")[0] or None

    def getPath(self) -> str:
        return unquote(self._path)

    def getRawPath(self) -> str:
        return self._path

    def toString(self) -> str:
        return self._text


class Path(JavaObject):
    _java_class = f"{PACKAGE}.Path"
    SEPARATOR = "/"

    def __init__(self, parent: Path | Uri | str, child: Path | str | None = None) -> None:
        if not isinstance(parent, (Path, Uri, str)) or "" in (parent, child):
            raise java_error(ILLEGAL_ARGUMENT, "a Path needs a string that is not empty")

        scheme, authority, path = _split(unquote(str(parent)) if isinstance(parent, Uri) else str(parent))
        if child is not None:
            child_scheme, child_authority, child_path = _split(str(child))
            if child_scheme:
                scheme, authority = child_scheme, child_authority
            path = posixpath.join(path or "/", child_path)

        self._root = _root(scheme, authority)
        self._path = posixpath.normpath(re.sub("/+", "/", path)) if path else "/"
        self._written_path = self._path if path else ""

    def toString(self) -> str:
        return self._root + self._written_path

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Path) and str(self) == str(other)

    def __hash__(self) -> int:
        return hash(str(self))

    def toUri(self) -> Uri:
        return Uri(self._root + re.sub(r"[ %?#\[\]{}]", lambda found: quote(found[0]), self._written_path))

    def getName(self) -> str:
        return posixpath.basename(self._path)

    def getParent(self) -> Path | None:
        return None if self._path == "/" else Path(self._root + (posixpath.dirname(self._path) or "."))

    def suffix(self, end: str) -> Path:
        return Path(f"{self}{end}")

    def isAbsolute(self) -> bool:
        return self._written_path.startswith("/")

    def getFileSystem(self, conf: Configuration) -> FileSystem:
        return FileSystem.get(self.toUri(), conf)


class FileStatus(JavaObject):
    """Two are equal if their paths are."""

    _java_class = f"{PACKAGE}.FileStatus"

    def __init__(self, path: Path, entry: Entry) -> None:
        self._path = path
        self._entry = entry

    def getPath(self) -> Path:
        return self._path

    def getLen(self) -> int:
        return self._entry.size

    def getModificationTime(self) -> int:
        return self._entry.modified_ms

    def isDirectory(self) -> bool:
        return self._entry.is_directory

    isDir = isDirectory

    def isFile(self) -> bool:
        return not self._entry.is_directory

    def toString(self) -> str:
        return f"FileStatus{{path={self._path}; length={self._entry.size}}}"

    def __eq__(self, other: object) -> bool:
        return isinstance(other, FileStatus) and self._path == other._path

    def __hash__(self) -> int:
        return hash(self._path)


@contextlib.contextmanager
def _java_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise java_error("java.io.IOException", str(error)) from error


FILE_SYSTEMS = {
    "file": f"{PACKAGE}.LocalFileSystem",
    "hdfs": "org.apache.hadoop.hdfs.DistributedFileSystem",
    "viewfs": f"{PACKAGE}.viewfs.ViewFileSystem",
    "s3a": f"{PACKAGE}.s3a.S3AFileSystem",
}


class FileSystem(JavaObject):
    _java_class = f"{PACKAGE}.FileSystem"

    def __init__(self, conf: Configuration, root: str) -> None:
        self._conf = conf
        self._root = root
        self._is_local = root == "file:"
        self._store = local_disk(conf._session) if self._is_local else ObjectStore(conf._session, root)
        if not self._is_local:
            conf._check_shared()

    @classmethod
    def get(cls, uri_or_conf: Any, conf: Configuration | None = None) -> FileSystem:
        root = _root(uri_or_conf._scheme, uri_or_conf._authority) if conf else ""
        settings = conf or uri_or_conf
        default = Path(settings.get("fs.defaultFS"))._root
        return cls(settings, default if not root or default.startswith(f"{root}//") else root)

    newInstance = get

    @classmethod
    def getLocal(cls, conf: Configuration) -> FileSystem:
        return cls(conf, "file:")

    def _java_classes(self) -> set[str]:
        return {*super()._java_classes(), FILE_SYSTEMS.get(self.getScheme() or "", "")}

    def getConf(self) -> Configuration:
        return self._conf

    def getUri(self) -> Uri:
        return Uri("file:///" if self._is_local else self._root)

    def getScheme(self) -> str | None:
        return self.getUri().getScheme()

    def close(self) -> None:
        """It holds no connection."""

    def _absolute(self, path: Path) -> str:
        if path._root not in ("", self._root, f"{self.getScheme()}:"):
            message = f"Wrong FS: {path}, expected: {self.getUri()}; path.getFileSystem(conf) gives the right one"
            raise java_error(ILLEGAL_ARGUMENT, message)
        if path.isAbsolute():
            return path._path
        if self.getScheme() in ("hdfs", "viewfs"):
            return f"/user/{self._conf.get('user.name')}/{path._path}"
        if not self._is_local:
            raise java_error(ILLEGAL_ARGUMENT, f"{path} is relative, and {self._root} has no working directory")
        return paths.absolute(self._conf._session.sparkContext, f"file:{path._path}")

    def makeQualified(self, path: Path) -> Path:
        return Path(self._root + self._absolute(path))

    def getWorkingDirectory(self) -> Path:
        return self.makeQualified(Path("."))

    @_java_errors()
    def _find(self, path: Path) -> Entry | None:
        return self._store.status(self._absolute(path))

    def _require(self, path: Path) -> Entry:
        if entry := self._find(path):
            return entry
        raise java_error("java.io.FileNotFoundException", f"File {path} does not exist")

    @_java_errors()
    def _children(self, entry: Entry) -> list[Entry]:
        return self._store.children(entry.path) if entry.is_directory else []

    def _walk(self, entry: Entry) -> Iterator[Entry]:
        yield entry
        for child in self._children(entry):
            yield from self._walk(child)

    def _status(self, entry: Entry) -> FileStatus:
        return FileStatus(Path(self._root + entry.path), entry)

    def exists(self, path: Path) -> bool:
        return self._find(path) is not None

    def isDirectory(self, path: Path) -> bool:
        entry = self._find(path)
        return entry is not None and entry.is_directory

    def isFile(self, path: Path) -> bool:
        entry = self._find(path)
        return entry is not None and not entry.is_directory

    def getFileStatus(self, path: Path) -> FileStatus:
        return self._status(self._require(path))

    def listStatus(self, path: Path) -> JavaList:
        entry = self._require(path)
        return JavaList(map(self._status, self._children(entry) if entry.is_directory else [entry]))

    def listStatusIterator(self, path: Path) -> JavaIterator:
        return self.listStatus(path).iterator()

    listLocatedStatus = listStatusIterator

    def listFiles(self, path: Path, recursive: bool) -> JavaIterator:
        found = map(self._status, self._walk(self._require(path))) if recursive else self.listStatus(path)
        return JavaIterator(status for status in found if status.isFile())

    def globStatus(self, pattern: Path) -> JavaList | None:
        """`None` if a path without wildcards does not exist."""
        text = self._absolute(pattern)
        found = sorted({entry for plain in paths.without_braces(text) for entry in self._glob(plain)})
        return JavaList(map(self._status, found)) if found or re.search(r"[*?\[{]", text) else None

    def _glob(self, pattern: str) -> list[Entry]:
        if not re.search(r"[*?\[\\]", pattern):
            return list(filter(None, [self._store.status(pattern)]))

        directory, name = posixpath.split(pattern)
        name = re.sub(r"\\(.)", r"[\1]", name.replace("[^", "[!"))
        children = (child for parent in self._glob(directory) for child in self._children(parent))
        return [child for child in children if fnmatch.fnmatchcase(posixpath.basename(child.path), name)]

    def getContentSummary(self, path: Path) -> Members:
        entries = list(self._walk(self._require(path)))
        sizes = [entry.size for entry in entries if not entry.is_directory]
        return getters(
            f"{PACKAGE}.ContentSummary",
            getLength=sum(sizes),
            getSpaceConsumed=sum(sizes),
            getFileCount=len(sizes),
            getDirectoryCount=len(entries) - len(sizes),
        )

    @_java_errors()
    def mkdirs(self, path: Path) -> bool:
        self._store.make_directory(self._absolute(path))
        return True

    @_java_errors()
    def delete(self, path: Path, recursive: bool = True) -> bool:
        entry = self._find(path)
        if entry is None or entry.path == "/":
            return False
        if not recursive and self._children(entry):
            raise OSError(f"Directory {entry.path} is not empty")

        self._store.delete(entry)
        return True

    @_java_errors()
    def rename(self, source: Path, target: Path) -> bool:
        """A file as the target stays. A directory takes the place of an empty one; all else moves into a directory."""
        if self.getScheme() in ("hdfs", "viewfs"):
            return self._rename_on_hdfs(source, target)

        entry = self._require(source)
        old = self._find(target)
        if f"{self._absolute(target)}/".startswith(f"{entry.path.rstrip('/')}/"):
            return entry == old and entry.is_directory

        if old and old.is_directory:
            if entry.is_directory and not self._children(old):
                self._store.delete(old)
            elif entry.is_directory and not self._is_local:
                return False
            else:
                inside = Path(target, posixpath.basename(entry.path))
                if self._is_local and self._find(inside) not in (None, entry):
                    # Hadoop falls back to a copy, which replaces files.
                    return _copy(self, source, self, target, deletes_source=True)
                target = inside
        if self.exists(target):
            return self._absolute(target) == entry.path

        self._store.rename(entry, self._absolute(target))
        return True

    def _rename_on_hdfs(self, source: Path, target: Path) -> bool:
        """All moves into a directory that exists, and no directory is made."""
        entry = self._find(source)
        if entry is None:
            return False

        new = self._absolute(target)
        if self.isDirectory(target):
            new = posixpath.join(new, posixpath.basename(entry.path))
        is_free = not self.exists(Path(new)) and self.isDirectory(Path(posixpath.dirname(new)))
        if not is_free or new.startswith(f"{entry.path}/"):
            return new == entry.path

        self._store.rename(entry, new)
        return True

    @_java_errors()
    def open(self, path: Path, buffer_size: int = 0) -> InputStream:
        entry = self._require(path)
        if entry.is_directory:
            raise java_error("java.io.FileNotFoundException", f"{path} is a directory")
        return InputStream(self._store.reader(entry), entry.size)

    @_java_errors()
    def create(self, path: Path, overwrite: bool = True, buffer_size: int = 0) -> OutputStream:
        old = self._find(path)
        if old and (old.is_directory or not overwrite):
            raise java_error(f"{PACKAGE}.FileAlreadyExistsException", f"File already exists: {path}")
        return OutputStream(self._store.writer(self._absolute(path)))

    def createNewFile(self, path: Path) -> bool:
        if self.exists(path):
            return False
        self.create(path).close()
        return True

    def copyFromLocalFile(self, *arguments: Any) -> None:
        """`([deleteSource, [overwrite,]] source, target)`"""
        *flags, source, target = arguments
        _copy(self.getLocal(self._conf), source, self, target, *flags)

    def copyToLocalFile(self, *arguments: Any) -> None:
        """`([deleteSource,] source, target [, useRawLocalFileSystem])`"""
        deletes_source, source, target = (False, *arguments) if len(arguments) == 2 else arguments[:3]
        _copy(self, source, self.getLocal(self._conf), target, deletes_source)

    moveFromLocalFile = functools.partialmethod(copyFromLocalFile, True)


@_java_errors()
def _copy(
    origin: FileSystem,
    source: Path | list[Path],
    destination: FileSystem,
    target: Path,
    deletes_source: bool = False,
    overwrite: bool = True,
) -> bool:
    if isinstance(source, list):
        if len(source) != 1 and not destination.isDirectory(target):
            raise OSError(f"several files need a directory as their target, and {target} is none")
        return all(_copy(origin, one, destination, target, deletes_source, overwrite) for one in source)

    top = origin._require(source)
    if destination.isDirectory(target):
        target = Path(target, posixpath.basename(top.path))
    target = destination.makeQualified(target)
    if f"{target}/".startswith(f"{origin.makeQualified(source)}/"):
        raise OSError(f"Cannot copy {source} to itself, or into itself")

    for entry in list(origin._walk(top)):
        path = target.suffix(entry.path.removeprefix(top.path))
        if entry.is_directory:
            destination.mkdirs(path)
            continue
        with origin._store.reader(entry) as content:
            output = destination.create(path, overwrite)
            shutil.copyfileobj(content, output._file)
            output.close()
    return origin.delete(source) if deletes_source else True


def classes(session: Any) -> dict[str, Any]:
    def configuration(other: Any = None) -> Configuration:
        return Configuration(session, dict(getattr(other, "_overrides", None) or {}))

    vars(configuration)["_java_class"] = Configuration._java_class
    file_util = Members(
        f"{PACKAGE}.FileUtil",
        # The last argument is a configuration.
        copy=lambda *arguments: _copy(*arguments[:-1]),
        stat2Paths=lambda statuses: JavaList(status.getPath() for status in statuses),
    )
    found: list[Any] = [Uri, Path, FileSystem, file_util]
    return {Configuration._java_class: configuration, **{one._java_class: one for one in found}}
