"""Random expressions over the columns of a DataFrame."""

import functools
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass

from .chance import Chance
from .tree import Edit, Node, Text, text
from .vocabulary import HOLE, NESTED, TYPES, Form, constants, forms

Columns = Mapping[str, str]
"""The kind of each column, by its name."""

# Java also matches the empty text between the halves of an emoji, so these calls get text without one.
COUNTS_EMPTY_MATCHES = re.compile(r'F\.(regexp_count|split)\(.*"(\\\\d\*|a\*\?)"')


@functools.lru_cache(maxsize=64)
def usable(role: str, kinds: frozenset[str], raises: tuple[str, ...]) -> list[Form]:
    return [form for form in forms()[role] if form.raises in raises and form.arguments <= kinds]


def of_kind(columns: Columns, *kinds: str) -> list[str]:
    return [name for name, kind in columns.items() if kind in kinds]


def without_emoji(value: Node) -> Node:
    return text("F.replace(", value, ', F.lit("😀"), F.lit("é"))')


@dataclass
class Expressions:
    chance: Chance
    columns: Columns
    ansi: bool

    def form(
        self, role: str, results: Collection[str] | None = None, raising: bool = False, needs: str = ""
    ) -> Form | None:
        """A form for whose arguments there are columns. Each line is as likely as any other."""
        safe, unsafe = (("",), ("!", "?")) if self.ansi else (("", "!"), ("?",))
        lines: dict[str, dict[str, Form]] = {}
        for form in usable(role, frozenset(self.columns.values()), unsafe if raising else safe):
            if (results is None or form.result in results) and needs in form.template:
                lines.setdefault(form.line, {})[form.template] = form
        if not lines:
            return None
        instances = lines[self.chance.pick(lines)]
        return instances[self.chance.pick(instances)]

    def fill(self, form: Form, depth: int, window: Text = "", inner: Columns | None = None) -> Node:
        parts: list[Text] = []
        for index, piece in enumerate(HOLE.split(form.template)):
            if index % 2 == 0:
                before, over, after = piece.partition("$OVER")
                parts += [before, window if over else "", after]
            elif piece in TYPES:
                parts.append(self.value(piece, depth, may_be_literal=any(isinstance(part, Node) for part in parts)))
            elif piece[0] in "@^":
                parts.append(self.chance.pick(of_kind(inner if inner and piece[0] == "^" else self.columns, piece[1:])))
            else:
                parts.append(self.chance.pick(constants().get(piece) or piece.split("|")))
        if COUNTS_EMPTY_MATCHES.match("".join(part for part in parts if isinstance(part, str))):
            parts = [without_emoji(part) if isinstance(part, Node) else part for part in parts]
        return text(*parts)

    def value(self, kind: str, depth: int, may_be_literal: bool = False) -> Node:
        names = of_kind(self.columns, kind)
        if names and may_be_literal and kind not in NESTED and self.chance.percent(25):
            return self.literal(kind)
        leaf = text(f'F.col("{self.chance.pick(names)}")') if names else self.literal(kind)
        form = self.form("scalar", [kind]) if not names or (depth > 0 and self.chance.percent(25)) else None
        return Node([self.fill(form, depth - 1)], simpler={Edit(): leaf}) if form else leaf

    def literal(self, kind: str) -> Node:
        value = "None" if kind in NESTED or self.chance.percent(8) else self.chance.pick(constants()[kind])
        if kind == "ntz" and value != "None":
            # lit() takes every datetime for an instant.
            value = value.removeprefix("wall(").removesuffix(")")
        is_plain = value != "None" and TYPES[kind] in ("boolean", "int", "double", "string", "date", "timestamp")
        return text(f"F.lit({value})" if is_plain else f'F.lit({value}).cast("{TYPES[kind]}")')

    def any(self, role: str = "scalar", results: Collection[str] | None = None, window: Text = "") -> tuple[Node, str]:
        """An expression and its kind."""
        form = self.form(role, results, needs="$OVER" if window else "")
        if form is None:
            kind = self.chance.pick(results or ["int"])
            return self.literal(kind), kind
        return self.fill(form, 1, window), form.result

    def condition(self) -> Node:
        return self.any(results=["bool"])[0]
