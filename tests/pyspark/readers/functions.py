"""Casts from text, and the functions that parse a cell or a record."""

from dataclasses import replace

from programs.chance import Chance

from . import cells
from .inputs import Column, Input, some, sql_text
from .records import FORMATS, ON, drawn, records, schema

# In these, `v` is the cell.
CASTS = ["CAST(v AS {type})", "try_cast(v AS {type})"]
OF_MOMENTS = [
    *(f"{name}(v)" for name in ("to_date", "to_timestamp", "try_to_timestamp", "to_timestamp_ntz", "unix_timestamp")),
    *(f"{name}(v, {{pattern}})" for name in ("to_date", "try_to_date", "to_timestamp", "try_to_timestamp")),
    *(f"{name}(v, {{pattern}})" for name in ("to_timestamp_ntz", "to_timestamp_ltz", "unix_timestamp")),
    "date_format(v, 'yyyy-MM-dd HH:mm')",
    "to_utc_timestamp(v, 'America/New_York')",
    "datediff(v, DATE '2020-01-01')",
    "v < TIMESTAMP '2021-06-01 00:00:00'",
]
OF_NUMBERS = ["to_number(v, {pattern})", "try_to_number(v, {pattern})", "v + 1", "v * 1.5", "v > 10", "round(v, 1)"]
OF_ANY_CELL = [
    "to_json(parse_json(v))",
    "schema_of_variant(try_parse_json(v))",
    "try_variant_get(try_parse_json(v), '$', '{type}')",
    "try_cast(CAST(v AS VARIANT) AS {type})",
    "get_json_object(v, '$')",
]
# In these, `v` is a record.
OF_RECORDS = {
    "csv": {"from_csv(v, {schema}{options})": 2, "schema_of_csv(v{options})": 1},
    "xml": {"from_xml(v, {schema}{options})": 2, "schema_of_xml(v{options})": 1},
    "json": {
        "from_json(v, {schema}{options})": 8,
        "from_json(v, {schema}{options}).a": 1,
        "from_json(v, {list}{options})": 1,
        "from_json(v, 'MAP<STRING, STRING>'{options})": 1,
        "from_json(v, 'MAP<STRING, {type}>'{options})['a']": 1,
        "schema_of_json(v{options})": 4,
        "try_parse_json(v)": 1,
        "schema_of_variant(parse_json(v))": 1,
        "try_variant_get(try_parse_json(v), '$.a', '{type}')": 1,
        "get_json_object(v, '$.a')": 1,
        "get_json_object(v, '$.b.x')": 1,
        "json_object_keys(v)": 1,
    },
}


def draw_cast(chance: Chance, form: str, zone: str) -> Input:
    own = cells.family(chance, zone)
    column = Column("v", cells.cells(chance, own, zone, 8), cells.declared_type(chance, own))
    return Input(form, (column,), ("",) * 8, subject=chance.pick(CASTS).format(type=column.type))


def draw_function(chance: Chance, form: str, zone: str) -> Input:
    topic = chance.weighted({"moments": 3, "numbers": 1, "any": 1})
    if topic == "moments":
        own, other, templates = cells.moments(chance, zone), cells.moments(chance, zone), OF_MOMENTS
    elif topic == "numbers":
        own, other, templates = cells.numbers(chance), cells.numbers(chance), OF_NUMBERS
    else:
        own, other, templates = cells.family(chance, zone), cells.family(chance, zone), OF_ANY_CELL

    column = Column("v", cells.cells(chance, own, zone, 6), cells.declared_type(chance, own))
    pattern = sql_text((other if chance.percent(12) else own).pattern)
    return Input(form, (column,), ("",) * 6, subject=chance.pick(templates).format(type=column.type, pattern=pattern))


def of_cells(source: Input) -> str:
    return f"show_each({source.subject!r}, {[sql_text(cell) for cell in source.columns[0].cells]!r})"


def draw_record(chance: Chance, form: str, zone: str) -> Input:
    name = form.removesuffix(" record")
    source = drawn(chance, form, FORMATS[name], zone)
    return replace(source, subject=chance.weighted(OF_RECORDS[name]), layout=some(chance, {"corrupt column": (50, ON)}))


def of_records(source: Input) -> str:
    entries = ", ".join(sql_text(text) for entry in source.options.items() for text in entry)
    expression = source.subject.format(
        schema=sql_text(schema(source)),
        list=sql_text(f"ARRAY<STRUCT<{schema(source)}>>"),
        type=source.columns[0].type,
        options=f", map({entries})" if entries else "",
    )
    texts = [sql_text(record) for record in records(source, FORMATS[source.form.removesuffix(" record")])]
    # These functions take only constants.
    show = "show_each_constant" if source.subject.startswith("schema_of_") and "(v{" in source.subject else "show_each"
    return f"{show}({expression!r}, {texts!r})"
