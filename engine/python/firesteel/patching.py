"""How this package changes PySpark's classes."""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import Callable, Mapping
from typing import Any


def wrap(owner: Any, name: str, around: Callable[..., Any]) -> None:
    """Calls of the method or function go to `around`, with the original before their arguments."""
    plain = getattr(owner, name)

    @functools.wraps(plain)
    def wrapper(*args: Any, **kwargs: Any) -> Any:
        return around(plain, *args, **kwargs)

    # `mock.create_autospec` goes by the signature.
    if not around.__code__.co_flags & (inspect.CO_VARARGS | inspect.CO_VARKEYWORDS):
        vars(wrapper)["__wrapped__"] = functools.partial(around, plain)
    setattr(owner, name, wrapper)


def rebind(replacements: Mapping[Any, Any]) -> None:
    """Replaces classes or functions in every module of PySpark that has imported them under their own names."""
    by_name = [(old.__name__, old, new) for old, new in replacements.items()]
    for module_name, module in list(sys.modules.items()):
        if module is not None and module_name.partition(".")[0] == "pyspark":
            names = vars(module)
            names.update({name: new for name, old, new in by_name if names.get(name) is old})
