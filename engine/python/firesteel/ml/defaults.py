"""The driver gets only parameters that are set. It also needs a default that it does not have itself."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from types import SimpleNamespace
from typing import Any

from pyspark.ml.wrapper import JavaParams

from firesteel.imports import on_import
from firesteel.patching import wrap
from firesteel.release import IS_SPARK_3


def install() -> None:
    wrap(JavaParams, "clear", _clear)
    wrap(JavaParams, "_setDefault", _set_default)
    wrap(JavaParams, "copy", _copy)
    if not IS_SPARK_3:
        on_import("pyspark.ml.connect.serialize", _load_serialize)


def _load_serialize(load: Any, module: Any) -> None:
    load(module)
    wrap(module, "serialize_ml_params", _serialize)


def sent_params(stage: Any) -> dict[Any, Any]:
    """For a call with which Spark transfers them to the JVM, such as `transform`."""
    names = vars(stage).get("_sent_defaults", ())
    defaults = {param: value for param, value in stage._defaultParamMap.items() if param.name in names}
    params = {**defaults, **stage._paramMap}
    stage._transferred_params = {param.name: value for param, value in params.items()}
    return params


def transferred_params(model: Any) -> list[Any]:
    """Names and values in turn. In Spark, `predict` and `evaluate` see a new threshold only after a transfer."""
    # New names of columns count at once. Spark would miss such a column, but scripts for 0.4 may rely on it.
    columns = {param.name: value for param, value in model._paramMap.items() if param.name.endswith(("Col", "Cols"))}
    return [part for pair in (vars(model).get("_transferred_params", {}) | columns).items() for part in pair]


def _copy(plain: Any, self: Any, *args: Any, **kwargs: Any) -> Any:
    copied = plain(self, *args, **kwargs)
    sent_params(copied)
    return copied


def _send_defaults(stage: Any, names: Iterable[str]) -> None:
    stage._sent_defaults = {*vars(stage).get("_sent_defaults", ()), *names}


def _clear(plain: Any, self: Any, param: Any) -> None:
    """A model in the driver still has the value with which it was fitted."""
    plain(self, param)
    _send_defaults(self, [param.name])


def _set_default(plain: Any, self: Any, /, **values: Any) -> Any:
    caller = sys._getframe(2).f_globals.get("__name__", "")
    if not caller.startswith(("pyspark.", "firesteel.")):
        _send_defaults(self, values)
    return plain(self, **values)


def _serialize(plain: Any, instance: Any, client: Any) -> Any:
    return plain(SimpleNamespace(_paramMap=sent_params(instance)), client)
