"""Tells how Firesteel's answer to an input differs from Spark's."""

import re
from dataclasses import dataclass
from itertools import zip_longest

from programs.engines import Answer

# What begins the line of a value that has failed, among others that have not.
RAISES = "raises "


@dataclass(frozen=True)
class Difference:
    kind: str
    """`schema`, `rows`, `no error`, or `refused` with the gist of the error."""
    spark: str
    here: str

    @property
    def is_silent(self) -> bool:
        return not self.kind.startswith("refused")


def answer_lines(answer: Answer) -> list[str]:
    error = next((outcome.error for outcome in answer if outcome.error), None)
    return [RAISES + error] if error else answer[-1].printed.split("\n")[:-1]


def between_lines(theirs: str, ours: str) -> Difference | None:
    """Where both fail, the errors are not compared: the job ends either way."""
    if ours.startswith(RAISES):
        condition, _, message = ours.removeprefix(RAISES).partition(": ")
        gist = re.sub(r"\[[A-Z_.]+\] |\d+|'[^']*'|\"[^\"]*\"", "", message)[:70] if "UNSUPPORTED" in condition else ""
        return None if theirs.startswith(RAISES) else Difference(f"refused {condition} {gist}".strip(), theirs, ours)
    if theirs.startswith(RAISES):
        return Difference("no error", theirs, ours)
    if theirs == ours:
        return None
    is_schema = theirs.startswith("struct<") and theirs.partition(" {")[0] != ours.partition(" {")[0]
    return Difference("schema" if is_schema else "rows", theirs, ours)


def difference(expected: Answer, found: Answer) -> Difference | None:
    """The first silent one, or else the first loud one."""
    theirs, ours = answer_lines(expected), answer_lines(found)
    if any(outcome.error for outcome in (*expected, *found)):
        return between_lines(theirs[0], ours[0])
    pairs = zip_longest(theirs, ours, fillvalue="no row")
    differences = [each for pair in pairs if (each := between_lines(*pair))]
    return max(differences, key=lambda each: each.is_silent, default=None)
