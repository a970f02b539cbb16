"""The table in tests/suites.toml: which suite has a test, and which suites a change touches."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

import tomllib

CORE = "core"
CLUSTER_BINARY = "firesteel-tests::cluster"
CLUSTER_SOURCES = "tests/tests/cluster"


class RunError(Exception):
    """The run cannot go on. The hint names a way out."""

    def __init__(self, message: str, hint: str) -> None:
        super().__init__(message)
        self.hint = hint


class TestId(NamedTuple):
    """A test as nextest names it: `firesteel-engine::engine`, `spilling::a_sort_spills`."""

    binary: str
    name: str

    def __str__(self) -> str:
        return f"{self.binary} {self.name}"


@dataclass(frozen=True)
class Suite:
    name: str
    about: str
    budget_cpu_seconds: int
    prefixes: tuple[str, ...]
    paths: tuple[str, ...]
    tools: tuple[str, ...]
    long_tools: tuple[str, ...]


def parse_suite(name: str, keys: dict[str, Any]) -> Suite:
    required = {"about", "budget"}
    known = required | {"tests", "cluster", "paths", "tools", "long_tools"}
    if wrong := sorted((keys.keys() - known) | (required - keys.keys())):
        raise RunError(
            f"tests/suites.toml: [{name}] lacks or does not take {', '.join(wrong)}", "its first lines list the keys"
        )

    cluster = keys.get("cluster", [])
    own_sources = {f"{CLUSTER_SOURCES}/{prefix.partition('::')[0]}.rs" for prefix in cluster}
    tools = keys.get("tools", [])
    own_sources |= {f"scripts/get-{tool.split()[0]}.sh" for tool in tools}
    return Suite(
        name=name,
        about=keys["about"],
        budget_cpu_seconds=keys["budget"],
        prefixes=(*keys.get("tests", []), *(f"{CLUSTER_BINARY} {prefix}" for prefix in cluster)),
        paths=(*keys.get("paths", []), *sorted(own_sources)),
        tools=tuple(tools),
        long_tools=tuple(keys.get("long_tools", [])),
    )


class SuiteTable:
    def __init__(self, text: str) -> None:
        try:
            tables = tomllib.loads(text)
        except tomllib.TOMLDecodeError as error:
            raise RunError(f"tests/suites.toml: {error}", "it has to be TOML") from error

        self.suites = [parse_suite(name, keys) for name, keys in tables.items()]
        self.core = self.named(CORE)

        self.owners: dict[str, Suite] = {}
        for suite in self.suites:
            for prefix in suite.prefixes:
                if other := self.owners.get(prefix):
                    raise RunError(f"{other.name} and {suite.name} both have `{prefix}`", "a test has one suite")
                self.owners[prefix] = suite

    def named(self, name: str) -> Suite:
        for suite in self.suites:
            if suite.name == name:
                return suite
        raise RunError(f"there is no suite {name}", f"the suites are {', '.join(each.name for each in self.suites)}")

    def prefix_of(self, test: TestId) -> str | None:
        """The longest prefix decides, so one suite can take single tests out of another's module."""
        text = str(test)
        return max((prefix for prefix in self.owners if text.startswith(prefix)), key=len, default=None)

    def assign(self, tests: Iterable[TestId]) -> dict[TestId, Suite]:
        """The suite of each test. No test may be without one, because no run would have it."""
        prefixes = {test: self.prefix_of(test) for test in tests}
        if unassigned := [f"\n  {test}" for test, prefix in prefixes.items() if prefix is None]:
            raise RunError(
                f"these tests belong to no suite:{''.join(unassigned)}",
                "add a prefix of their names to tests/suites.toml",
            )
        return {test: self.owners[prefix] for test, prefix in prefixes.items() if prefix is not None}

    def touched_by(self, files: Sequence[str]) -> dict[str, str]:
        """The names of the suites that have one of these files below their paths, each with the first such file."""
        touched = {}
        for suite in self.suites:
            if found := [file for file in files if any(is_below(file, path) for path in suite.paths)]:
                touched[suite.name] = found[0]
        return touched

    def without_suite(self, files: Sequence[str]) -> list[str]:
        """The files for which no suite is chosen, such as helpers that all tests share. The core checks Markdown."""
        return [file for file in files if not file.endswith(".md") and not self.touched_by([file])]

    def tools_of(self, suites: Iterable[Suite], is_long: bool) -> list[str]:
        """Every suite may use the tools of the core."""
        tools = list(self.core.tools)
        for suite in suites:
            tools += suite.tools
            tools += suite.long_tools if is_long else ()
        return list(dict.fromkeys(tools))


def is_below(file: str, path: str) -> bool:
    names = file.split("/")
    patterns = path.split("/")
    return len(names) >= len(patterns) and all(map(fnmatchcase, names, patterns))


@dataclass(frozen=True)
class Selection:
    """The tests of these suites. Filters and binaries narrow that down, where there are any."""

    suites: tuple[Suite, ...]
    filters: tuple[str, ...] = ()
    binaries: tuple[str, ...] = ()

    @property
    def is_narrowed(self) -> bool:
        return bool(self.filters or self.binaries)

    def has(self, test: TestId, suite: Suite) -> bool:
        has_name = not self.filters or any(text in test.name for text in self.filters)
        has_binary = not self.binaries or test.binary.rpartition("::")[2] in self.binaries
        return suite in self.suites and has_name and has_binary

    def take(self, assigned: dict[TestId, Suite]) -> dict[TestId, Suite]:
        return {test: suite for test, suite in assigned.items() if self.has(test, suite)}
