"""The streams and readers of `java.io`, as far as scripts use them with Hadoop's `FileSystem`."""

from __future__ import annotations

import io
import shutil
from typing import IO, Any

from firesteel.jvm.objects import JavaObject, Members


class Closeable(JavaObject):
    def __init__(self, file: IO[Any]) -> None:
        self._file = file

    def flush(self) -> None:
        self._file.flush()

    def close(self) -> None:
        self._file.close()


class InputStream(Closeable):
    _java_class = "org.apache.hadoop.fs.FSDataInputStream"

    def __init__(self, file: IO[bytes], size: int) -> None:
        super().__init__(file)
        self._size = size

    def read(self) -> int:
        byte = self._file.read(1)
        return int(byte[0]) if byte else -1

    def readNBytes(self, count: int = -1) -> bytes:
        return bytes(self._file.read(count))

    readAllBytes = readNBytes

    def readLine(self) -> str | None:
        line = self._file.readline()
        return str(line.rstrip(b"\r\n").decode("latin-1")) if line else None

    def available(self) -> int:
        return self._size - self._file.tell()


class OutputStream(Closeable):
    _java_class = "org.apache.hadoop.fs.FSDataOutputStream"
    hflush = hsync = Closeable.flush

    def write(self, data: bytes | int, start: int = 0, length: int | None = None) -> None:
        self._file.write(bytes([data & 0xFF]) if isinstance(data, int) else data[start:][:length])

    def writeBytes(self, text: str) -> None:
        """Java keeps the low byte of each character."""
        self._file.write(text.encode("utf-16-le")[::2])


class _Text(io.TextIOWrapper):
    def __del__(self) -> None:
        """A reader or writer that is dropped leaves its stream open."""


class Reader(Closeable):
    _java_class = "java.io.BufferedReader"

    def __init__(self, stream: InputStream, charset: str = "UTF-8") -> None:
        super().__init__(_Text(stream._file, charset, errors="replace"))

    def readLine(self) -> str | None:
        line = self._file.readline()
        return str(line.removesuffix("\n")) if line else None


class Writer(Closeable):
    _java_class = "java.io.BufferedWriter"

    def __init__(self, stream: OutputStream, charset: str = "UTF-8") -> None:
        if charset.upper() == "UTF-16":
            # Java writes it big-endian, and Python in the machine's order.
            stream._file.write(b"\xfe\xff")
            charset = "UTF-16BE"
        super().__init__(_Text(stream._file, charset, errors="replace"))

    def write(self, text: str) -> None:
        self._file.write(text)

    def newLine(self) -> None:
        self._file.write("\n")


def _copy_bytes(source: InputStream, target: OutputStream, size_or_conf: Any, closes: bool | None = None) -> None:
    """Without the flag, Hadoop closes both streams if it is given a configuration."""
    shutil.copyfileobj(source._file, target._file)
    if closes or (closes is None and not isinstance(size_or_conf, int)):
        target.close()
        source.close()


BUFFERED = ("BufferedInputStream", "BufferedOutputStream", "BufferedReader", "BufferedWriter")
STATIC = [
    Members("java.nio.charset.StandardCharsets", UTF_8="UTF-8", ISO_8859_1="ISO-8859-1", US_ASCII="US-ASCII"),
    Members("org.apache.hadoop.io.IOUtils", copyBytes=_copy_bytes, closeStream=Closeable.close),
    Members(
        "org.apache.commons.io.IOUtils",
        toByteArray=InputStream.readAllBytes,
        toString=lambda stream, charset="UTF-8": stream.readAllBytes().decode(charset, errors="replace"),
    ),
]
CLASSES: dict[str, Any] = {
    "java.io.InputStreamReader": Reader,
    "java.io.OutputStreamWriter": Writer,
    **{f"java.io.{name}": lambda stream, size=0: stream for name in BUFFERED},
    **{members._java_class: members for members in STATIC},
}
