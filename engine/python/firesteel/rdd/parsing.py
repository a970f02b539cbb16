"""`spark.read.json(rdd)` and `spark.read.csv(rdd)`. The engine parses the lines; header and types of CSV are found here."""

from __future__ import annotations

import csv
import json
from typing import Any

from pyspark.sql import functions as F
from pyspark.sql import types
from pyspark.sql.connect import proto
from pyspark.sql.connect.dataframe import DataFrame
from pyspark.sql.connect.plan import LogicalPlan
from pyspark.sql.connect.types import pyspark_types_to_proto_types

from firesteel.rdd.api import RDD

# Options that change nothing where the lines are text already and all of them are looked at.
IDLE = ("encoding", "charset", "samplingratio")
WHOLE, DATE = r"[+-]?\d+", r"\d{4}-\d\d?-\d\d?"
# A column has the first of these types that all of its values look like and can be cast to.
TYPES = (
    (types.IntegerType(), WHOLE),
    (types.LongType(), WHOLE),
    (types.DoubleType(), r"\s*[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d+)?\s*|NaN|-?Inf"),
    (types.DateType(), DATE),
    (types.TimestampType(), DATE + r"([ T]\d.*)?"),
    (types.BooleanType(), "(?i:true|false)"),
)


class Parse(LogicalPlan):  # type: ignore[misc]
    """Clients before 4.2 have the message, but no plan that makes it."""

    def __init__(self, lines: Any, format: str, schema: Any, options: dict[str, str]) -> None:
        super().__init__(lines._plan)
        self._message = proto.Parse(format=f"PARSE_FORMAT_{format.upper()}", options=options)
        if schema is not None:
            self._message.schema.CopyFrom(pyspark_types_to_proto_types(schema))

    def plan(self, session: Any) -> Any:
        relation = self._create_proto_relation()
        relation.parse.CopyFrom(self._message)
        relation.parse.input.CopyFrom(self._child.plan(session))
        return relation


def parse(rdd: RDD, format: str, schema_text: str | None, options: dict[str, str]) -> Any:
    session, schema = rdd.ctx._session, None
    if schema_text:
        is_json = schema_text.startswith("{")
        schema = types.StructType.fromJson(json.loads(schema_text)) if is_json else session._parse_ddl(schema_text)
    said = {key.lower(): value for key, value in options.items() if value is not None and key.lower() not in IDLE}
    is_inferred = said.pop("inferschema", "").lower() == "true"
    lines = rdd.map(lambda line: line.decode() if isinstance(line, bytes) else str(line)).filter(str.strip)
    if format == "csv":
        lines, names = _records(lines, said)
    frame = session.createDataFrame(lines, types.StringType(), verifySchema=False)

    def parsed(schema: Any) -> Any:
        return DataFrame(Parse(frame, format, schema, said), session)

    if format == "json":
        # The engine would look for the types again with each action.
        return parsed(parsed(None).schema if schema is None else schema)
    if schema is None:
        kinds = [types.StringType()] * len(names)
        if is_inferred and names:
            kinds = _types(parsed(types.StructType([types.StructField(f"c{at}", k) for at, k in enumerate(kinds)])))
        schema = types.StructType([types.StructField(name, kind) for name, kind in zip(names, kinds)])
    return parsed(schema)


def _records(lines: RDD, said: dict[str, str]) -> tuple[RDD, list[str]]:
    """The lines without comments and headers, and the names of the columns."""
    if comment := said.pop("comment", None):
        lines = lines.filter(lambda line: not line.startswith(comment))
    if not (found := lines.take(1)):
        return lines, []
    separator = said.get("sep", said.get("delimiter", ",")).replace("\\t", "\t")
    # Python's reader knows only separators of one character.
    (fields,) = csv.reader([found[0].replace(separator, "\x1f")], delimiter="\x1f", quotechar=said.get("quote") or '"')
    if said.pop("header", "").lower() != "true":
        return lines, [f"_c{at}" for at in range(len(fields))]
    lower = [field.lower() for field in fields]
    names = [
        f"_c{at}" if not field else f"{field}{at}" if lower.count(lower[at]) > 1 else field
        for at, field in enumerate(field.replace("\x1f", separator) for field in fields)
    ]
    return lines.filter(lambda line: line != found[0]), names


def _types(texts: Any) -> list[Any]:
    def all_fit(name: str, kind: Any, pattern: str) -> Any:
        column = F.col(name)
        return F.min(F.when(column.isNotNull(), column.rlike(f"^({pattern})$") & column.try_cast(kind).isNotNull()))

    (answers,) = texts.select(
        [F.array(*(all_fit(name, *entry) for entry in TYPES)) for name in texts.columns]
    ).collect()
    return [next((kind for (kind, _), fits in zip(TYPES, own) if fits), types.StringType()) for own in answers]
