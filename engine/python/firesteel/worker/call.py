"""A function as the plan describes it (`work.rs`)."""

from __future__ import annotations

import json
import pickle
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import parse_qsl

import pyarrow as pa
from pyspark.sql.types import StructField, StructType, _parse_datatype_json_string

# Takes the batches of one group, and hands the answers to its second argument.
Runner = Callable[[Iterator[pa.RecordBatch], Callable[[pa.RecordBatch], None]], None]


# Spark sends every setting, so PySpark's own default is an old one. With it, 2**40 would be the `int` 0.
DEFAULTS = {"spark.sql.execution.pandas.convertToArrowArraySafely": "true"}


@dataclass
class Call:
    name: str
    eval_type: int
    command: bytes
    keeps_state: bool
    how: dict[str, Any]
    notes: dict[str, Any]
    sends: StructType
    makes: StructType
    settings: dict[str, str]
    properties: dict[str, str]

    @classmethod
    def of(cls, definition: dict[str, Any], command: bytes) -> Call:
        call, environment = definition["call"], definition["environment"]
        sends, makes = (_schema(definition[side]) for side in ("sends", "makes"))
        notes = json.loads(call["notes"] or "{}")
        around = DEFAULTS | environment["settings"], dict(parse_qsl(environment["properties"], keep_blank_values=True))
        function = definition["name"], call["eval_type"], command, definition["keeps_state"]
        return cls(*function, call["how"], notes, sends, makes, *around)

    def unpickled(self) -> Any:
        return pickle.loads(self.command)

    def offsets(self, first: int = 0) -> tuple[list[int], dict[str, int]]:
        """The columns of the arguments without a name, and of those with one."""
        numbered = list(enumerate(self.how["keywords"], first))
        return [at for at, name in numbered if name is None], {name: at for at, name in numbered if name is not None}

    def by_places(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """The function, for a caller that names no argument."""
        plain, named = self.offsets()
        if not named:
            return function
        return lambda *values: function(*values[: len(plain)], **{name: values[at] for name, at in named.items()})


def _schema(columns: list[dict[str, Any]]) -> StructType:
    def field(column: dict[str, Any]) -> StructField:
        data_type = _parse_datatype_json_string(column["data_type"])
        return StructField(column["name"], data_type, column["nullable"], json.loads(column["metadata"] or "{}"))

    return StructType(list(map(field, columns)))


def each(answers: Callable[[Iterator[pa.RecordBatch]], Iterable[pa.RecordBatch]]) -> Runner:
    """The runner of a generator."""

    def run(batches: Iterator[pa.RecordBatch], answer: Callable[[pa.RecordBatch], None]) -> None:
        for batch in answers(batches):
            answer(batch)

    return run


def column(values: Any) -> pa.RecordBatch:
    return pa.RecordBatch.from_arrays([values], ["_0"])
