"""Tables as records of CSV, JSON and XML, for files and for the functions that parse one record."""

import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from xml.sax.saxutils import escape, quoteattr

from programs.chance import Chance

from .cells import CLOCK_CHANGES, table
from .inputs import Column, Input, some, typo, with_typo

Cells = list[tuple[Column, str]]
Choices = Mapping[str, tuple[int, list[str]]]
ON, OFF = ["true"], ["false"]

SHARED_OPTIONS: Choices = {
    "mode": (15, ["DROPMALFORMED", "FAILFAST", "PERMISSIVE"]),
    "timeZone": (8, [*CLOCK_CHANGES, "+05:30"]),
    "locale": (5, ["de-DE", "fr-FR", "en-GB", "en-US"]),
}


@dataclass(frozen=True)
class Format:
    record: Callable[[Input, str, Cells], str]
    options: Choices
    spellings: dict[str, int]
    nestings: dict[str, int]
    marks: list[str]
    signs: str
    """The characters that mean something in the format."""


def csv_record(source: Input, mark: str, cells: Cells) -> str:
    separator, quote = source.options.get("sep", ","), source.options.get("quote") or '"'

    def value(column: Column, cell: str) -> str:
        is_special = separator in cell or quote in cell or "\n" in cell
        if column.spelling == "bare" or (not is_special and column.spelling in ("", "doubled")):
            return cell
        quoted = quote + cell.replace(quote, (quote if column.spelling == "doubled" else "\\") + quote) + quote
        return f" {quoted} " if column.spelling == "padded" else quoted

    values = [value(column, cell) for column, cell in cells]
    values = {"short": values[:-1], "long": [*values, "9"], "open": [*values, ""]}.get(mark, values)
    return ("#" if mark == "comment" else "") + separator.join(values)


def json_value(column: Column, cell: str) -> str:
    is_literal = re.fullmatch(r"true|false|null|NaN|-?Infinity|-?[0-9]+(\.[0-9]+)?([eE][-+]?[0-9]+)?", cell)
    is_bare = column.spelling == "bare" or (is_literal and column.spelling == "")
    value = cell if is_bare else json.dumps(cell, ensure_ascii=column.spelling == "ascii")
    shapes = {
        "struct": '{"x": %s, "y": 1}',
        "map": '{"k": %s, "l": null}',
        "array": "[%s, null]",
        "structs": '[{"x": %s}, {"y": 2}]',
    }
    return shapes.get(column.nesting, "%s") % value


def json_record(_: Input, mark: str, cells: Cells) -> str:
    members = [
        (column.name, json_value(replace(column, nesting="") if mark == "flat" else column, cell))
        for column, cell in cells
    ]
    members = {
        "short": members[1:],
        "long": [("more", '{"n": [1.50, {}]}'), *members],
        "reversed": members[::-1],
        "repeated": [*members, (members[0][0], members[-1][1])],
        "upper": [(name.upper(), value) for name, value in members],
    }.get(mark, members)
    key = "%s" if mark == "bare names" else '"%s"'
    record = "{" + ", ".join(f"{key % name}: {value}" for name, value in members) + "}"
    return {
        "list": f"[{record}, {record}]",
        "twice": f"{record} {record}",
        "comment": f"/* c */ {record}",
        "comma": record.replace("}", ",}", 1),
        "apostrophes": record.replace('"', "'"),
        "scalar": members[0][1] if members else "null",
    }.get(mark, record)


def xml_record(_: Input, mark: str, cells: Cells) -> str:
    def element(column: Column, cell: str) -> str:
        name = column.name.upper() if mark == "upper" else column.name
        spellings = {"cdata": f"<![CDATA[{cell}]]>", "padded": f"\n  {escape(cell)}\n", "bare": cell}
        text = spellings.get(column.spelling, escape(cell))
        shapes = {
            "struct": f"<{name}><x>{text}</x><y>1</y></{name}>",
            "map": f"<{name}><k>{text}</k><l/></{name}>",
            "array": f"<{name}>{text}</{name}><{name}>{text}</{name}>",
            "structs": f"<{name}><x>{text}</x></{name}><{name}><y>2</y></{name}>",
            "tagged": f'<{name} unit="m">{text}</{name}>',
        }
        return shapes.get("" if mark == "flat" else column.nesting, f"<{name}>{text}</{name}>")

    cells = {"short": cells[1:], "reversed": cells[::-1]}.get(mark, cells)
    attributes = "".join(f" {own.name}={quoteattr(cell)}" for own, cell in cells if own.nesting == "attribute")
    elements = [element(own, cell) for own, cell in cells if own.nesting != "attribute"]
    more = {"long": ["<more><n>1</n></more>"], "comment": ["<!-- c -->"], "text": ["7"], "repeated": elements[:1]}
    content = ("\n  " if mark == "indented" else "").join([*more.get(mark, []), *elements])
    return f"<r{attributes}>{content}</r>" if content else f"<r{attributes}/>"


