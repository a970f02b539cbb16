"""The base of all that stands in for an object of the JVM, and the collections of Java and Scala."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

USUAL_HINT = "use PySpark's Python API; docs/guide/jvm.md lists the calls into the JVM that work"
WAY_OUT = "--conf firesteel.engine=spark runs the job on your own Spark"
# By a part of the name that is missing.
HINTS = {
    "MLLib": "pyspark.mllib has its metrics, vectors and statistics here; pyspark.ml has the algorithms",
    "mllib": "pyspark.ml has the algorithms",
    "streaming.": "DStreams read queues, files and sockets, and have no listeners; spark.readStream has more",
    "QueryExecution": "df.explain() shows the plan",
    "catalyst": "Catalyst's classes are missing; F.expr and F.call_function reach every SQL function",
    "hadoop": "FileSystem lists, reads, writes, renames and deletes files",
    "com.": "a library of the JVM cannot run; a Python UDF may replace it",
}


class NoJvmError(AttributeError, TypeError):
    """py4j raises a `TypeError` when a class is missing, and scripts probe for classes with that."""


def no_jvm(name: str) -> NoJvmError:
    hint = next((hint for part, hint in HINTS.items() if part in name), USUAL_HINT)
    return NoJvmError(f"there is no JVM here, and so no {name}\nhint: {hint}; or {WAY_OUT}")


class JavaObject:
    _java_class = "java.lang.Object"

    def __getattr__(self, name: str) -> Any:
        # Scripts call this method for names such as `MODULE$`.
        if name in vars(self):
            return vars(self)[name]
        raise no_jvm(f"{self._java_class}.{name}")

    def _java_classes(self) -> set[str]:
        """Its class, and those above it."""
        return {self._java_class, *(vars(kind).get("_java_class", "") for kind in type(self).__mro__)}

    def toString(self) -> str:
        return self._java_class

    def __str__(self) -> str:
        return self.toString()

    def equals(self, other: object) -> bool:
        return self == other

    def getClass(self) -> JavaObject:
        name = self._java_class
        return getters("java.lang.Class", getName=name, getCanonicalName=name, getSimpleName=name.rpartition(".")[2])


class Members(JavaObject):
    """An object or a class, with those of its members that exist here."""

    def __init__(self, java_class: str, /, **members: Any) -> None:
        vars(self).update(members, _java_class=java_class)


def getters(java_class: str, /, **values: Any) -> Members:
    """An object whose methods return constants."""

    def getter(value: Any) -> Callable[[], Any]:
        return lambda: value

    return Members(java_class, **{name: getter(value) for name, value in values.items()})


def is_instance_of(gateway: Any, java_object: Any, java_class: Any) -> bool:
    """py4j's function. The class is a name, or what `sc._jvm` has under that name."""
    name = java_class if isinstance(java_class, str) else java_class._java_class
    return isinstance(java_object, JavaObject) and name in java_object._java_classes()


def option(value: Any) -> Members:
    is_defined = value is not None
    return getters("scala.Option", get=value, isDefined=is_defined, nonEmpty=is_defined, isEmpty=not is_defined)


class Throwable(JavaObject):
    def __init__(self, java_class: str, message: str) -> None:
        self._java_class = java_class
        self._message = message.removeprefix(f"{java_class}: ")

    def getMessage(self) -> str:
        return self._message

    def getCause(self) -> None:
        return None

    def getStackTrace(self) -> list[Any]:
        return []

    def toString(self) -> str:
        return f"{self._java_class}: {self._message}"


class JavaIterator(JavaObject):
    _java_class = "java.util.Iterator"

    def __init__(self, items: Iterable[Any]) -> None:
        self._items = iter(items)
        self._ahead: list[Any] = []

    def hasNext(self) -> bool:
        try:
            self._ahead = self._ahead or [next(self._items)]
        except StopIteration:
            return False
        return True

    def __next__(self) -> Any:
        return self._ahead.pop() if self._ahead else next(self._items)

    def __iter__(self) -> JavaIterator:
        return self

    next = __next__


class JavaList(list[Any], JavaObject):
    """Also Scala's `Seq`."""

    _java_class = "java.util.List"
    add = list.append
    get = apply = list.__getitem__
    size = length = list.__len__
    contains = list.__contains__

    def isEmpty(self) -> bool:
        return not self

    def iterator(self) -> JavaIterator:
        return JavaIterator(self)

    def mkString(self, separator: str = "") -> str:
        return separator.join(map(str, self))

    def toString(self) -> str:
        return f"[{self.mkString(', ')}]"


class JavaMap(dict[Any, Any], JavaObject):
    """Also `java.util.Properties`."""

    _java_class = "java.util.Map"
    put = setProperty = dict.__setitem__
    getProperty = getOrDefault = dict.get
    containsKey = dict.__contains__
    size = dict.__len__

    def isEmpty(self) -> bool:
        return not self

    def keySet(self) -> JavaList:
        return JavaList(self)

    def toString(self) -> str:
        return "{" + ", ".join(f"{key}={value}" for key, value in self.items()) + "}"


system_properties = JavaMap({"file.encoding": "UTF-8", "file.separator": "/", "line.separator": "\n"})


def _to_seq(sc: Any, cols: Iterable[Any], converter: Callable[[Any], Any] | None = None) -> JavaList:
    """Libraries import this and the next from `pyspark.sql.classic.column`."""
    return JavaList(map(converter, cols) if converter else cols)


def _to_java_column(col: Any) -> Any:
    from pyspark.sql import functions

    return (functions.col(col) if isinstance(col, str) else col)._jc
