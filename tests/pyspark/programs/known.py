"""Differences from Spark that are accepted. Each is listed in docs/pyspark.md, or is an error of Spark's."""

import re
from typing import NamedTuple

from .shrink import Case


class Known(NamedTuple):
    reason: str
    difference: str
    """A regular expression for the category and the detail."""
    script: str
    """A regular expression for the shrunk program."""


KNOWN = [
    Known("Spark cuts a character beyond U+FFFF in two", r"^rows: .*Spark: .*\?", r'format_string\("[^"]*%\.\d+s'),
    Known(
        "Java matches the empty text between the halves of an emoji",
        r"^rows: (int\d+: |strings\d+: Spark: .*'\?', '\?')",
        r'(?s)😀.*(regexp_count|split)\(.{0,90}"(\\\\d\*|a\*\?)"',
    ),
    Known("Spark sorts a map that it writes to ORC", r'^(text|rows): .*\{(.* -> |"a":)', r"write\.format\(.orc.\)"),
    Known("Spark loses the sign of a zero in ORC", r"^rows: .*Spark: \['-?0\.0'.*here: \['-?0\.0'", r"format\(.orc.\)"),
    Known(
        "Spark moves a day that the Julian calendar lacks", r"^rows: .*1582-10-15.*here: .*1582-10-", r"format\(.orc.\)"
    ),
    Known(
        "Spark's CSV writer garbles a blank text that it trims only at the end",
        r"""^rows: .*Spark: .*[ ']\\+"\\.*here: """,
        r"write\.format\(.csv.\)\.options\((?![^)]*TrailingWhiteSpace=False)[^)]*LeadingWhiteSpace=False",
    ),
    Known(
        "Java 17 prints a float with one digit more",
        r"^rows: .*Spark: .*(\d\.\d{6})\d\d(E\d+).*here: .*\1\d\2",
        '"float"',
    ),
    Known(
        "Spark drops the sort below a limit where a correlated subquery refers to the view",
        r"^rows: ",
        r'(df\d+) = \w+\.orderBy\(.*\.limit\(\d+\)\n\1\.createOrReplaceTempView\("(\w+)"\)\n.*\n.*\(SELECT .* FROM \2 o"',
    ),
]


def explanation(case: Case) -> str | None:
    difference, script = f"{case.difference.category}: {case.difference.detail}", "\n".join(case.program.lines())
    matches = (known for known in KNOWN if re.search(known.difference, difference) and re.search(known.script, script))
    return next((known.reason for known in matches), None)
