"""What Hadoop's `FileSystem` needs of the local disk or of an object store. Paths are absolute, without a scheme."""

from __future__ import annotations

import base64
import errno
import io
import os
import posixpath
import shutil
import stat
from typing import IO, Any, NamedTuple

from firesteel import protocol
from firesteel.rdd.paths import guarded_directory

READ_BYTES = 8 << 20
# An object is sent to the driver in one message.
WRITE_BYTES_MAX = 64 << 20


class Entry(NamedTuple):
    path: str
    is_directory: bool
    size: int
    modified_ms: int


class LocalStore:
    def status(self, path: str) -> Entry | None:
        try:
            found = os.stat(path)
        except (FileNotFoundError, NotADirectoryError):
            return None
        return Entry(path, stat.S_ISDIR(found.st_mode), found.st_size, found.st_mtime_ns // 1_000_000)

    def children(self, path: str) -> list[Entry]:
        # Hadoop hides its checksums.
        names = (name for name in sorted(os.listdir(path)) if not (name.startswith(".") and name.endswith(".crc")))
        return list(filter(None, (self.status(posixpath.join(path, name)) for name in names)))

    def make_directory(self, path: str) -> None:
        os.makedirs(path, exist_ok=True)

    def delete(self, entry: Entry) -> None:
        if entry.is_directory and not os.path.islink(entry.path):
            shutil.rmtree(entry.path)
        else:
            os.unlink(entry.path)
            _drop_checksum(entry.path)

    def rename(self, entry: Entry, target: str) -> None:
        self.make_directory(posixpath.dirname(target))
        shutil.move(entry.path, target)
        _drop_checksum(entry.path)

    def reader(self, entry: Entry) -> IO[bytes]:
        return open(entry.path, "rb")

    def writer(self, path: str) -> IO[bytes]:
        self.make_directory(posixpath.dirname(path))
        _drop_checksum(path)
        return open(path, "wb")


def _drop_checksum(path: str) -> None:
    """Spark would hold one that it has left against the next file of this name."""
    directory, name = posixpath.split(path)
    if os.path.isfile(checksum := f"{directory}/.{name}.crc"):
        os.unlink(checksum)


class ObjectStore:
    """The driver does the work, because it has the keys (`engine/spark/session/src/object_commands.rs`)."""

    def __init__(self, session: Any, root: str) -> None:
        self._client = session.client
        self._root = root
        # A store has no empty directories, so only this session sees those that it has made.
        self._made: set[str] = vars(session).setdefault("_made_directories", {}).setdefault(root, set())

    def send(self, command: str, path: str, **options: str) -> Any:
        return protocol.execute_external(self._client, "objects", command, {"path": self._root + path, **options})

    def _made_below(self, path: str) -> set[str]:
        return {made for made in self._made if f"{made}/".startswith(f"{path}/")}

    def status(self, path: str) -> Entry | None:
        if found := self.send("status", path):
            return Entry(**found)
        return Entry(path, True, 0, 0) if path == "/" or self._made_below(path) else None

    def children(self, path: str) -> list[Entry]:
        return sorted(Entry(**found) for found in self.send("list", path))

    def make_directory(self, path: str) -> None:
        if self._root.startswith(("hdfs:", "viewfs:")):
            # A file makes its directories, and they stay.
            self.send("write", f"{path}/.firesteel-mkdirs", content="")
            self.send("delete", f"{path}/.firesteel-mkdirs")
        else:
            self._made.add(path)

    def delete(self, entry: Entry) -> None:
        self.send("delete", entry.path)
        self._made -= self._made_below(entry.path)

    def rename(self, entry: Entry, target: str) -> None:
        self.send("rename", entry.path, target=self._root + target)
        moved = self._made_below(entry.path)
        self._made -= moved
        self._made |= {target + path.removeprefix(entry.path) for path in moved}

    def reader(self, entry: Entry) -> IO[bytes]:
        return io.BufferedReader(_Download(self, entry), READ_BYTES)

    def writer(self, path: str) -> IO[bytes]:
        return _Upload(self, path)


class GuardedDisk:
    """The local disk with a warehouse in `directory`, which only the driver may open."""

    def __init__(self, session: Any, directory: str) -> None:
        self._directory = directory
        self._outside, self._inside = LocalStore(), ObjectStore(session, "file://")

    def _of(self, path: str) -> LocalStore | ObjectStore:
        return self._inside if f"{path}/".startswith(self._directory) else self._outside

    def status(self, path: str) -> Entry | None:
        return self._of(path).status(path)

    def children(self, path: str) -> list[Entry]:
        return self._of(path).children(path)

    def make_directory(self, path: str) -> None:
        self._of(path).make_directory(path)

    def delete(self, entry: Entry) -> None:
        self._of(entry.path).delete(entry)

    def rename(self, entry: Entry, target: str) -> None:
        self._of(entry.path).rename(entry, target)

    def reader(self, entry: Entry) -> IO[bytes]:
        return self._of(entry.path).reader(entry)

    def writer(self, path: str) -> IO[bytes]:
        return self._of(path).writer(path)


def local_disk(session: Any) -> LocalStore | GuardedDisk:
    directory = guarded_directory(session)
    return GuardedDisk(session, directory) if directory else LocalStore()


class _Download(io.RawIOBase):
    def __init__(self, store: ObjectStore, entry: Entry) -> None:
        self._store = store
        self._entry = entry
        self._position = 0

    def readable(self) -> bool:
        return True

    def tell(self) -> int:
        return self._position

    def readall(self) -> bytes:
        return b"".join(iter(lambda: self.read(READ_BYTES) or b"", b""))

    def readinto(self, buffer: Any) -> int:
        end = min(self._position + min(len(buffer), READ_BYTES), self._entry.size)
        if end == self._position:
            return 0

        content = base64.b64decode(self._store.send("read", self._entry.path, start=str(self._position), end=str(end)))
        buffer[: len(content)] = content
        self._position += len(content)
        return len(content)


class _Upload(io.BytesIO):
    """The object appears when the stream is closed, and only if all writes have succeeded."""

    def __init__(self, store: ObjectStore, path: str) -> None:
        super().__init__()
        self._store = store
        self._path = path

    def write(self, data: Any) -> int:
        if self.tell() + len(data) > WRITE_BYTES_MAX:
            super().close()
            message = f"FileSystem writes objects of up to {WRITE_BYTES_MAX >> 20} MiB; df.write has no limit"
            raise OSError(errno.EFBIG, message, self._path)
        return super().write(data)

    def close(self) -> None:
        if not self.closed:
            self._store.send("write", self._path, content=base64.b64encode(self.getvalue()).decode())
            super().close()

    def __del__(self) -> None:
        """A stream that was dropped is not complete."""
