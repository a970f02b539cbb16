"""DataFrames of pandas, with columns as they come out of spreadsheets and of `read_csv`."""

from dataclasses import replace

from programs.chance import Chance

from . import cells
from .inputs import Column, Input, some
from .records import OFF, ON

ARROW = "spark.sql.execution.arrow.pyspark.enabled"
# The kinds of `series` in prelude.py, each with the types that somebody would declare for it.
OF_NUMBERS = {
    **dict.fromkeys(["int8", "int32", "int64", "uint8", "Int32", "Int64"], ("INT", "BIGINT", "DOUBLE")),
    **dict.fromkeys(["float32", "float64", "Float64"], ("FLOAT", "DOUBLE", "BIGINT", "DECIMAL(12,3)")),
    "decimals": ("DECIMAL(12,3)", "DECIMAL(38,18)", "DOUBLE"),
    "lists": ("ARRAY<DOUBLE>",),
    "timedelta": ("INTERVAL DAY TO SECOND",),
}
OF_MOMENTS = {
    **dict.fromkeys(["datetime64[ns]", "datetime64[us]", "datetime64[s]", "zoned", "datetimes"], cells.TIME_TYPES),
    "dates": ("DATE", "TIMESTAMP"),
}
OF_ANY_CELL = {
    **dict.fromkeys(["object", "string", "category", "guessed"], ("STRING",)),
    "mixed": ("STRING", "DOUBLE"),
    "bytes": ("BINARY",),
    **dict.fromkeys(["bool", "boolean"], ("BOOLEAN",)),
}


def column(chance: Chance, name: str, zone: str, rows: int) -> Column:
    topic = chance.weighted({"numbers": 2, "moments": 1, "any": 2})
    own = cells.family(chance, zone)
    kinds = {**OF_ANY_CELL}
    if topic != "any":
        own = cells.numbers(chance) if topic == "numbers" else cells.moments(chance, zone)
        kinds = {kind: tuple(types) for kind, types in (OF_NUMBERS if topic == "numbers" else OF_MOMENTS).items()}

    kind = chance.pick(kinds)
    declared = chance.pick(kinds[kind] if chance.percent(85) else cells.ALL_TYPES)
    return Column(name, cells.cells(chance, own, zone, rows), declared, kind)


def draw(chance: Chance, form: str, zone: str) -> Input:
    rows = chance.between(1, 5)
    columns = tuple(column(chance, name, zone, rows) for name in "abc"[: chance.between(1, 3)])
    source = Input(form, columns, ("",) * rows, layout=some(chance, {"schema": (45, ["types", "types", "names"])}))
    return replace(source, settings=some(chance, {ARROW: (70, ON + OFF)}))


def statement(source: Input) -> str:
    columns = ", ".join(f"{own.name!r}: series({list(own.cells)!r}, {own.spelling!r})" for own in source.columns)
    schemas = {
        "types": ", ".join(f"{own.name} {own.type}" for own in source.columns),
        "names": [own.name.upper() for own in source.columns],
    }
    return f"show(create(pd.DataFrame({{{columns}}}), {schemas.get(source.layout.get('schema', ''))!r}))"
