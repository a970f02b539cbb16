"""The names of py4j, where it is not installed: scripts catch its exceptions, and parts of PySpark import it."""

from __future__ import annotations

import functools
import importlib.util
import os
import sys
from importlib.machinery import ModuleSpec, PathFinder
from types import ModuleType
from typing import Any


class Py4JError(Exception):
    pass


class Py4JNetworkError(Py4JError):
    pass


class Py4JJavaError(Py4JError):
    def __init__(self, msg: str, java_exception: Any) -> None:
        super().__init__(msg, java_exception)
        self.errmsg = msg
        self.java_exception = java_exception


def _java_import(view: Any, name: str) -> None:
    view._import(name)


def _is_instance_of(gateway: Any, java_object: Any, java_class: Any) -> bool:
    from firesteel.jvm.objects import is_instance_of

    return is_instance_of(gateway, java_object, java_class)


def _ignore(*args: Any, **kwargs: Any) -> None:
    """Nothing is converted for a JVM."""


MODULES: dict[str, dict[str, Any]] = {
    "protocol": {
        "Py4JError": Py4JError,
        "Py4JNetworkError": Py4JNetworkError,
        "Py4JJavaError": Py4JJavaError,
        "register_input_converter": _ignore,
    },
    "java_gateway": {"java_import": _java_import, "is_instance_of": _is_instance_of},
    "java_collections": {},
    "clientserver": {},
}


@functools.cache
def _placeholder(name: str) -> type:
    """Good for annotations and `isinstance`."""
    if name.startswith("_"):
        raise AttributeError(name)

    def refuse(*args: Any, **kwargs: Any) -> None:
        raise Py4JError(f"there is no JVM here, and so no {name} of py4j")

    return type(name, (), {"__init__": refuse})


def _add(name: str) -> ModuleType:
    module = importlib.util.module_from_spec(ModuleSpec(name, None, is_package="." not in name))
    sys.modules[name] = module
    return module


def install() -> None:
    package = _add("py4j")
    for name, members in MODULES.items():
        module = _add(f"py4j.{name}")
        vars(module).update(members, __getattr__=_placeholder)
        setattr(package, name, module)


def become_py4j(own_directory: str) -> None:
    """Replaces the module `py4j` that is being imported by the installed one, or else by the stand-in."""
    own = os.path.abspath(own_directory)
    spec = PathFinder.find_spec("py4j", [path for path in sys.path if os.path.abspath(path) != own])
    if spec is None or spec.loader is None:
        install()
        return

    sys.modules["py4j"] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(sys.modules["py4j"])
