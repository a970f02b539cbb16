"""Frames between a worker and its executor: a letter, eight bytes of length, the content. `channel.rs` names them."""

from __future__ import annotations

import mmap
import os
import socket
import struct
import time
from collections.abc import Iterator
from typing import Any

import pyarrow as pa

HELLO, DEFINE, COMMAND, RUN, GROUP, FIRST_BATCH, BATCH = (c.encode() for c in "HDCRGFB")
UPDATES, END, RAISED, SHARED = (c.encode() for c in "UEXS")
# Head and content are each filled up to whole cache lines.
HEAD, LINE_BYTES = struct.Struct("<cQ55x"), 64
# Arrow's reader in Rust sees the end of a batch without buffers only when something follows it.
END_OF_STREAM = b"\xff\xff\xff\xff\0\0\0\0"
# The answers of a round wait for its end, so no batch is begun after so long, or with so much waiting (`rounds.rs`).
ROUND_SECONDS, ROUND_BYTES = 0.05, 2 << 20
# `sendmsg` takes 1,024 at most.
PARTS_MAX = 500


class Channel:
    def __init__(self, connection: socket.socket) -> None:
        self._connection: socket.socket | None = connection
        self._file = open(connection.fileno(), "rb", closefd=False)  # noqa: SIM115
        self._area: Any = b""
        # The run's frames, if they are in the area.
        self._shared: pa.BufferReader | None = None
        # The frame that has ended a group's batches.
        self._ahead: tuple[bytes, Any] | None = None
        self._out: list[Any] = []
        self._out_bytes, self._is_round = 0, False
        # The schemas of the Arrow streams that come and go.
        self._coming = self._going = None
        os.register_at_fork(after_in_child=self._leave)

    def _leave(self) -> None:
        """A child of a function must neither keep the connection open nor answer on it."""
        if self._connection is not None:
            with open(os.devnull, "rb") as nothing:
                os.dup2(nothing.fileno(), self._connection.detach())
            self._connection = self._shared = None

    def _socket(self) -> socket.socket:
        if self._connection is None:
            os._exit(0)
        return self._connection

    def receive_area(self) -> None:
        for file in socket.recv_fds(self._socket(), 1, 1)[1]:
            self._area = mmap.mmap(file, 0)
            os.close(file)

    def _put(self, kind: bytes, *contents: Any) -> None:
        self._socket()
        length = sum(map(len, contents))
        filling = -length % LINE_BYTES
        self._out += [HEAD.pack(kind, length), *contents, bytes(filling)]
        self._out_bytes += HEAD.size + length + filling
        if len(self._out) > PARTS_MAX:
            self._flush()

    def _flush(self) -> None:
        parts, self._out, self._out_bytes = self._out, [], 0
        sent = self._socket().sendmsg(parts) if parts else 0
        for part in parts:
            if sent < len(part):
                self._socket().sendall(memoryview(part)[max(sent, 0) :])
            sent -= len(part)

    def send(self, kind: bytes, content: bytes) -> None:
        self._put(kind, content)
        self._flush()

    def send_batch(self, batch: pa.RecordBatch) -> None:
        if batch.num_rows == 0:
            return
        if self._going is not None and batch.schema.equals(self._going):
            self._put(BATCH, batch.serialize(), END_OF_STREAM)
        else:
            sink = pa.BufferOutputStream()
            with pa.ipc.new_stream(sink, batch.schema) as writer:
                writer.write_batch(batch)
                # `serialize` leaves dictionaries out.
                self._going = None if writer.stats.num_dictionary_batches else batch.schema
            self._put(FIRST_BATCH, sink.getvalue())
        if not self._is_round:
            self._flush()

    def end_run(self, updates: bytes) -> None:
        """After a round the executor sends nothing before it has read the answers, so the area is free for them."""
        if updates:
            self._put(UPDATES, updates)
        self._put(END)
        if self._is_round and 0 < self._out_bytes <= len(self._area):
            self._area.seek(0)
            for part in self._out:
                self._area.write(part)
            self._out = [HEAD.pack(SHARED, self._out_bytes)]
        self._shared = None
        self._flush()

    def receive(self) -> tuple[bytes, Any]:
        if self._ahead is not None:
            frame, self._ahead = self._ahead, None
            return frame
        source = self._file if self._shared is None else self._shared
        head = source.read(HEAD.size)
        if len(head) == HEAD.size:
            kind, length = HEAD.unpack(head)
            if kind == SHARED:
                self._shared = pa.BufferReader(pa.py_buffer(self._area).slice(0, length))
                return self.receive()
            # A copy, since a function may keep its arguments. Arrow wants its buffers aligned, and reads no filling.
            filled, is_batch = length + -length % LINE_BYTES, kind in (FIRST_BATCH, BATCH)
            content = pa.allocate_buffer(filled) if is_batch else bytearray(filled)
            if length == 0 or source.readinto(content) == filled:
                if not is_batch:
                    del content[length:]
                return kind, content
        # The executor has no use for this process any more.
        os._exit(0)

    def groups(self, is_round: bool) -> Iterator[tuple[int | None, Iterator[pa.RecordBatch]]]:
        """Those of one run, each with the number of its partition if it is one. A round's last ones may be left out."""
        self._is_round, deadline = is_round, time.monotonic() + ROUND_SECONDS
        while (frame := self.receive())[0] == GROUP:
            self._put(GROUP)
            yield (int(frame[1]) if frame[1] else None), self._batches()
            # A function need not read to the end.
            for _ in self._batches():
                pass
            if is_round and (self._out_bytes > ROUND_BYTES or time.monotonic() > deadline):
                while self.receive()[0] != END:
                    pass
                return

    def _batches(self) -> Iterator[pa.RecordBatch]:
        while (frame := self.receive())[0] in (FIRST_BATCH, BATCH):
            if frame[0] == BATCH:
                yield pa.ipc.read_record_batch(frame[1], self._coming)
            else:
                stream = pa.ipc.open_stream(frame[1])
                self._coming = stream.schema
                yield stream.read_next_batch()
        self._ahead = frame
