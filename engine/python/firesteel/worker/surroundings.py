"""What a function finds around it: files, modules, a working directory, and somebody who reads what it prints."""

from __future__ import annotations

import contextlib
import importlib
import io
import os
import sys
from typing import Any

# So much of what an executor's functions print during a query reaches the script. The executor's log has all of it.
PRINTED_BYTES_MAX = 64 << 10


class _Printed(io.RawIOBase):
    def writable(self) -> bool:
        return True

    def fileno(self) -> int:
        return 2

    def write(self, data: Any) -> int:
        written = os.write(2, data)
        # The driver takes the file away.
        with contextlib.suppress(OSError), open(os.environ["FIRESTEEL_PRINTED"], "ab", buffering=0) as file:
            room = PRINTED_BYTES_MAX - file.tell()
            if room > 0:
                more = b"\n[functions have printed more: submit logs]\n" if written >= room else b""
                file.write(bytes(data[: min(written, room)]) + more)
        return written


def begin() -> None:
    text = io.TextIOWrapper(io.BufferedWriter(_Printed()), "utf-8", "backslashreplace", line_buffering=True)
    sys.stdout = sys.stderr = text


def flush() -> None:
    # A function may have closed it, or put anything in its place.
    with contextlib.suppress(Exception):
        sys.stdout.flush()


def prepare(environment: dict[str, Any]) -> None:
    files, shelf = os.environ["FIRESTEEL_FILES"], os.environ["FIRESTEEL_SHELF"]
    for name, parcel in environment["files"].items():
        _link(os.path.join(shelf, parcel), os.path.join(files, name))
    own = [files, *(os.path.join(files, name) for name in environment["includes"])]
    sys.path[1:1] = [path for path in own if path not in sys.path]
    # Behind the packages of this Python, which may be another than the script's.
    sys.path += [path for path in environment["paths"] if path not in sys.path]
    importlib.invalidate_caches()
    # `open("x")` means the same file as in the script, where the sandbox shows it.
    directory = environment["directory"]
    os.chdir(directory if directory and os.access(directory, os.R_OK | os.X_OK) else files)


def _link(target: str, name: str) -> None:
    """Other workers do the same at the same time."""
    if not (os.path.islink(name) and os.readlink(name) == target):
        os.makedirs(os.path.dirname(name), exist_ok=True)
        os.symlink(target, new := f"{name}.{os.getpid()}")
        os.replace(new, name)
