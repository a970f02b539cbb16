"""Files of CSV, JSON and XML, read with an inferred or a declared schema."""

from dataclasses import replace

from programs.chance import Chance

from .inputs import Input, some
from .records import FORMATS, OFF, ON, Choices, drawn, field_name, records, schema

LAYOUT: Choices = {
    "declared": (45, ON),
    "corrupt column": (50, ON),
    "break": (15, ["\r\n", "\r", "\n\n"]),
    "unended": (20, ON),
    "charset": (8, ["utf-8-sig", "iso-8859-1"]),
    "query": (15, ["count", "first column", "filled", "malformed"]),
}
FILE_OPTIONS: dict[str, Choices] = {
    "csv": {"header": (65, ON), "inferSchema": (90, ON), "multiLine": (20, ON), "enforceSchema": (3, OFF)},
    "json": {"multiLine": (12, ON)},
    "xml": {},
}


def draw(chance: Chance, form: str, zone: str) -> Input:
    source = drawn(chance, form, FORMATS[form], zone)
    layout = some(chance, LAYOUT)
    options = {**source.options, **some(chance, FILE_OPTIONS[form])}
    if layout.get("charset") == "iso-8859-1" and chance.percent(50):
        options["encoding"] = "ISO-8859-1"
    return replace(source, options=options, layout=layout)


def content(source: Input) -> bytes:
    lines = records(source, FORMATS[source.form])
    if source.form == "xml":
        declared = [f'<?xml version="1.0" encoding="{name}"?>' for name in [source.options.get("encoding")] if name]
        lines = [*declared, "<rows>", *lines, "</rows>"]
    elif source.form == "json" and "multiLine" in source.options and len(lines) > 1:
        lines = ["[", *(line + "," for line in lines[:-1]), lines[-1], "]"]
    elif "header" in source.options:
        lines.insert(0, source.options.get("sep", ",").join(column.name for column in source.columns))

    line_break = source.layout.get("break", "\n")
    text = line_break.join(lines) + ("" if "unended" in source.layout else line_break)
    return text.encode(source.layout.get("charset", "utf-8"), errors="replace")


def statement(source: Input) -> str:
    options = {**source.options, **({"rowTag": "r"} if source.form == "xml" else {})}
    declared = f".schema({schema(source)!r})" if "declared" in source.layout else ""
    frame = f"spark.read.options(**{options!r}){declared}.{source.form}(stored({content(source)!r}))"

    has_names = declared or source.form != "csv" or "header" in options
    first = field_name(source.columns[0]) if has_names else "_c0"
    queries = {
        "count": ".groupBy().count()",
        "first column": f".select({first!r})",
        "filled": f".where('{first} IS NOT NULL')",
        "malformed": ".where('_corrupt_record IS NOT NULL').groupBy().count()",
    }
    return f"show({frame}{queries.get(source.layout.get('query', ''), '')})"
