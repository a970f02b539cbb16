"""Which streaming query a thread works for.

A function of `foreachBatch` may hand its writes to other threads. They must see its views, and share its transaction
and its write id. So a thread inherits the query of its starter, and a pool's task that of its submitter: one pool may
serve several queries and the script.
"""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from typing import Any

ATTRIBUTE = "_firesteel_query"
POOL_METHODS = ("apply_async", "map", "map_async", "starmap", "starmap_async", "imap", "imap_unordered")


def current() -> str | None:
    return getattr(threading.current_thread(), ATTRIBUTE, None)


def enter(query: str) -> None:
    _install()
    setattr(threading.current_thread(), ATTRIBUTE, query)


@functools.cache
def _install() -> None:
    """Not before a script needs it, because it changes the standard library's classes."""
    plain_start = threading.Thread.start
    plain_submit = ThreadPoolExecutor.submit

    @functools.wraps(plain_start)
    def start(self: threading.Thread) -> None:
        setattr(self, ATTRIBUTE, current())
        plain_start(self)

    @functools.wraps(plain_submit)
    def submit(self: Any, task: Any, /, *args: Any, **kwargs: Any) -> Any:
        return plain_submit(self, _in_current_query(task), *args, **kwargs)

    threading.Thread.start = start  # type: ignore[method-assign]
    ThreadPoolExecutor.submit = submit  # type: ignore[method-assign]
    for name in POOL_METHODS:
        setattr(ThreadPool, name, _pool_method(getattr(ThreadPool, name)))


def _pool_method(plain: Any) -> Any:
    @functools.wraps(plain)
    def method(self: Any, func: Any, *args: Any, **kwargs: Any) -> Any:
        return plain(self, _in_current_query(func), *args, **kwargs)

    return method


def _in_current_query(task: Callable[..., Any]) -> Callable[..., Any]:
    query = current()

    def run(*args: Any, **kwargs: Any) -> Any:
        # It stays set for the future's callbacks, until the thread's next task.
        setattr(threading.current_thread(), ATTRIBUTE, query)
        return task(*args, **kwargs)

    return run
