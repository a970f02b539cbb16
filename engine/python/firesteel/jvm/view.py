"""`sc._jvm` and `sc._gateway`: the classes that exist here, by their Java names."""

from __future__ import annotations

import functools
import getpass
import os
import tempfile
import time
from typing import Any, NoReturn

from firesteel.classic.errors import java_error
from firesteel.jvm import delta, hadoop, log4j, metrics, sql, streams
from firesteel.jvm.driver_manager import Connection
from firesteel.jvm.objects import JavaList, JavaMap, Members, no_jvm, system_properties

# PySpark imports these into every view.
IMPORTS = (
    "java.lang.*",
    "org.apache.spark.api.python.*",
    "org.apache.spark.sql.*",
    "org.apache.spark.sql.api.python.*",
)
BUILT_IN_DRIVERS = ("org.postgresql.", "com.mysql.", "org.mariadb.", "org.sqlite.")


class Package:
    """As in py4j, every unknown name is a package, and fails only when it is called."""

    def __init__(self, view: JvmView, path: str) -> None:
        self._view = view
        self._java_class = path

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        return self._view._find(f"{self._java_class}.{name}")

    def __call__(self, *args: Any) -> NoReturn:
        raise no_jvm(self._java_class)


class JvmView:
    _id = "view"

    def __init__(self, session: Any) -> None:
        self._imports = list(IMPORTS)
        self._gateway_client = Members("py4j.GatewayClient", send_command=self._send_command)

        static = [
            _system(),
            Members("java.lang.Class", forName=self._class_for_name),
            Members("java.sql.DriverManager", getConnection=functools.partial(Connection, session)),
            Members("org.apache.spark.api.python.PythonUtils", toSeq=JavaList, toArray=JavaList, toScalaMap=JavaMap),
            delta.table_class(),
            *log4j.classes(),
            *sql.classes(session),
        ]
        self._classes: dict[str, Any] = {
            "java.util.ArrayList": JavaList,
            "java.util.HashMap": JavaMap,
            "java.util.Properties": JavaMap,
            **streams.CLASSES,
            **metrics.CLASSES,
            **hadoop.classes(session),
            **{members._java_class: members for members in static},
        }

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)

        for pattern in reversed(self._imports):
            package, _, last = pattern.rpartition(".")
            if last == name or (last == "*" and f"{package}.{name}" in self._classes):
                return self._find(f"{package}.{name}")
        return self._find(name)

    def _find(self, path: str) -> Any:
        return self._classes.get(path) or Package(self, path)

    def _import(self, pattern: str) -> None:
        self._imports.append(pattern)

    def _send_command(self, command: str) -> str:
        """py4j's `java_import` sends the lines `j`, `i`, the view's id and the name. `yv` is its word for done."""
        if not command.startswith("j\ni\n"):
            raise no_jvm("gateway of py4j")
        self._import(command.split("\n")[3])
        return "yv"

    def _class_for_name(self, name: str) -> Any:
        if name not in self._classes and not name.startswith(BUILT_IN_DRIVERS):
            raise java_error("java.lang.ClassNotFoundException", str(no_jvm(f"class {name}")))
        return Members(name).getClass()


def _system() -> Members:
    def get_property(key: str, default: str | None = None) -> Any:
        of_process: Any = {"user.name": getpass.getuser, "user.dir": os.getcwd, "java.io.tmpdir": tempfile.gettempdir}
        return system_properties.get(key, of_process[key]() if key in of_process else default)

    return Members(
        "java.lang.System",
        getProperty=get_property,
        setProperty=system_properties.put,
        clearProperty=lambda key: system_properties.pop(key, None),
        getenv=os.environ.get,
        currentTimeMillis=lambda: time.time_ns() // 1_000_000,
        gc=lambda: None,
    )


def gateway(view: JvmView) -> Members:
    return Members(
        "py4j.JavaGateway",
        jvm=view,
        new_array=lambda _class, length: JavaList([None] * length),
        detach=lambda _object: None,
        shutdown=lambda: None,
        close=lambda: None,
    )
