"""A search fits its models in threads. Their jobs are named by the script's line, the fold and the parameters."""

from __future__ import annotations

import sys
import threading
from multiprocessing.pool import ThreadPool
from typing import Any

from pyspark.ml import Estimator, classification, tuning

from firesteel.client import delegated
from firesteel.patching import wrap

_thread = threading.local()


def install() -> None:
    tuning.ThreadPool = classification.ThreadPool = SearchPool
    wrap(Estimator, "fit", _fit)


class SearchPool(ThreadPool):
    _folds = 0

    def imap_unordered(self, func: Any, iterable: Any, chunksize: int | None = 1) -> Any:
        self._folds += 1
        return super().imap_unordered(_for_caller(func, f"fold {self._folds}"), iterable, chunksize)

    def map(self, func: Any, iterable: Any, chunksize: int | None = None) -> Any:
        return super().map(_for_caller(func, "one against the rest"), iterable, chunksize)


def _for_caller(task: Any, step: str) -> Any:
    frame = getattr(delegated, "frame", None) or sys._getframe(2)

    def run(item: Any) -> Any:
        delegated.frame = frame
        delegated.step = _thread.step = step
        try:
            return task(item)
        finally:
            vars(delegated).clear()

    return run


def _fit(plain: Any, self: Any, dataset: Any, params: Any = None) -> Any:
    if isinstance(params, dict) and hasattr(_thread, "step"):
        # Strings are left out, as they are from the source line.
        numbers = [f"{param.name}={value}" for param, value in params.items() if isinstance(value, (int, float))]
        delegated.step = " ".join([_thread.step, *numbers])
    return plain(self, dataset, params)
