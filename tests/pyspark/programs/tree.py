"""A program as a tree of text, which knows the edits that make it smaller and keep its answer unique."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

NAME = re.compile(r"\b[a-z]+\d+\b")
# The DataFrame that a statement assigns, or the path, table or view that it writes.
TARGET = re.compile(r"^(\w+) = |\b((?:path|stored|view)\d+)\b")


@dataclass(frozen=True, eq=False)
class Edit:
    """Replaces every node that refers to it by that node's `simpler`."""

    defines: frozenset[str] = frozenset()
    """Names that later statements can no longer use after the edit."""


@dataclass(frozen=True, eq=False)
class Node:
    parts: Sequence["Text"]
    separator: str = ""
    simpler: Mapping[Edit, "Text"] = field(default_factory=dict)


Text = Node | str
Edits = frozenset[Edit]


def text(*parts: Text) -> Node:
    return Node(parts)


def listed(parts: Sequence[Text], separator: str = ", ") -> Node:
    return Node(parts, separator)


def optional(part: Text, edit: Edit | None = None) -> Node:
    return Node([part], simpler={edit or Edit(): ""})


def defining(*names: str) -> Edit:
    return Edit(frozenset(names))


def halved(parts: Sequence[Text]) -> Node:
    """A list of which halves, quarters and so on can be left out."""
    if len(parts) == 1:
        return optional(parts[0])
    middle = len(parts) // 2
    return optional(listed([halved(parts[:middle]), halved(parts[middle:])]))


def render(node: Text, edits: Edits = frozenset()) -> str:
    if isinstance(node, str):
        return node
    for edit, simpler in node.simpler.items():
        if edit in edits:
            return render(simpler, edits)
    return node.separator.join(filter(None, (render(part, edits) for part in node.parts)))


def walk(node: Text, edits: Edits, depth: int = 0) -> Iterator[tuple[Edit, int]]:
    """The edits of the nodes that `edits` leave, applied or not, each with the number of editable nodes above it."""
    if isinstance(node, str):
        return
    for edit, simpler in node.simpler.items():
        if edit in edits:
            yield edit, depth
            yield from walk(simpler, edits, depth)
            return
    for edit in node.simpler:
        yield edit, depth
    for part in node.parts:
        yield from walk(part, edits, depth + bool(node.simpler))


def lineage(code: str, commands: Sequence[str]) -> list[str]:
    """Those of the earlier `commands` from which the names in `code` get their rows, the last one first."""
    needed = set(NAME.findall(code))
    found = []
    for command in reversed(commands):
        target = TARGET.search(command)
        if target and (target[1] or target[2]) in needed:
            needed.update(NAME.findall(command))
            found.append(command)
    return found


@dataclass(frozen=True)
class Statement:
    node: Node
    is_action: bool
    """It prints, and changes nothing that later statements see."""


@dataclass(frozen=True)
class Program:
    statements: Sequence[Statement]
    edits: Edits = frozenset()

    def edited(self, *edits: Edit) -> "Program":
        return Program(self.statements, self.edits.union(edits))

    def rendered(self) -> list[tuple[Statement, str]]:
        pairs = ((statement, render(statement.node, self.edits)) for statement in self.statements)
        return [(statement, line) for statement, line in pairs if line]

    def lines(self) -> list[str]:
        return [line for _, line in self.rendered()]

    def uses_only_defined_names(self) -> bool:
        lost: set[str] = set()
        for statement in self.statements:
            if not lost.isdisjoint(NAME.findall(render(statement.node, self.edits))):
                return False
            for edit, _ in walk(statement.node, self.edits):
                if edit in self.edits:
                    lost |= edit.defines
        return True
