"""Tells the driver which functions may remember something from one row to the next.

Spark gives each partition a copy of what a function has captured, and all of its rows to that copy. That costs a shuffle
here, so only such functions get it. A mistake in the other direction costs no more than that shuffle.
"""

from __future__ import annotations

import array
import collections
import dis
import enum
import functools
import inspect
import random
import sys
from collections.abc import Iterator
from types import CodeType, FunctionType, MemberDescriptorType, MethodType, SimpleNamespace
from typing import Any

import numpy as np

# Follows the pickle, where `pickle.loads` ignores it. `work.rs` looks for it.
MARK = b"firesteel.keeps_state"
CHANGE_WHEN_USED = (Iterator, random.Random, np.random.Generator, np.random.RandomState)
CONTAINERS = (list, dict, set, bytearray, collections.deque, array.array, np.ndarray)
LIBRARIES = {"pyspark", "firesteel", "pandas", "numpy", "pyarrow", *sys.stdlib_module_names} - {"__main__"}
CHANGING_METHODS = {
    *("add", "append", "appendleft", "clear", "discard", "extend", "insert", "pop", "popitem", "popleft", "remove"),
    *("reverse", "rotate", "setdefault", "shuffle", "sort", "update"),
    *("heappop", "heappush", "heappushpop", "heapreplace", "insort", "insort_left", "insort_right", "setattr"),
    *("move_to_end", "subtract"),
}
CHANGING_OPERATIONS = {"DELETE_SUBSCR", "STORE_ATTR", "STORE_SLICE", "STORE_SUBSCR"}
# Of a container's elements, so many are looked at.
ELEMENTS_MAX = 20


def install() -> None:
    from pyspark.sql.connect.expressions import PythonUDF

    plain = PythonUDF.to_plan

    @functools.wraps(plain)
    def to_plan(self: Any, session: Any) -> Any:
        plan = plain(self, session)
        if keeps_state(self._func):
            plan.command += MARK
        return plan

    PythonUDF.to_plan = to_plan


def keeps_state(function: Any) -> bool:
    """Whether it captures an iterator or a generator of random numbers, assigns to a captured name, counts across its
    batches, or changes objects while it captures one."""
    seen: dict[int, Any] = {}
    waiting = [function]
    captures_object = changes_objects = False
    while waiting:
        value = waiting.pop()
        if id(value) in seen:
            continue
        seen[id(value)] = value

        if isinstance(value, CHANGE_WHEN_USED) or str(type(value).__module__).startswith("faker."):
            return True
        if isinstance(value, FunctionType) and not _is_imported(value):
            codes = list(_nested(value.__code__))
            if any(_assigns_outside(code, value.__code__.co_freevars) for code in codes):
                return True
            if _counts_across_batches(value.__code__) and value is function:
                return True
            changes_objects |= value.__name__ != "__init__" and any(map(_changes_objects, codes))
            waiting += _captured(value, codes)
        else:
            captures_object |= isinstance(value, CONTAINERS) or _is_own_object(value)
            waiting += _parts(value)
    return captures_object and changes_objects


def _is_imported(function: FunctionType) -> bool:
    """An executor imports such a function, so what it captures belongs to the process there, as on Spark."""
    module = sys.modules.get(function.__module__) if function.__module__ != "__main__" else None
    return getattr(module, function.__qualname__, None) is function


def _is_own_object(value: Any) -> bool:
    """An object of the script's, or one of its classes, whose attributes can be set as well."""
    kind = value if isinstance(value, type) else type(value)
    is_library = str(kind.__module__).partition(".")[0] in LIBRARIES
    return kind is SimpleNamespace or not (is_library or issubclass(kind, enum.Enum))


def _counts_across_batches(code: CodeType) -> bool:
    """The local names of a function of an iterator live as long as its partition."""
    is_generator = bool(code.co_flags & inspect.CO_GENERATOR)
    return is_generator and (_changes_objects(code) or any(map(_is_in_place, dis.get_instructions(code))))


def _is_in_place(step: dis.Instruction) -> bool:
    return step.opname.startswith("INPLACE_") or (step.opname == "BINARY_OP" and step.argrepr.endswith("="))


def _nested(code: CodeType) -> Iterator[CodeType]:
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _nested(constant)


def _assigns_outside(code: CodeType, captured_names: tuple[str, ...]) -> bool:
    return any(
        step.opname == "STORE_GLOBAL" or (step.opname == "STORE_DEREF" and step.argval in captured_names)
        for step in dis.get_instructions(code)
    )


def _changes_objects(code: CodeType) -> bool:
    operations = {step.opname for step in dis.get_instructions(code)}
    return bool(operations & CHANGING_OPERATIONS or CHANGING_METHODS.intersection(code.co_names))


def _captured(function: FunctionType, codes: list[CodeType]) -> Iterator[Any]:
    names = {name for code in codes for name in code.co_names}
    yield from (function.__globals__[name] for name in names & function.__globals__.keys())
    yield from function.__defaults__ or ()
    yield from (function.__kwdefaults__ or {}).values()
    for cell in function.__closure__ or ():
        try:
            yield cell.cell_contents
        except ValueError:
            pass  # The name has no value yet.
    # A counter may be an attribute of the function itself.
    if attributes := {name: value for name, value in vars(function).items() if not name.startswith("__")}:
        yield attributes


def _parts(value: Any) -> list[Any]:
    if isinstance(value, MethodType):
        return [value.__self__, value.__func__]
    if isinstance(value, functools.partial):
        return [value.func, *value.args, *value.keywords.values()]
    if isinstance(value, (list, tuple, dict)):
        elements = value.values() if isinstance(value, dict) else value
        return [element for element, _ in zip(elements, range(ELEMENTS_MAX), strict=False)]
    if _is_own_object(value):
        classes = filter(_is_own_object, (value if isinstance(value, type) else type(value)).__mro__)
        members = [getattr(member, "__func__", member) for kind in classes for member in vars(kind).values()]
        slots = [member.__name__ for member in members if isinstance(member, MemberDescriptorType)]
        attributes = [] if isinstance(value, type) else getattr(value, "__dict__", {}).values()
        return [*attributes, *(getattr(value, name, None) for name in slots), *members]
    # Such as `random.random`, a method of a hidden generator.
    return [value.__self__] if type(value).__name__ in ("builtin_function_or_method", "method-wrapper") else []
