"""What scripts for classic Spark expect of pyspark.ml, and the client of Spark Connect 4 lacks."""

from __future__ import annotations

import collections
import contextlib
import contextvars
import functools
import inspect
import sys
from typing import Any

from pyspark.sql.connect import proto

from firesteel.binding import own_session
from firesteel.imports import on_import
from firesteel.patching import wrap

# The object whose method is being sent.
_called: contextvars.ContextVar[Any] = contextvars.ContextVar("called")


def install() -> None:
    on_import("pyspark.ml.util", _load_util)
    on_import("pyspark.ml.wrapper", _load_wrapper)
    on_import("pyspark.ml.connect.util", _load_calls)


def _load_wrapper(load: Any, module: Any) -> None:
    """The client would leave a parameter set when a script clears it."""
    load(module)
    module.JavaParams.clear = module.Params.clear


def _load_util(load: Any, module: Any) -> None:
    load(module)
    plain = module.try_remote_attribute_relation
    module.try_remote_attribute_relation = lambda method: _by_position(_noting_model(plain(method)))
    wrap(module, "try_remote_call", lambda decorate, method: _noting_model(decorate(method)))
    module.try_remote_del = _unless_finalizing(module.try_remote_del)
    if hasattr(module, "RemoteModelRef"):
        _release_later(module)


def _unless_finalizing(decorator: Any) -> Any:
    """A call to the driver would wait for ever once Python has stopped gRPC's threads."""

    def decorate(finalizer: Any) -> Any:
        plain, is_finalizing = decorator(finalizer), sys.is_finalizing
        return lambda self: None if is_finalizing() else plain(self)

    return decorate


def _release_later(module: Any) -> None:
    """A finalizer may run inside another call, so it makes none: dropped models go when the next one comes."""
    dropped: collections.deque[str] = collections.deque()
    release, plain = module.del_remote_cache, module.RemoteModelRef.__init__

    def __init__(self: Any, *args: Any) -> None:
        plain(self, *args)
        with contextlib.suppress(IndexError):
            while True:
                release(dropped.popleft())

    module.del_remote_cache, module.RemoteModelRef.__init__ = dropped.append, __init__


def _by_position(method: Any) -> Any:
    """The client would drop keyword arguments, such as `distCol="d"`."""

    @functools.wraps(method)
    def positional(*args: Any, **kwargs: Any) -> Any:
        bound = inspect.signature(method).bind(*args, **kwargs)
        bound.apply_defaults()
        return method(*bound.args)

    return positional


def _noting_model(method: Any) -> Any:
    @functools.wraps(method)
    def call(self: Any, *args: Any, **kwargs: Any) -> Any:
        token = _called.set(self)
        try:
            return method(self, *args, **kwargs)
        finally:
            _called.reset(token)

    return call


def _load_calls(load: Any, module: Any) -> None:
    load(module)
    wrap(module, "_extract_id_methods", _with_params)


def _with_params(plain: Any, identifier: str) -> Any:
    """The client sends a model's parameters for one `transform`, but a classic session's model keeps them."""
    from pyspark.ml.connect.serialize import serialize
    from pyspark.ml.wrapper import JavaModel

    from firesteel.ml.defaults import transferred_params

    methods, reference = plain(identifier)
    model, session = _called.get(None), own_session()
    if session is not None and isinstance(model, JavaModel) and str(model._java_obj) == identifier:
        pairs = transferred_params(model)
        methods.insert(0, proto.Fetch.Method(method="withParams", args=serialize(session.client, *pairs)))
    return methods, reference
