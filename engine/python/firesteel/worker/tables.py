"""Table functions: a class whose `eval` gives rows for each row, and whose `terminate` gives the last ones."""

from __future__ import annotations

import inspect
import itertools
import json
import pickle
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pyarrow as pa
from pyspark.cloudpickle import dumps
from pyspark.errors import PySparkRuntimeError
from pyspark.sql import udtf
from pyspark.sql.conversion import LocalDataToArrowConversion
from pyspark.sql.types import StructType

from firesteel.release import IS_SPARK_3
from firesteel.worker import values
from firesteel.worker.call import Call, Runner, column, each

Batches = Iterator[pa.RecordBatch]
BATCH_ROWS = 8192
SKIP_REST = () if IS_SPARK_3 else udtf.SkipRestOfInputTableException


def _failed(method: str, error: Exception) -> Any:
    return PySparkRuntimeError(
        errorClass="UDTF_EXEC_ERROR", messageParameters={"method_name": method, "error": str(error)}
    )


def _results(call: Call, handler: Any, inputs: Iterable[tuple[Any, ...]]) -> Iterator[Iterable[Any]]:
    """What a new instance gives for each input, and then at its end. Each has to be read before the next."""
    analysis = [pickle.loads(bytes.fromhex(call.notes["result"]))] if "result" in call.notes else []
    try:
        instance = handler(*analysis[: len(inspect.getfullargspec(handler).args) - 1])
    except Exception as error:
        raise _failed("__init__", error) from error
    is_skipping = False

    def rows(name: str, method: Callable[..., Any], arguments: tuple[Any, ...]) -> Iterator[Any]:
        nonlocal is_skipping
        try:
            result = method(*arguments)
        except SKIP_REST:
            is_skipping, result = True, None
        except Exception as error:
            raise _failed(name, error) from error
        if result is not None and not isinstance(result, Iterable):
            parameters = {"type": type(result).__name__, "func": name}
            raise PySparkRuntimeError(errorClass="UDTF_RETURN_NOT_ITERABLE", messageParameters=parameters)
        try:
            yield from () if result is None else result
        except SKIP_REST:
            is_skipping = True

    try:
        evaluate = call.by_places(instance.eval)
        for arguments in inputs:
            yield () if is_skipping else rows("eval", evaluate, arguments)
        yield rows("terminate", instance.terminate, ()) if hasattr(instance, "terminate") else ()
    finally:
        if hasattr(instance, "cleanup"):
            instance.cleanup()


def to_batch(rows: list[Any], schema: StructType, *, is_lenient: bool = False) -> pa.RecordBatch:
    """Rows as tuples, or a single value for a single column."""
    if len(schema) == 1 and not is_lenient:
        rows = [row if isinstance(row, tuple) else (row,) for row in rows]
    for row in rows:
        if hasattr(row, "__len__") and len(row) != len(schema):
            parameters = {"expected": str(len(schema)), "actual": str(len(row)), "func": "eval"}
            raise PySparkRuntimeError(errorClass="UDTF_RETURN_SCHEMA_MISMATCH", messageParameters=parameters)
    if is_lenient or not rows:
        structs = values.lenient(schema)(rows)
        return pa.RecordBatch.from_arrays(structs.flatten(), [field.name for field in structs.type])
    large_types = () if IS_SPARK_3 else (False,)
    return LocalDataToArrowConversion.convert(rows, schema, *large_types).combine_chunks().to_batches()[0]


def in_batches(rows: Iterator[Any]) -> Iterator[list[Any]]:
    while some := list(itertools.islice(rows, BATCH_ROWS)):
        yield some


def _of_rows(call: Call) -> Runner:
    handler, rows_of, is_lenient = call.unpickled(), values.rows_of(call.sends), call.eval_type == 300

    def results(batches: Batches) -> Iterator[Iterable[Any]]:
        return _results(call, handler, itertools.chain.from_iterable(map(rows_of, batches)))

    def alone(batches: Batches) -> Batches:
        rows = itertools.chain.from_iterable(results(batches))
        return (to_batch(some, call.makes, is_lenient=is_lenient) for some in in_batches(rows))

    def lists(held: list[list[Any]]) -> pa.RecordBatch:
        rows = to_batch([row for of_one in held for row in of_one], schema, is_lenient=is_lenient)
        borders = pa.array([0, *itertools.accumulate(map(len, held))], pa.int32())
        return column(pa.ListArray.from_arrays(borders, rows.to_struct_array()))

    def beside(batches: Batches) -> Batches:
        """A list for each row. What `terminate` gives joins that of the last row, so the last two wait."""
        held: list[list[Any]] = []
        count = 0
        for result in results(batches):
            held.append(list(result))
            count += 1 + len(held[-1])
            if count >= BATCH_ROWS and len(held) > 2:
                yield lists(held[:-2])
                held, count = held[-2:], 0
        last = held.pop()
        if held:
            held[-1] += last
            yield lists(held)

    if not call.how.get("is_lateral"):
        return each(alone)
    schema = call.makes[0].dataType.elementType
    return each(beside)


def _of_batches(call: Call) -> Runner:
    handler, table = call.unpickled(), call.how.get("table")

    def arguments(batch: pa.RecordBatch) -> tuple[Any, ...]:
        return tuple(pa.RecordBatch.from_struct_array(c) if at == table else c for at, c in enumerate(batch.columns))

    def answers(batches: Batches) -> Batches:
        wanted = pa.schema([(field.name, values.arrow_type(field.dataType)) for field in call.makes])
        for result in itertools.chain.from_iterable(_results(call, handler, map(arguments, batches))):
            if not isinstance(result, (pa.Table, pa.RecordBatch)):
                raise TypeError(f"`{call.name}` has to yield Arrow's tables or batches, not {type(result).__name__}")
            yield from pa.table(result).select(wanted.names).cast(wanted).to_batches()

    return each(answers)


def _analyze(call: Call) -> Runner:
    """The only row has the arguments that are constants."""

    def answers(batches: Batches) -> Batches:
        row = next(values.rows_of(call.sends)(next(batches)))
        arguments = [
            udtf.AnalyzeArgument(field.dataType, value, at == call.how["table"], is_constant)
            for at, (field, value, is_constant) in enumerate(zip(call.sends, row, call.how["constant"]))
        ]
        result = call.by_places(call.unpickled().analyze)(*arguments)
        if not (isinstance(result, udtf.AnalyzeResult) and isinstance(result.schema, StructType)):
            raise TypeError(f"`analyze` of `{call.name}` has to return an AnalyzeResult whose schema is a StructType")
        analysis = {
            "schema": result.schema.json(),
            "is_one_partition": result.withSinglePartition,
            "partition_by": [key.name for key in result.partitionBy],
            "order_by": [(key.name, not key.ascending, key.overrideNullsFirst) for key in result.orderBy],
            "select": [(one.name, one.alias) for one in result.select],
            "result": dumps(result).hex(),
        }
        yield column(pa.array([json.dumps(analysis)]))

    return each(answers)


RUNNERS: dict[int, Callable[[Call], Runner]] = {300: _of_rows, 301: _of_rows, 302: _of_batches, 900: _analyze}