CSV = Format(
    csv_record,
    {
        "sep": (45, [";", "\t", "|", "||"]),
        "quote": (5, ["'", ""]),
        "escape": (20, ['"']),
        "comment": (6, ["#"]),
        "nullValue": (15, ["NA", "null", "\\N", "-", "0"]),
        "emptyValue": (4, ["EMPTY", "0"]),
        "nanValue": (3, ["NA", "nan"]),
        "positiveInf": (2, ["Infinity", "inf"]),
        "ignoreLeadingWhiteSpace": (12, ON),
        "ignoreTrailingWhiteSpace": (12, ON),
        "preferDate": (7, OFF),
        "enableDateTimeParsingFallback": (5, ON + OFF),
        "unescapedQuoteHandling": (
            6,
            ["STOP_AT_CLOSING_QUOTE", "BACK_TO_DELIMITER", "SKIP_VALUE", "RAISE_ERROR"],
        ),
    },
    {"": 8, "doubled": 3, "quoted": 3, "bare": 2, "padded": 1},
    {"": 1},
    ["short", "long", "open", "comment"],
    ',"\\ ',
)
JSON = Format(
    json_record,
    {
        "primitivesAsString": (6, ON),
        "prefersDecimal": (15, ON),
        "inferTimestamp": (25, ON),
        "dropFieldIfAllNull": (5, ON),
        "allowComments": (6, ON),
        "allowUnquotedFieldNames": (6, ON),
        "allowSingleQuotes": (4, OFF),
        "allowNumericLeadingZeros": (8, ON),
        "allowNonNumericNumbers": (5, OFF),
        "allowBackslashEscapingAnyCharacter": (4, ON),
        "allowUnquotedControlChars": (4, ON),
        "enableDateTimeParsingFallback": (5, ON + OFF),
    },
    {"": 10, "quoted": 3, "ascii": 1, "bare": 1},
    {"": 10, "struct": 2, "map": 1, "array": 2, "structs": 1},
    [
        *("short", "long", "reversed", "repeated", "upper", "flat", "bare names", "list", "twice", "comment"),
        *("comma", "apostrophes", "scalar"),
    ],
    ',"\\{}[]: ',
)
XML = Format(
    xml_record,
    {
        "nullValue": (12, ["NA", "null", "", "-"]),
        "ignoreSurroundingSpaces": (12, OFF),
        "excludeAttribute": (4, ON),
        "prefersDecimal": (12, ON),
        "preferDate": (7, OFF),
        "inferSchema": (5, OFF),
    },
    {"": 16, "cdata": 2, "padded": 2, "bare": 1},
    {"": 9, "attribute": 4, "tagged": 2, "struct": 2, "map": 1, "array": 1, "structs": 1},
    ["short", "long", "reversed", "repeated", "upper", "flat", "comment", "text", "indented"],
    '<>&/" ',
)
FORMATS = {"csv": CSV, "json": JSON, "xml": XML}


def drawn(chance: Chance, form: str, kind: Format, zone: str) -> Input:
    rows = chance.between(1, 6)
    columns, patterns = table(chance, zone, rows)
    styled = [replace(own, spelling=chance.weighted(kind.spellings)) for own in columns]
    nested = tuple(replace(own, nesting=chance.weighted(kind.nestings)) for own in styled)

    odd_percent = chance.weighted({0: 3, 30: 2})
    odd = [typo(chance, kind.signs) if chance.percent(25) else chance.pick(kind.marks) for _ in range(rows)]
    marks = tuple(mark if chance.percent(odd_percent) else "" for mark in odd)
    return Input(form, nested, marks, options={**some(chance, {**kind.options, **SHARED_OPTIONS}), **patterns})


def records(source: Input, kind: Format) -> list[str]:
    return [with_typo(kind.record(source, mark, cells), mark) for mark, cells in source.rows()]


def field_name(column: Column) -> str:
    return f"_{column.name}" if column.nesting == "attribute" else column.name


def schema(source: Input) -> str:
    shapes = {
        "struct": "STRUCT<x: %s, y: INT>",
        "map": "MAP<STRING, %s>",
        "array": "ARRAY<%s>",
        "structs": "ARRAY<STRUCT<x: %s, y: INT>>",
        "tagged": "STRUCT<_VALUE: %s, _unit: STRING>",
    }
    fields = [f"{field_name(own)} {shapes.get(own.nesting, '%s') % own.type}" for own in source.columns]
    return ", ".join(fields + ["_corrupt_record STRING"] * ("corrupt column" in source.layout))
