"""An input is a small table of cells, and the choices that say how it is written down and read."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace

from programs.chance import Chance


@dataclass(frozen=True)
class Column:
    name: str
    cells: tuple[str, ...]
    type: str = "STRING"
    """The type that the column has if the input declares a schema."""
    spelling: str = ""
    """How a cell is written, such as in quotes. Each form has its own words, and the empty one is the plainest."""
    nesting: str = ""


@dataclass(frozen=True)
class Input:
    """Any column, row, mark or entry may be taken away, and what remains is still an input."""

    form: str
    columns: tuple[Column, ...]
    marks: tuple[str, ...]
    """What is irregular about each row."""
    settings: Mapping[str, str] = field(default_factory=dict)
    options: Mapping[str, str] = field(default_factory=dict)
    layout: Mapping[str, str] = field(default_factory=dict)
    """The choices that are neither settings nor options, such as the line break of a file."""
    subject: str = ""
    """The expression, where the form has one."""

    def rows(self) -> Iterator[tuple[str, list[tuple[Column, str]]]]:
        for index, mark in enumerate(self.marks):
            yield mark, [(column, column.cells[index]) for column in self.columns]

    def with_rows(self, indexes: list[int]) -> "Input":
        columns = tuple(replace(column, cells=tuple(column.cells[at] for at in indexes)) for column in self.columns)
        return replace(self, columns=columns, marks=tuple(self.marks[at] for at in indexes))


def some(chance: Chance, choices: Mapping[str, tuple[int, list[str]]]) -> dict[str, str]:
    """Takes each key with its percentage, and gives it one of its values."""
    drawn = {key: (chance.percent(share), chance.pick(values)) for key, (share, values) in choices.items()}
    return {key: value for key, (is_taken, value) in drawn.items() if is_taken}


def typo(chance: Chance, letters: str) -> str:
    """A mark that cuts a record short, or drops or inserts one character."""
    return f"{chance.pick(['cut', 'drop', 'insert'])} {chance.below(100)} {chance.pick(letters)}"


def with_typo(record: str, mark: str) -> str:
    if not mark.startswith(("cut ", "drop ", "insert ")):
        return record
    edit, percent, letter = mark.split(" ", 2)
    at = len(record) * int(percent) // 100
    return record[:at] + {"cut": "", "drop": record[at + 1 :], "insert": letter + record[at:]}[edit]


def sql_text(text: str) -> str:
    escaped = text.replace("\\", "\\\\").replace("'", "\\'")
    return "'" + "".join(f"\\u{ord(letter):04x}" if letter < " " else letter for letter in escaped) + "'"
