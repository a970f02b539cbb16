"""Accepted differences from Spark, each as a normalization of both answers. docs/reference/differences.md lists them.

The generator avoids those that no normalization can express (README.md).
"""

import re
import struct
from collections.abc import Callable, Sequence
from typing import NamedTuple

from .tree import lineage

WRITES_ORC = r'\.write\.format\("orc"\)'
MAP_ENTRY = r"\w* -> (?:-?\d+|null|NULL)"
JSON_ENTRY = r'"\w*":(?:-?\d+|null)'


class Known(NamedTuple):
    cause: str
    """A regular expression for the action, or for a statement from which its rows come."""
    value: str
    """A regular expression for what is printed differently."""
    replacement: str | Callable[[re.Match[str]], str]
    is_for_rows_only: bool = True
    """It applies to the prelude's `show`, and not to other text such as that of `DataFrame.show`."""


def sorted_entries(separator: str) -> Callable[[re.Match[str]], str]:
    return lambda match: "{" + separator.join(sorted(match[0][1:-1].split(separator))) + "}"


def as_float32(text: str) -> float:
    return float(struct.unpack("f", struct.pack("f", float(text)))[0])


def without_spare_digit(match: re.Match[str]) -> str:
    """Changes only the nine digits of a float that eight digits identify."""
    value = as_float32(match[0])
    shorter = re.sub(r"E\+0?", "E", f"{value:.7E}")
    is_float = float(f"{value:.8E}") == float(match[0])
    return shorter if is_float and as_float32(shorter) == value else match[0]


KNOWN = [
    # Spark cuts a character beyond U+FFFF in two, and prints the half as a question mark.
    Known(r'format_string\("%,d %\.2s"', r"('(?:-?[\d,]+|null) [^'😀])😀'", r"\1?'"),
    # Spark sorts a map that it writes to ORC.
    Known(WRITES_ORC, rf"\{{{MAP_ENTRY}(, {MAP_ENTRY})+\}}", sorted_entries(", "), is_for_rows_only=False),
    Known(
        WRITES_ORC, rf'\{{(?=[^{{}}]*"a":){JSON_ENTRY}(,{JSON_ENTRY})+\}}', sorted_entries(","), is_for_rows_only=False
    ),
    # Spark loses the sign of a zero in ORC.
    Known(WRITES_ORC, r"(?<=[\t\n])-0\.0(?=[\t\n])", "0.0"),
    # Spark moves the ten days that the change from the Julian calendar left out.
    Known(WRITES_ORC, r"\b1582-10-(0[5-9]|1[0-4])(?!\d)", "1582-10-15"),
    # Java 17 prints a float with one digit more.
    Known(r'"float"', r"\b\d\.\d{8}E[12]?\d\b", without_spare_digit),
]


def normalized(printed: str, action: str, commands: Sequence[str]) -> str:
    """`commands` are the statements before the action that are no actions."""
    causes = "\n".join([*lineage(action, commands), action])
    prints_rows = action.startswith(("show(", "attempt("))
    for known in KNOWN:
        if re.search(known.cause, causes) and (prints_rows or not known.is_for_rows_only):
            printed = re.sub(known.value, known.replacement, printed)
    if not prints_rows or action.endswith("ordered=True)"):
        return printed

    # `show` has sorted the rows by their text, which may have changed.
    header, *rows = printed.removesuffix("\n").split("\n")
    return "\n".join([header, *sorted(rows), ""])
