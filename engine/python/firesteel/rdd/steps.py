"""What methods of RDDs do with the elements of one partition, where that is more than a line."""

from __future__ import annotations

import functools
import shlex
import subprocess
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from typing import Any

from pyspark.errors import PySparkRuntimeError

from firesteel.rdd.shuffle import Binary, Unary


def counted(elements: Iterator[Any]) -> list[int]:
    return [sum(1 for _ in elements)]


def reduced(f: Binary, elements: Iterator[Any]) -> Iterator[Any]:
    for first in elements:
        yield functools.reduce(f, elements, first)


def first(count: int, elements: Iterator[Any]) -> Iterator[Any]:
    return islice(elements, count)


def gathered(count: int, partition: int, elements: Iterator[Any]) -> Iterator[tuple[int, Any]]:
    return ((partition % count, element) for element in elements)


def each(f: Unary, elements: Iterator[Any]) -> None:
    for element in elements:
        f(element)


def exhausted(f: Callable[[Iterator[Any]], Any], elements: Iterator[Any]) -> Iterator[Any]:
    """A generator does its work only when somebody reads it."""
    result = f(elements)
    if isinstance(result, Iterable):
        for _ in result:
            pass
    yield from ()


def appended(values: list[Any], value: Any) -> list[Any]:
    values.append(value)
    return values


def through(command: str, env: dict[str, str], check_code: bool, elements: Iterator[Any]) -> Iterator[str]:
    """The lines that a program writes when it reads the elements as lines."""
    failures: list[BaseException] = []

    def feed(stdin: Any) -> None:
        try:
            # A program such as `head` need not read all.
            with suppress(BrokenPipeError), stdin:
                for element in elements:
                    stdin.write(str(element).rstrip("\n").encode() + b"\n")
        except BaseException as error:  # noqa: BLE001
            failures.append(error)

    process = subprocess.Popen(shlex.split(command), env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
    feeder = threading.Thread(target=feed, args=[process.stdin], daemon=True)
    feeder.start()
    try:
        yield from (line.rstrip(b"\n").decode() for line in process.stdout or ())
        code = process.wait()
    finally:
        process.kill()
        process.wait()
        feeder.join()
    if failures:
        raise failures[0]
    if check_code and code:
        facts = {"func_name": command, "error_code": str(code)}
        raise PySparkRuntimeError(errorClass="PIPE_FUNCTION_EXITED", messageParameters=facts)
