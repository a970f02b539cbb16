"""Functions over Arrow and pandas: the engine's batches in the shapes that PySpark expects for each kind."""

from __future__ import annotations

import itertools
import json
from collections.abc import Callable, Iterator

import pyarrow as pa
import pyarrow.compute as pc
from pyspark.sql.pandas.types import from_arrow_schema

from firesteel.worker import values
from firesteel.worker.call import Call, Runner, column
from firesteel.worker.releases import Answer, pipeline

Batches = Iterator[pa.RecordBatch]
SCALAR = (101, 200, 204, 250, 251)
MAP = (205, 207)
AGGREGATE = (202, 217, 252, 254)
COGROUP = (206, 210)
# Groups that PySpark expects as one column of structs.
WRAPPED = (209, 215)
WINDOW_OF = {202: 203, 252: 253}


def runner(call: Call) -> Runner:
    if call.eval_type in SCALAR:
        run = pipeline(call, call.eval_type, *call.offsets())
        return lambda batches, answer: run([batches], answer)
    if call.eval_type in AGGREGATE:
        return _window(call) if call.how["is_window"] else _aggregate(call)
    if call.eval_type in MAP:
        run = pipeline(call, call.eval_type, [0], {})
        shown = _as_spark_shows(call) if call.eval_type == 207 else lambda batch: batch
        return lambda batches, answer: run([map(wrapped, map(shown, batches))], _unwrapping(call, answer))
    return _cogroup(call) if call.eval_type in COGROUP else _group(call)


def wrapped(batch: pa.RecordBatch) -> pa.RecordBatch:
    return column(batch.to_struct_array() if batch.num_columns else pa.array([{}] * batch.num_rows, pa.struct([])))


def _is_on(call: Call, setting: str) -> bool:
    return call.settings.get(f"spark.sql.execution.arrow.{setting}", "").lower() == "true"


def _with_large_types(data_type: pa.DataType) -> pa.DataType:
    def child(field: pa.Field) -> pa.Field:
        return field.with_type(_with_large_types(field.type))

    if pa.types.is_struct(data_type):
        return pa.struct(list(map(child, data_type)))
    if pa.types.is_map(data_type):
        return pa.map_(child(data_type.key_field), child(data_type.item_field))
    if pa.types.is_list(data_type):
        return pa.list_(child(data_type.value_field))
    return {pa.string(): pa.large_string(), pa.binary(): pa.large_binary()}.get(data_type, data_type)


def _as_spark_shows(call: Call) -> Callable[[pa.RecordBatch], pa.RecordBatch]:
    """A function over Arrow gets the metadata of its columns. Large types and NOT NULL come if the session needs them."""
    is_large = _is_on(call, "useLargeVarTypes")
    is_checked = _is_on(call, "pyspark.validateSchema.enabled")
    notes = [json.dumps(field.metadata, separators=(",", ":")) if field.metadata else None for field in call.sends]

    def shown(batch: pa.RecordBatch) -> pa.RecordBatch:
        if not (is_large or is_checked or any(notes)):
            return batch
        columns = [own.cast(_with_large_types(own.type)) if is_large else own for own in batch.columns]
        fields = [
            pa.field(field.name, own.type, sent.nullable, {"SPARK::metadata::json": note} if note else None)
            for field, sent, own, note in zip(batch.schema, call.sends, columns, notes)
        ]
        return pa.RecordBatch.from_arrays(columns, schema=pa.schema(fields))

    return shown


def _check_schema(call: Call, found: pa.StructType) -> None:
    """As `validateSchema.enabled` asks: the same names and types, and no nullable column for one that is not."""
    declared = call.makes
    returned = from_arrow_schema(pa.schema(list(found)))
    may_be_null = any(own.nullable and not field.nullable for own, field in zip(returned, declared))
    if may_be_null or returned.simpleString() != declared.simpleString():
        raise TypeError(
            f"[ARROW_TYPE_MISMATCH] SQL_MAP_ARROW_ITER_UDF declares {declared}, and has returned {returned}"
        )


