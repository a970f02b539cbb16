"""Broadcast variables. A small value travels with each function that names it, a large one once to each executor."""

from __future__ import annotations

import hashlib
import pickle
import tempfile
import weakref
from collections import Counter
from pathlib import Path
from types import GenericAlias
from typing import Any

from pyspark.serializers import CloudPickleSerializer

from firesteel.rdd.sent_files import SparkFiles

INLINE_BYTES_MAX = 256 << 10

# In the script: how many variables have each large value.
_senders: Counter[str] = Counter()
# In an executor's process: values by their hash, for the next task too, and the variables that functions hold now.
_values: dict[str, Any] = {}
_held: weakref.WeakSet[Broadcast] = weakref.WeakSet()


class Broadcast:
    __class_getitem__ = classmethod(GenericAlias)  # type: ignore[var-annotated]

    def __init__(self, name: str, content: bytes | None) -> None:
        self._name, self._content, self._is_destroyed = name, content, False
        self._directory: tempfile.TemporaryDirectory[str] | None = None
        self._session: Any = None

    @classmethod
    def _send(cls, session: Any, value: Any) -> Broadcast:
        content = CloudPickleSerializer().dumps(value)
        name = f"broadcast-{hashlib.sha256(content).hexdigest()}"
        if len(content) <= INLINE_BYTES_MAX:
            return cls(name, content)
        variable = cls(name, None)
        variable._directory = tempfile.TemporaryDirectory()
        variable._session = session
        variable._upload(content)
        _senders[name] += 1
        return variable

    def _upload(self, content: bytes) -> None:
        self._file().write_bytes(content)
        self._session.addArtifact(str(self._file()), file=True)

    def _file(self) -> Path:
        return Path(SparkFiles.getRootDirectory() if self._directory is None else self._directory.name, self._name)

    @property
    def value(self) -> Any:
        # Functions ask for each element.
        try:
            return self._value
        except AttributeError:
            self._value: Any = self._shared() if self in _held else self._load()
            return self._value

    def _shared(self) -> Any:
        if self._name not in _values:
            for name in _values.keys() - {variable._name for variable in _held}:
                del _values[name]
            _values[self._name] = self._load()
        return _values[self._name]

    def _load(self) -> Any:
        self._check()
        return pickle.loads(self._file().read_bytes() if self._content is None else self._content)

    def unpersist(self, blocking: bool = False) -> None:
        """A process of an executor lets go of a value by itself, when its functions need others."""

    def destroy(self, blocking: bool = False) -> None:
        if self._directory is not None and not self._is_destroyed:
            _senders[self._name] -= 1
            # A session cannot drop a file. An empty one in its place makes room for the next value.
            if not _senders[self._name] and not self._session.is_stopped:
                self._upload(b"")
            self._directory.cleanup()
        self._is_destroyed, self._content = True, None

    def _check(self) -> None:
        if self._is_destroyed:
            raise RuntimeError("a broadcast variable is used after its destroy()")

    def __reduce__(self) -> tuple[Any, ...]:
        self._check()
        return _arrived, (self._name, self._content)


def _arrived(name: str, content: bytes | None) -> Broadcast:
    variable = Broadcast(name, content)
    _held.add(variable)
    return variable
