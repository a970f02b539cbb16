"""Pairs the columns of two schemas by name, and says how the schemas differ. Pure."""

from __future__ import annotations

import difflib
from dataclasses import dataclass, field

from pyspark.sql.types import ArrayType, DataType, MapType, StringType, StructType

from firesteel.compare.results import SkippedColumn
from firesteel.own_command import CommandError


@dataclass(frozen=True)
class ColumnPair:
    name: str
    index_in_a: int
    index_in_b: int
    # The type that both sides are compared in.
    data_type: DataType


@dataclass
class SchemaMatch:
    pairs: list[ColumnPair] = field(default_factory=list)
    differences: list[str] = field(default_factory=list)
    skipped: list[SkippedColumn] = field(default_factory=list)


def find_column(name: str, names: list[str], flag: str) -> int:
    """As in Spark's SQL, letter case does not count unless two names need it."""
    for found in ([n == name for n in names], [n.lower() == name.lower() for n in names]):
        if any(found):
            return found.index(True)

    meant = difflib.get_close_matches(name, names, n=1)
    hint = f"did you mean {meant[0]}?" if meant else f"it can name {', '.join(names)}"
    raise CommandError(f"{flag} names {name}, which is not among the compared columns", hint)


def _partners(names_a: list[str], names_b: list[str]) -> dict[int, int]:
    partners: dict[int, int] = {}
    for spelling in (str, str.lower):
        free: dict[str, list[int]] = {}
        for index in sorted(set(range(len(names_b))) - set(partners.values())):
            free.setdefault(spelling(names_b[index]), []).append(index)

        for index, name in enumerate(names_a):
            if index not in partners and free.get(spelling(name)):
                partners[index] = free[spelling(name)].pop(0)
    return partners


def _is_nested(data_type: DataType) -> bool:
    return isinstance(data_type, (ArrayType, MapType, StructType))


def match_schemas(a: StructType, b: StructType, ignored: list[str]) -> SchemaMatch:
    """Nullability is left out, because most formats do not keep it."""
    all_names = a.names + b.names
    ignored_names = {all_names[find_column(name, all_names, "--ignore")] for name in ignored}
    partners = _partners(a.names, b.names)
    match = SchemaMatch()

    for index, column in enumerate(a.fields):
        partner = b.fields[partners[index]] if index in partners else None
        if column.name in ignored_names or (partner is not None and partner.name in ignored_names):
            match.skipped.append(SkippedColumn(column.name, "named by --ignore"))
            continue
        if partner is None:
            match.differences.append(f"Only A has the column {column.name}.")
            continue
        if partner.name != column.name:
            match.differences.append(f"The column {column.name} is spelt {partner.name} in B.")

        type_a = column.dataType.simpleString()
        type_b = partner.dataType.simpleString()
        if type_a == type_b:
            match.pairs.append(ColumnPair(column.name, index, partners[index], column.dataType))
            continue

        match.differences.append(f"The column {column.name} is {type_a} in A and {type_b} in B.")
        if _is_nested(column.dataType) or _is_nested(partner.dataType):
            match.skipped.append(SkippedColumn(column.name, "its types differ"))
        else:
            match.pairs.append(ColumnPair(column.name, index, partners[index], StringType()))

    for name in (name for index, name in enumerate(b.names) if index not in partners.values()):
        if name in ignored_names:
            match.skipped.append(SkippedColumn(name, "named by --ignore"))
        else:
            match.differences.append(f"Only B has the column {name}.")

    order_in_b = sorted(match.pairs, key=lambda pair: pair.index_in_b)
    if order_in_b != match.pairs:
        match.differences.append(f"B has its columns in another order: {', '.join(p.name for p in order_in_b)}.")
    return match


def partition_difference(a: list[str] | None, b: list[str] | None) -> list[str]:
    """`None` stands for a table that does not tell its partition columns."""
    if a is None or b is None or a == b:
        return []

    def described(columns: list[str]) -> str:
        return f"partitioned by {', '.join(columns)}" if columns else "not partitioned"

    return [f"A is {described(a)}, and B is {described(b)}."]
