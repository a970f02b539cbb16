"""Where DStreams begin. The script's process takes each batch's input when the batch is due."""

from __future__ import annotations

import contextlib
import socket
import sys
import threading
import time as clock
from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from firesteel.dstreams.nodes import Node
from firesteel.jvm.hadoop import Path
from firesteel.rdd.api import RDD
from firesteel.rdd.paths import Several

if TYPE_CHECKING:
    from firesteel.context import SparkContext
    from firesteel.dstreams.scheduler import Scheduler

# As in Spark, a file that appears with an older modification time than this is not new.
FILE_AGE_MS_MAX = 60_000
RECONNECT_SECONDS = 2
# With so much waiting for its batch, a socket is not read on.
WAITING_BYTES_MAX = 128 << 20


def now_ms() -> int:
    return int(clock.time() * 1000)


class Source(Node):
    def take(self, time: int, scheduler: Scheduler) -> None:
        raise NotImplementedError

    def compute(self, time: int, scheduler: Scheduler) -> Any:
        """For a batch before a restart that had no input."""
        return scheduler.context.emptyRDD()

    def start(self) -> None:
        pass

    def stop(self) -> None:
        pass

    def progress(self) -> Any:
        """What a restart needs beside saved RDDs."""

    def resume(self, progress: Any) -> None:
        pass


class Queue(Source):
    def __init__(self, slide: int, rdds: list[RDD], is_one_at_a_time: bool, default: RDD | None) -> None:
        super().__init__(slide)
        self._waiting, self._is_one_at_a_time, self._default = deque(rdds), is_one_at_a_time, default

    def __reduce__(self) -> Any:
        raise TypeError("queueStream doesn't support checkpointing")

    def take(self, time: int, scheduler: Scheduler) -> None:
        if not self._waiting:
            self.rdds[time] = self._default or scheduler.context.parallelize([], 1)
        elif self._is_one_at_a_time:
            self.rdds[time] = self._waiting.popleft()
        else:
            self.rdds[time] = scheduler.context.union(self._waiting)
            self._waiting.clear()


class Files(Source):
    def __init__(self, slide: int, directory: str, read: Callable[[SparkContext, str], RDD]) -> None:
        super().__init__(slide)
        self._directory, self._read = directory, read
        # Files up to this modification time are old. Of the later ones, those in `_taken` are.
        self._old_until = now_ms()
        self._taken: dict[str, int] = {}
        self._batches: dict[int, list[str]] = {}

    def take(self, time: int, scheduler: Scheduler) -> None:
        pattern = Path(self._directory)
        store = pattern.getFileSystem(scheduler.context._jsc.hadoopConfiguration())
        directories = [status.getPath() for status in store.globStatus(pattern) or () if status.isDirectory()]
        files = {
            status.getPath().toString(): status.getModificationTime()
            for directory in directories
            for status in store.listStatus(directory)
            if status.isFile() and not status.getPath().getName().startswith(".")
        }
        new = {path: at for path, at in files.items() if self._old_until < at <= time and path not in self._taken}

        self._batches[time] = sorted(new)
        self._old_until = max(self._old_until, time - FILE_AGE_MS_MAX)
        self._taken = {path: at for path, at in {**self._taken, **new}.items() if at > self._old_until}

    def compute(self, time: int, scheduler: Scheduler) -> Any:
        paths = self._batches.get(time)
        return self._read(scheduler.context, Several.of(paths)) if paths else scheduler.context.emptyRDD()

    def forget(self, now: int) -> None:
        super().forget(now)
        self._batches = {time: paths for time, paths in self._batches.items() if time > now - self.remembered}

    def progress(self) -> Any:
        return self._old_until, self._taken, self._batches

    def resume(self, progress: Any) -> None:
        self._old_until, self._taken, self._batches = progress


class Socket(Source):
    def __init__(self, slide: int, host: str, port: int) -> None:
        super().__init__(slide)
        self._address = (host, port)

    def start(self) -> None:
        # Lines, each with the time of its arrival.
        self._waiting: deque[tuple[int, str]] = deque()
        self._waiting_bytes = 0
        self._changed = threading.Condition()
        self._stopped = threading.Event()
        self._connection: socket.socket | None = None
        threading.Thread(target=self._receive, name="socketTextStream", daemon=True).start()

    def stop(self) -> None:
        self._stopped.set()
        if self._connection is not None:
            with contextlib.suppress(OSError):
                self._connection.shutdown(socket.SHUT_RDWR)

    def _receive(self) -> None:
        while not self._stopped.is_set():
            try:
                self._connection = socket.create_connection(self._address)
                with self._connection, self._connection.makefile(encoding="utf-8", errors="replace") as lines:
                    for line in lines:
                        self._add(line.removesuffix("\n"))
            except OSError as error:
                host, port = self._address
                print(f"warning: socketTextStream cannot read {host}:{port}, and tries again: {error}", file=sys.stderr)
            self._stopped.wait(RECONNECT_SECONDS)

    def _add(self, line: str) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._waiting_bytes < WAITING_BYTES_MAX)
            self._waiting.append((now_ms(), line))
            self._waiting_bytes += sys.getsizeof(line)

    def take(self, time: int, scheduler: Scheduler) -> None:
        lines = []
        with self._changed:
            while self._waiting and self._waiting[0][0] <= time:
                lines.append(self._waiting.popleft()[1])
            self._waiting_bytes -= sum(map(sys.getsizeof, lines))
            self._changed.notify()

        context = scheduler.context
        rdd = context.parallelize(lines, min(context.defaultParallelism, 1 + len(lines) // 1000)) if lines else None
        # A window asks for it again, maybe after a restart.
        if rdd is not None and scheduler.checkpoint and self.remembered > self.slide:
            rdd = scheduler.saved(self, time, rdd)
        self.rdds[time] = rdd or context.emptyRDD()