def _unwrapping(call: Call, answer: Answer) -> Answer:
    """Nobody has looked at the types that `mapInArrow` gives: a cast that loses something is refused."""
    wanted = [values.arrow_type(field.dataType) for field in call.makes] if call.eval_type == 207 else []

    is_checked = call.eval_type == 207 and _is_on(call, "pyspark.validateSchema.enabled")

    def unwrap(batch: pa.RecordBatch) -> None:
        if is_checked:
            _check_schema(call, batch.column(0).type)
        columns = batch.column(0).flatten()
        if len(columns) == len(wanted):
            columns = [c if c.type == to or pa.types.is_nested(to) else c.cast(to) for c, to in zip(columns, wanted)]
        if columns:
            answer(pa.RecordBatch.from_arrays(columns, [str(at) for at in range(len(columns))]))

    return unwrap


def _keys_and_values(keys: int, width: int) -> list[int]:
    """The offsets of a group's columns, each list behind its length."""
    return [1 + width, keys, *range(width)]


def _group(call: Call) -> Runner:
    run = pipeline(call, call.eval_type, _keys_and_values(call.how["keys"], len(call.sends)), {})
    shown = _as_spark_shows(call) if _is_on(call, "useLargeVarTypes") else lambda batch: batch

    def shape(batches: Batches) -> Batches:
        return map(wrapped, map(shown, batches)) if call.eval_type in WRAPPED else batches

    def group(batches: Batches, answer: Answer) -> None:
        if (first := next(batches, None)) is not None:
            run([shape(itertools.chain([first], batches))], _unwrapping(call, answer))

    return group


def _cogroup(call: Call) -> Runner:
    """The columns are the side, the keys, and a struct for each side."""
    keys = call.how["keys"]
    offsets = [_keys_and_values(keys, keys + len(side.dataType)) for side in call.sends.fields[-2:]]
    run = pipeline(call, call.eval_type, offsets[0] + offsets[1], {})

    def of_side(batch: pa.RecordBatch, side: int) -> pa.RecordBatch:
        batch = batch.filter(pc.equal(batch.column(0), side))
        rows = batch.column(1 + keys + side)
        names = batch.schema.names[1 : 1 + keys] + [field.name for field in rows.type]
        return pa.RecordBatch.from_arrays(batch.columns[1 : 1 + keys] + rows.flatten(), names)

    def group(batches: Batches, answer: Answer) -> None:
        if both := list(batches):
            run([[of_side(batch, side) for batch in both] for side in (0, 1)], _unwrapping(call, answer))

    return group


def _aggregate(call: Call) -> Runner:
    """Each row is a group: a list of structs of the arguments."""
    run = pipeline(call, call.eval_type, *call.offsets())

    def aggregate(batches: Batches, answer: Answer) -> None:
        for batch in batches:
            lists = batch.column(0)
            rows, borders = pa.RecordBatch.from_struct_array(lists.values), lists.offsets.to_pylist()
            results: list[pa.RecordBatch] = []
            for begin, end in itertools.pairwise(borders):
                run([[rows.slice(begin, end - begin)]], results.append)
            answer(column(pa.concat_arrays([result.column(0) for result in results])))

    return aggregate


def _window(call: Call) -> Runner:
    """The first two columns count the rows from the frame's first on, and up to its last; or are -1 for all rows."""
    if call.eval_type not in WINDOW_OF:
        raise TypeError(f"`{call.name}` takes an iterator, which a window cannot give it")
    plain, named = call.offsets(2)
    whole = pipeline(call, WINDOW_OF[call.eval_type], plain, named, "unbounded")
    framed = pipeline(call, WINDOW_OF[call.eval_type], [0, 1, *plain], named, "bounded")

    def partition(batches: Batches, answer: Answer) -> None:
        if not (parts := list(batches)):
            return
        table = pa.Table.from_batches(parts)
        if table.column(0)[0].as_py() < 0:
            whole([parts], answer)
            return
        begin = pc.subtract(table.num_rows, table.column(0))
        for at, border in enumerate([begin, pc.max_element_wise(begin, table.column(1))]):
            # PySpark 4.1 takes no other type.
            table = table.set_column(at, f"_{at}", border.cast(pa.int32()))
        framed([table.to_batches()], answer)

    return partition
