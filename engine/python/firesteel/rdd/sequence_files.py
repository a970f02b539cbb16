"""Hadoop's SequenceFile, version 6, and the Writables that hold one plain value."""

from __future__ import annotations

import bz2
import gzip
import io
import os
import struct
import zlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any, BinaryIO

import pyarrow as pa

MAGIC = b"SEQ\x06"
PACKAGE = "org.apache.hadoop.io."
INT = struct.Struct(">i")
# Readers of a part of the file look for a sync marker, which stands in place of a record.
SYNC_ESCAPE = INT.pack(-1)
SYNC_BYTES = 16
SYNC_INTERVAL_BYTES = 100 << 10
NUMBERS = {
    "BooleanWritable": struct.Struct(">?"),
    "ByteWritable": struct.Struct(">b"),
    "ShortWritable": struct.Struct(">h"),
    "IntWritable": INT,
    "LongWritable": struct.Struct(">q"),
    "FloatWritable": struct.Struct(">f"),
    "DoubleWritable": struct.Struct(">d"),
}
WRITABLE_OF_TYPE = {
    type(None): "NullWritable",
    bool: "BooleanWritable",
    int: "IntWritable",
    float: "DoubleWritable",
    str: "Text",
    bytes: "BytesWritable",
    bytearray: "BytesWritable",
}

Codec = Callable[[bytes], bytes]


class Input:
    """Java's `DataInput`, and Hadoop's numbers of variable length."""

    def __init__(self, source: BinaryIO | bytes) -> None:
        self.read = (io.BytesIO(source) if isinstance(source, bytes) else source).read

    def exactly(self, size: int) -> bytes:
        if size < 0 or len(data := self.read(size)) < size:
            raise EOFError
        return data

    def int32(self) -> int:
        return int.from_bytes(self.exactly(INT.size), "big", signed=True)

    def vint(self) -> int:
        first = int.from_bytes(self.exactly(1), "big", signed=True)
        if first >= -112:
            return first
        if first >= -120:
            return int.from_bytes(self.exactly(-112 - first), "big")
        return ~int.from_bytes(self.exactly(-120 - first), "big")

    def text(self) -> str:
        return self.exactly(self.vint()).decode(errors="replace")


def _unsnappy(data: bytes) -> bytes:
    source = Input(data)
    plain = bytearray()
    while length := source.read(INT.size):
        end = len(plain) + int.from_bytes(length, "big")
        while len(plain) < end:
            chunk = source.exactly(source.int32())
            # A chunk begins with its plain size, seven bits a byte.
            last = next(at for at, byte in enumerate(chunk) if byte < 0x80)
            size = sum((byte & 0x7F) << 7 * at for at, byte in enumerate(chunk[: last + 1]))
            plain += pa.decompress(chunk, size, "snappy", asbytes=True)
    return bytes(plain)


COMPRESSORS: dict[str, Codec] = {"DefaultCodec": zlib.compress, "GzipCodec": gzip.compress, "BZip2Codec": bz2.compress}
DECOMPRESSORS: dict[str, Codec] = {
    "DefaultCodec": zlib.decompress,
    "DeflateCodec": zlib.decompress,
    "GzipCodec": gzip.decompress,
    "BZip2Codec": bz2.decompress,
    "SnappyCodec": _unsnappy,
    "ZStandardCodec": lambda data: pa.input_stream(pa.py_buffer(data), "zstd").read(),
}
DECODERS: dict[str, Callable[[bytes], Any]] = {
    "NullWritable": lambda _: None,
    "Text": lambda data: Input(data).text(),
    "BytesWritable": lambda data: bytearray(data[INT.size :]),
    "VIntWritable": lambda data: Input(data).vint(),
    "VLongWritable": lambda data: Input(data).vint(),
}


def codec(java_class: str, known: dict[str, Codec]) -> Codec:
    if found := known.get(java_class.rpartition(".")[2]):
        return found
    raise ValueError(f"{java_class} is not offered here; {', '.join(known)} are")


