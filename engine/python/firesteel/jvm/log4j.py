"""The loggers of log4j and SLF4J. They write to standard error."""

from __future__ import annotations

import sys
import time
from functools import cache, partialmethod

from firesteel.jvm.objects import JavaObject, Members

LEVELS = ("ALL", "TRACE", "DEBUG", "INFO", "WARN", "ERROR", "FATAL", "OFF")


class Level(str):
    toString = name = str.__str__


class Logger(JavaObject):
    _java_class = "org.apache.log4j.Logger"

    def __init__(self, name: str) -> None:
        self._name = name
        self._level = None if name else Level("INFO")

    def getName(self) -> str:
        return self._name or "root"

    def setLevel(self, level: str) -> None:
        self._level = Level(level)

    def getLevel(self) -> Level:
        return self._level or logger().getLevel()

    getEffectiveLevel = getLevel

    def isEnabledFor(self, level: str) -> bool:
        return LEVELS.index(level) >= LEVELS.index(self.getLevel())

    def log(self, level: str, message: object, *arguments: object) -> None:
        if self.isEnabledFor(level):
            for argument in arguments:
                message = str(message).replace("{}", str(argument), 1)
            print(time.strftime("%y/%m/%d %H:%M:%S"), level, f"{self.getName()}: {message}", file=sys.stderr)

    trace, debug, info = partialmethod(log, "TRACE"), partialmethod(log, "DEBUG"), partialmethod(log, "INFO")
    warn, error, fatal = partialmethod(log, "WARN"), partialmethod(log, "ERROR"), partialmethod(log, "FATAL")
    isDebugEnabled = partialmethod(isEnabledFor, "DEBUG")
    isInfoEnabled = partialmethod(isEnabledFor, "INFO")


@cache
def _logger(name: str) -> Logger:
    return Logger(name)


def logger(name: str = "") -> Logger:
    return _logger(name)


def _to_level(name: str, default: str = "DEBUG") -> Level:
    return Level(name.upper() if name.upper() in LEVELS else default)


def classes() -> list[Members]:
    factories = ["org.slf4j.LoggerFactory", "org.apache.log4j.Logger"]
    levels = {level: Level(level) for level in LEVELS}
    found = []
    for package in ("org.apache.log4j", "org.apache.logging.log4j"):
        factories.append(f"{package}.LogManager")
        found.append(Members(f"{package}.Level", toLevel=_to_level, valueOf=_to_level, **levels))

    configurator = Members(
        "org.apache.logging.log4j.core.config.Configurator",
        setRootLevel=logger().setLevel,
        setLevel=lambda name, level: logger(name).setLevel(level),
    )
    return [*found, configurator, *(Members(name, getLogger=logger, getRootLogger=logger) for name in factories)]
