"""Which streaming query a thread works for.

A function of `foreachBatch` may hand its writes to other threads. They must see its views, and share its transaction
and its write id. So a thread inherits the query of its starter, and a pool's task that of its submitter: one pool may
serve several queries and the script. A thread that others feed through a queue serves no single query, and leaves it.
"""

from __future__ import annotations

import functools
import itertools
import queue
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from typing import Any

ATTRIBUTE = "_firesteel_query"
INHERITED_AT = "_firesteel_inherited_at"
FEEDERS = "_firesteel_feeders"
POOL_METHODS = ("apply_async", "map", "map_async", "starmap", "starmap_async", "imap", "imap_unordered")

#: Orders the starts of threads and the items of queues.
_clock = itertools.count(1)


def current() -> str | None:
    return getattr(threading.current_thread(), ATTRIBUTE, None)


def enter(query: str) -> None:
    _install()
    _work_for(query)


def _work_for(query: str | None) -> None:
    vars(threading.current_thread()).update({ATTRIBUTE: query, INHERITED_AT: None})


@functools.cache
def _install() -> None:
    """Not before a script needs it, because it changes the standard library's classes."""
    plain_start = threading.Thread.start
    plain_submit: Any = ThreadPoolExecutor.submit

    @functools.wraps(plain_start)
    def start(self: threading.Thread) -> None:
        vars(self).update({ATTRIBUTE: current(), INHERITED_AT: next(_clock)})
        plain_start(self)

    @functools.wraps(plain_submit)
    def submit(self: Any, task: Any, /, *args: Any, **kwargs: Any) -> Any:
        return plain_submit(self, _in_current_query(task), *args, **kwargs)

    threading.Thread.start = start  # type: ignore[method-assign]
    ThreadPoolExecutor.submit = submit  # type: ignore[method-assign]
    for name in POOL_METHODS:
        setattr(ThreadPool, name, _pool_method(getattr(ThreadPool, name)))
    _watch_queues()


def _watch_queues() -> None:
    plain_put = queue.Queue.put
    plain_get = queue.Queue.get

    @functools.wraps(plain_put)
    def put(self: Any, item: Any, *args: Any, **kwargs: Any) -> None:
        # A stack is a pool of connections, such as urllib3's, and hands over no work.
        if not isinstance(self, queue.LifoQueue):
            vars(self).setdefault(FEEDERS, {})[id(item)] = (current(), next(_clock))
        plain_put(self, item, *args, **kwargs)

    @functools.wraps(plain_get)
    def get(self: Any, *args: Any, **kwargs: Any) -> Any:
        item: Any = plain_get(self, *args, **kwargs)
        feeder, put_at = vars(self).get(FEEDERS, {}).pop(id(item), (current(), 0))
        inherited_at = getattr(threading.current_thread(), INHERITED_AT, None)
        # What was there before the thread is its starter's to hand out.
        if inherited_at is not None and inherited_at < put_at and feeder != current():
            _work_for(None)
        return item

    queue.Queue.put = put  # type: ignore[method-assign]
    queue.Queue.get = get  # type: ignore[method-assign]


def _pool_method(plain: Any) -> Any:
    @functools.wraps(plain)
    def method(self: Any, func: Any, *args: Any, **kwargs: Any) -> Any:
        # Callbacks are the only other arguments that can be called.
        args = tuple(_in_current_query(given) if callable(given) else given for given in args)
        for name in ("callback", "error_callback"):
            if kwargs.get(name) is not None:
                kwargs[name] = _in_current_query(kwargs[name])
        return plain(self, _in_current_query(func), *args, **kwargs)

    return method


def _in_current_query(task: Callable[..., Any]) -> Callable[..., Any]:
    query = current()

    def run(*args: Any, **kwargs: Any) -> Any:
        # It stays set for the future's callbacks, until the thread's next task.
        _work_for(query)
        return task(*args, **kwargs)

    return run
