"""Barrier stages. Each task is a query of its own, and waits at a rendezvous until all others run."""

from __future__ import annotations

import contextlib
import threading
import uuid
from collections.abc import Callable, Iterable, Iterator
from concurrent import futures
from functools import partial
from typing import Any

from pyspark.cloudpickle import dumps
from pyspark.errors import PySparkRuntimeError

from firesteel.rdd import frames, jobs, task, to_frame
from firesteel.rdd.api import RDD
from firesteel.rdd.lineage import Piped, Stored
from firesteel.rdd.rendezvous import BarrierError, Context, Coordinator

# As long as Spark waits for enough cores.
START_SECONDS = 600
# A task that has failed reports so within this time after the others have noticed.
FAILURE_SECONDS = 5


class RDDBarrier:
    def __init__(self, rdd: RDD) -> None:
        mapped_from = vars(rdd._frame).get("_mapped_from") if isinstance(rdd, frames.FrameRDD) else None
        self.rdd = rdd if mapped_from is None else _rows_of_map(*mapped_from)

    def mapPartitionsWithIndex(self, f: task.Step, preservesPartitioning: bool = False) -> RDD:
        return RDD(self.rdd.ctx, Barrier(self.rdd, f), self.rdd.partitioner if preservesPartitioning else None)

    def mapPartitions(self, f: Callable[[Iterator[Any]], Iterable[Any]], preservesPartitioning: bool = False) -> RDD:
        return self.mapPartitionsWithIndex(lambda _, elements: f(elements), preservesPartitioning)


class Barrier(Stored):
    def __init__(self, rdd: RDD, step: task.Step) -> None:
        super().__init__(rdd._node)
        self._step = step

    def _counted(self) -> int:
        return self.parents[0].count

    def store(self, session: Any) -> Any:
        context = session.sparkContext
        if self.count > context._task_slots():
            raise PySparkRuntimeError(
                f"a barrier stage runs its {self.count} tasks at once, and the application has "
                f"{context._task_slots()} cores; repartition, or ask for more executors"
            )
        if self.count == 0:
            return jobs.local(session, [])

        coordinator = Coordinator(context._driver_host, self.count)
        threading.Thread(target=coordinator.serve, args=[START_SECONDS], name="barrier", daemon=True).start()
        try:
            # A broadcast keeps the key out of the plan.
            step = partial(_in_barrier, context.broadcast(coordinator.invitation), self._step)
            return jobs.union(_run_together(session, Piped(self.parents[0], [step])))
        finally:
            coordinator.stop()


def _in_barrier(invitation: Any, step: task.Step, partition: int, elements: Iterator[Any]) -> Iterator[Any]:
    try:
        with contextlib.closing(Context.enter(invitation.value, partition)):
            yield from step(partition, elements)
    except Exception as error:
        # A second try would find the other tasks gone, and hide this error.
        vars(error)["ends_barrier_stage"] = True
        raise


def _run_together(session: Any, node: Piped) -> list[Any]:
    """If one task fails, the others are cancelled."""
    tag = f"barrier-{uuid.uuid4()}"

    def run(partition: int) -> Any:
        session.addTag(tag)
        return jobs.Stage(session, node, [partition]).keep(task.in_place)

    with futures.ThreadPoolExecutor(node.count) as pool:
        tasks = [pool.submit(run, partition) for partition in range(node.count)]
        try:
            futures.wait(tasks, return_when=futures.FIRST_EXCEPTION)
            ended = futures.wait(tasks, FAILURE_SECONDS).done
        finally:
            session.interruptTag(tag)

    if errors := list(filter(None, (one.exception() for one in ended))):
        raise min(errors, key=lambda error: BarrierError.__name__ in str(error))
    return [one.result() for one in tasks]


def map_batches(frame: Any, function: Any, schema: Any, eval_type: int) -> Any:
    """`mapInPandas` and `mapInArrow` with `barrier=True`."""
    batches, schema = _batches_of_map(frame, function, schema, eval_type)
    return to_frame.of_batches(RDDBarrier(batches).mapPartitions(iter), schema)


def _rows_of_map(frame: Any, function: Any, schema: Any, eval_type: int) -> RDD:
    batches, schema = _batches_of_map(frame, function, schema, eval_type)
    return batches.flatMap(partial(frames.rows_of_batch, schema))


def _batches_of_map(frame: Any, function: Any, schema: Any, eval_type: int) -> tuple[RDD, Any]:
    from firesteel.worker.call import Call

    session = frame.sparkSession
    schema = session._parse_ddl(schema) if isinstance(schema, str) else schema
    of_conversions = ("spark.sql.execution.", "spark.sql.session.timeZone")
    settings = {key: value for key, value in session.conf.getAll.items() if key.startswith(of_conversions)}
    call = Call("barrier", eval_type, dumps((function, schema)), False, {}, {}, frame.schema, schema, settings, {})

    streams = RDD(session.sparkContext, frames.node_of(frame))
    return streams.mapPartitions(partial(_call_on_streams, call)), schema


def _call_on_streams(call: Any, streams: Iterator[bytes]) -> Iterator[Any]:
    """A generator, so that the function runs after its task has entered the barrier stage."""
    import pyarrow as pa

    from firesteel.worker import vectorized

    batches = (batch for stream in streams for batch in pa.ipc.open_stream(stream))
    answers: list[Any] = []
    vectorized.runner(call)((pa.record_batch(batch.columns, call.sends.names) for batch in batches), answers.append)
    yield from (pa.record_batch(batch.columns, call.makes.names) for batch in answers)
