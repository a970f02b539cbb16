"""Frames between a worker and its executor: a letter, eight bytes of length, the content. `channel.rs` names them."""

from __future__ import annotations

import os
import socket
import struct
from collections.abc import Iterator
from typing import Any

import pyarrow as pa

HELLO, DEFINE, COMMAND, RUN, GROUP, BATCH, END, RAISED = (letter.encode() for letter in "HDCRGBEX")
HEAD = struct.Struct("<cQ")


class Channel:
    def __init__(self, connection: socket.socket) -> None:
        self._connection: socket.socket | None = connection
        self._out: list[Any] = []
        self._file = open(connection.fileno(), "rb", closefd=False)  # noqa: SIM115
        # The frame that has ended a group's batches.
        self._ahead: tuple[bytes, Any] | None = None
        os.register_at_fork(after_in_child=self._leave)

    def _leave(self) -> None:
        """A child of a function must neither keep the connection open nor answer on it."""
        if self._connection is not None:
            with open(os.devnull, "rb") as nothing:
                os.dup2(nothing.fileno(), self._connection.detach())
            self._connection = None

    def send(self, kind: bytes, content: Any = b"", *, at_once: bool = True) -> None:
        if self._connection is None:
            os._exit(0)
        self._out += [HEAD.pack(kind, len(content)), content]
        if at_once:
            parts, self._out = self._out, []
            sent = self._connection.sendmsg(parts)
            for part in parts:
                if sent < len(part):
                    self._connection.sendall(memoryview(part)[max(sent, 0) :])
                sent -= len(part)

    def send_batch(self, batch: pa.RecordBatch, *, at_once: bool) -> None:
        if batch.num_rows > 0:
            sink = pa.BufferOutputStream()
            with pa.ipc.new_stream(sink, batch.schema) as writer:
                writer.write_batch(batch)
            self.send(BATCH, sink.getvalue(), at_once=at_once)

    def receive(self) -> tuple[bytes, Any]:
        if self._ahead is not None:
            frame, self._ahead = self._ahead, None
            return frame
        head = self._file.read(HEAD.size)
        if len(head) == HEAD.size:
            kind, length = HEAD.unpack(head)
            # Arrow wants its buffers aligned.
            content = pa.allocate_buffer(length) if kind == BATCH else bytearray(length)
            if length == 0 or self._file.readinto(content) == length:
                return kind, content
        # The executor has no use for this process any more.
        os._exit(0)

    def groups(self) -> Iterator[tuple[int | None, Iterator[pa.RecordBatch]]]:
        """Those of one run, each with the number of its partition if it is one."""
        while (frame := self.receive())[0] == GROUP:
            self.send(GROUP, at_once=len(self._out) > 100)
            yield (int(frame[1]) if frame[1] else None), self._batches()
            # A function need not read to the end.
            for _ in self._batches():
                pass

    def _batches(self) -> Iterator[pa.RecordBatch]:
        while (frame := self.receive())[0] == BATCH:
            yield pa.ipc.open_stream(frame[1]).read_next_batch()
        self._ahead = frame
