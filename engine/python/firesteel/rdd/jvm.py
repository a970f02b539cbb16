"""What scripts reach into the JVM for: a logger of log4j, JDBC connections, and Hadoop's settings."""

from __future__ import annotations

import sys
import time
from functools import cache, partial, partialmethod
from typing import Any, NoReturn

from ..driver_manager import Connection, Properties

LEVELS = ("ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF")


class Names:
    """A package or an object of the JVM, with those of its members that exist here."""

    def __init__(self, path: str, /, **members: Any) -> None:
        vars(self).update(members, _path=path)

    def __getattr__(self, name: str) -> NoReturn:
        raise AttributeError(
            f"there is no JVM here, and so no {vars(self).get('_path')}.{name}\n"
            "hint: settings go into SparkSession.builder.config; Python's os and fsspec list and delete files"
        )


class Logger:
    def __init__(self, name: str) -> None:
        self._name, self._level = name, None if name else "INFO"

    def setLevel(self, level: str) -> None:
        self._level = level

    def _log(self, level: str, message: object, *_: object) -> None:
        if LEVELS.index(level) >= LEVELS.index(self._level or logger()._level or "INFO"):
            print(time.strftime("%y/%m/%d %H:%M:%S"), level, f"{self._name or 'root'}: {message}", file=sys.stderr)

    trace, debug, info = partialmethod(_log, "TRACE"), partialmethod(_log, "DEBUG"), partialmethod(_log, "INFO")
    warn, error, fatal = partialmethod(_log, "WARN"), partialmethod(_log, "ERROR"), partialmethod(_log, "FATAL")


@cache
def _logger(name: str) -> Logger:
    return Logger(name)


def logger(name: str = "") -> Logger:
    return _logger(name)


def _driver_class(name: str) -> Names:
    if not name.startswith(("org.postgresql.", "com.mysql.", "org.mariadb.")):
        raise AttributeError(f"there is no JVM here, and so no class {name}")
    return Names(name)


def packages(session: Any) -> Names:
    """`sc._jvm`"""
    path, loggers = "org.apache.log4j", {"getLogger": logger, "getRootLogger": logger}
    classes = {name: Names(f"{path}.{name}", **loggers) for name in ("LogManager", "Logger")}
    log4j = Names(path, **classes, Level=Names(f"{path}.Level", **{level: level for level in LEVELS}))

    manager = Names("java.sql.DriverManager", getConnection=partial(Connection, session))
    lang = Names("java.lang", Class=Names("java.lang.Class", forName=_driver_class))
    java = Names(
        "java", lang=lang, sql=Names("java.sql", DriverManager=manager), util=Names("java.util", Properties=Properties)
    )
    return Names("_jvm", java=java, org=Names("org", apache=Names("org.apache", log4j=log4j)))


def context(session: Any) -> Names:
    """`sc._jsc`"""
    settings = Names(
        "hadoopConfiguration()",
        set=lambda key, value: session.conf.set(f"spark.hadoop.{key}", value),
        get=lambda key, default=None: session.conf.get(f"spark.hadoop.{key}", default),
    )
    return Names("_jsc", hadoopConfiguration=lambda: settings)