def _decoder(java_class: str) -> Callable[[bytes], Any]:
    name = java_class.removeprefix(PACKAGE)
    if name in NUMBERS:
        return lambda data: NUMBERS[name].unpack(data)[0]
    if name not in DECODERS:
        raise ValueError(f"{java_class} is not offered here; Text, BytesWritable and numbers are")
    return DECODERS[name]


def read(file: BinaryIO, path: str) -> Iterator[tuple[Any, Any]]:
    if file.read(len(MAGIC)) != MAGIC:
        raise ValueError(f"{path} is not a SequenceFile")

    source = Input(file)
    try:
        decode_key = _decoder(source.text())
        decode_value = _decoder(source.text())
        is_compressed, has_blocks = source.exactly(2)
        decompress = codec(source.text(), DECOMPRESSORS) if is_compressed else bytes
        for _metadata in range(2 * source.int32()):
            source.text()
        source.exactly(SYNC_BYTES)

        for key, value in (_blocks if has_blocks else _records)(source, decompress):
            yield decode_key(key), decode_value(value)
    except EOFError:
        raise EOFError(f"{path} ends within a record") from None


def _records(source: Input, decompress: Codec) -> Iterator[tuple[bytes, bytes]]:
    while length := source.read(INT.size):
        if length == SYNC_ESCAPE:
            source.exactly(SYNC_BYTES)
        else:
            key = source.exactly(source.int32())
            yield key, decompress(source.exactly(int.from_bytes(length, "big") - len(key)))


def _blocks(source: Input, decompress: Codec) -> Iterator[tuple[bytes, bytes]]:
    while source.read(INT.size + SYNC_BYTES):
        count = source.vint()
        key_sizes, keys, value_sizes, values = (Input(decompress(source.exactly(source.vint()))) for _ in range(4))
        for _ in range(count):
            yield keys.exactly(key_sizes.vint()), values.exactly(value_sizes.vint())


def writable_of(value: Any) -> str:
    if type(value) not in WRITABLE_OF_TYPE:
        raise TypeError(f"a SequenceFile holds strings, bytes and numbers here, and no {type(value).__name__}")
    is_long = type(value) is int and not -(1 << 31) <= value < 1 << 31
    return "LongWritable" if is_long else WRITABLE_OF_TYPE[type(value)]


def _text(text: str) -> bytes:
    data = text.encode()
    width = (len(data).bit_length() + 7) // 8
    return (bytes([len(data)]) if len(data) < 128 else bytes([144 - width]) + len(data).to_bytes(width, "big")) + data


def _encode(writable: str, value: Any) -> bytes:
    own = writable_of(value)
    if own != writable and (own, writable) != ("IntWritable", "LongWritable"):
        raise TypeError(f"the first pair has a {writable}, and another a {own}; convert them to one type")
    if value is None:
        return b""
    if writable in NUMBERS:
        return NUMBERS[writable].pack(value)
    return _text(value) if isinstance(value, str) else INT.pack(len(value)) + bytes(value)


def written(key_class: str, value_class: str, codec_class: str | None, pairs: Iterable[Any]) -> Iterator[bytes]:
    sync = os.urandom(SYNC_BYTES)
    compress = codec(codec_class, COMPRESSORS) if codec_class else bytes
    compression = b"\1\0" + _text(codec_class) if codec_class else b"\0\0"
    yield MAGIC + _text(PACKAGE + key_class) + _text(PACKAGE + value_class) + compression + INT.pack(0) + sync

    since_sync = 0
    for key, value in pairs:
        key_bytes = _encode(key_class, key)
        record = key_bytes + compress(_encode(value_class, value))
        yield INT.pack(len(record)) + INT.pack(len(key_bytes)) + record

        since_sync += len(record)
        if since_sync >= SYNC_INTERVAL_BYTES:
            since_sync = 0
            yield SYNC_ESCAPE + sync
