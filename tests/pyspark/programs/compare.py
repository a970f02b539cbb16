"""Finds the differences between two answers to a program."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from .engines import Answer
from .known import normalized
from .tree import Program, Statement


@dataclass(frozen=True)
class Difference:
    statement: Statement
    category: str
    """`rows`, `types`, `names`, `text`, or `error` and its condition."""
    detail: str
    column: str = ""


def first_unequal(expected: list[str], found: list[str]) -> str:
    ours = [line for line in found if found.count(line) > expected.count(line)]
    theirs = [line for line in expected if expected.count(line) > found.count(line)]
    return f"Spark: {theirs[:3]}, here: {ours[:3]}" if ours or theirs else "the order differs"


def between(statement: Statement, expected: str, found: str) -> Difference:
    theirs, ours = ([line.split("\t") for line in text.split("\n")[:-1]] for text in (expected, found))
    detail = first_unequal(expected.split("\n"), found.split("\n"))
    if not theirs or not ours or not all(re.search(r"\S: \w", text.split("\n")[0]) for text in (expected, found)):
        return Difference(statement, "text", detail)
    names = [[field.rpartition(": ")[0] for field in table[0]] for table in (theirs, ours)]
    if names[0] != names[1]:
        return Difference(statement, "names", f"Spark: {names[0]}, here: {names[1]}")
    for name, their_field, our_field in zip(names[0], theirs[0], ours[0], strict=True):
        if their_field != our_field:
            return Difference(statement, "types", f"Spark: {their_field}, here: {our_field}", name)
    if len(theirs) != len(ours):
        return Difference(statement, "rows", f"{len(ours) - 1} rows for {len(theirs) - 1}. {detail}")
    for index, name in enumerate(names[0]):
        cells = [sorted(row[index] for row in table[1:]) for table in (theirs, ours)]
        if cells[0] != cells[1]:
            return Difference(statement, "rows", f"{name}: {first_unequal(*cells)}", name)
    return Difference(statement, "rows", detail)


def differences(program: Program, expected: Answer, found: Answer) -> Iterator[Difference]:
    """A statement that fails on Spark is not compared: whether a plan meets an error is the planner's choice."""
    commands: list[str] = []
    for (statement, line), theirs, ours in zip(program.rendered(), expected, found, strict=True):
        if ours.error and not theirs.error:
            yield Difference(statement, f"error {ours.error.split(':')[0]}", ours.error)
        elif ours.printed != theirs.printed and not theirs.error:
            their_text = normalized(theirs.printed, line, commands)
            our_text = normalized(ours.printed, line, commands)
            if our_text != their_text:
                yield between(statement, their_text, our_text)
        if not statement.is_action:
            if theirs.error or ours.error:
                return
            commands.append(line)


def compared_actions(program: Program, expected: Answer) -> int:
    count = 0
    for (statement, _), outcome in zip(program.rendered(), expected, strict=True):
        if outcome.error and not statement.is_action:
            break
        count += statement.is_action and not outcome.error
    return count
