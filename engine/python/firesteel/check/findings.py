"""What a file uses, and what is found about it."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any, Literal

# "unknown" is what cannot be told from the source. It never counts as a part that runs.
Severity = Literal["refused", "warning", "unknown"]
# Stands for a computed part of a text, so that the rest can often be parsed.
PLACEHOLDER = "computed__"


@dataclass(frozen=True)
class Place:
    file: str
    # From 1. In a notebook it counts within the cell.
    line: int = 1
    cell: int | None = None

    def below(self, lines: int) -> Place:
        return Place(self.file, self.line + lines, self.cell)

    def __str__(self) -> str:
        return f"{self.file}:{self.line}" if self.cell is None else f"{self.file}, cell {self.cell}, line {self.line}"


@dataclass(frozen=True)
class Finding:
    severity: Severity
    message: str
    place: Place


@dataclass(frozen=True)
class EngineQuestion:
    place: Place
    # A `Question` of engine/src/spark/check.rs.
    fields: dict[str, Any]
    # Whether the engine may get another text than this one, so that an error of the parser means nothing.
    is_uncertain: bool = False
    # Whether the lines of its text are lines of the file.
    has_own_lines: bool = True


@dataclass(frozen=True)
class PythonUse:
    place: Place
    # "import" or "call" for a name of PySpark. Otherwise what the path starts from, such as "_jvm" or "SparkContext".
    root: str
    path: tuple[str, ...]
    # Whether the script catches its failure, as it does when it probes for a class.
    is_guarded: bool = False


@dataclass
class Uses:
    """Of all files together, because one file may register what another uses."""

    questions: list[EngineQuestion] = field(default_factory=list)
    python: list[PythonUse] = field(default_factory=list)
    findings: list[Finding] = field(default_factory=list)
    registered_functions: set[str] = field(default_factory=set)
    java_imports: set[str] = field(default_factory=set)
    registers_formats: bool = False
