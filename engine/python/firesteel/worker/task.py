"""A worker's life: learns functions, runs them, and ends with the first that fails."""

from __future__ import annotations

import json
import os
import re
import sys
import traceback
from dataclasses import dataclass
from typing import Any

import pyspark
from pyspark.taskcontext import TaskContext

from firesteel.worker import channel, plain, sources, stateful, surroundings, tables, vectorized
from firesteel.worker.call import Call, Runner

# An error's text is cut at 7 KiB on its way.
TRACEBACK_CHARS_MAX = 4000
# Their frames tell a user nothing.
LIBRARIES = (
    os.path.dirname(os.path.dirname(__file__)) + os.sep,
    os.path.dirname(pyspark.__file__) + os.sep,
    "<frozen ",
)


@dataclass
class Function:
    call: Call
    runner: Runner
    # The last of the script's partitions that it has seen.
    partition: int | None = None


def serve(line: channel.Channel) -> None:
    surroundings.begin()
    functions: dict[int, Function] = {}
    new: tuple[dict[str, Any], bytes] | None = None
    retries_all = False
    try:
        while True:
            kind, content = line.receive()
            if kind == channel.DEFINE:
                new = json.loads(content), bytes(line.receive()[1])
                continue
            run = json.loads(content)
            if new is not None:
                # Unpickling runs the user's code, too.
                _enter(run, None, {})
                for key in new[0]["evicted"]:
                    del functions[key]
                surroundings.prepare(new[0]["environment"])
                call, new = Call.of(*new), None
                functions[run["key"]] = Function(call, _runner(call))
            retries_all = "retries every failure" in functions[run["key"]].call.settings
            _run(line, run, functions[run["key"]])
            retries_all = False
            surroundings.flush()
            accumulators = sys.modules.get("firesteel.rdd.accumulators")
            line.end_run(accumulators.updates_of_functions() if accumulators else b"")
    except BaseException as error:  # noqa: BLE001
        surroundings.flush()
        raised = {"cause": _cause(error, retries_all), "traceback": _traceback(error)}
        line.send(channel.RAISED, json.dumps(raised).encode())


def _run(line: channel.Channel, run: dict[str, Any], function: Function) -> None:
    call = function.call
    _enter(run, None, call.properties)
    for partition, batches in line.groups(run["is_round"]):
        if partition is not None:
            _enter(run, partition, call.properties)
            # As in Spark, each partition begins with what the script has captured.
            if call.keeps_state and function.partition not in (None, partition):
                function.runner = _runner(call)
            function.partition = partition
        function.runner(batches, line.send_batch)


def _runner(call: Call) -> Runner:
    if call.eval_type == 100:
        return plain.runner(call)
    return (tables.RUNNERS | sources.RUNNERS | stateful.RUNNERS).get(call.eval_type, vectorized.runner)(call)


def _enter(run: dict[str, Any], partition: int | None, properties: dict[str, str]) -> None:
    """What `TaskContext.get()` answers. A task of a query that runs in stages is called QUERY.STAGE.TASK.ATTEMPT."""
    numbers = re.search(r"(\d+)\D(\d+)\D(\d+)$", run["task"] or "")
    stage, _, attempt = map(int, numbers.groups()) if numbers else (0, 0, 0)
    partition = run["partition"] if partition is None else partition
    context = object.__new__(TaskContext)
    vars(context).update(_stageId=stage, _partitionId=partition, _attemptNumber=attempt, _cpus=1, _cpuAmount=1)
    vars(context).update(_taskAttemptId=(stage << 8 | attempt) << 32 | partition, _resources={})
    vars(context).update(_localProperties=properties)
    TaskContext._taskContext = context


def _cause(error: BaseException, retries_all: bool) -> str:
    """Whether another try may end otherwise. PySpark wraps some errors in its own."""
    for found in (error, error.__cause__ or error.__context__):
        if getattr(found, "ends_barrier_stage", False):
            return "function"
        if isinstance(found, MemoryError):
            return "memory"
        if isinstance(found, OSError):
            return "world"
    return "world" if retries_all else "function"


def _traceback(error: BaseException) -> str:
    """Without the frames before the user's own, where there are any."""
    trace = error.__traceback__
    while trace is not None and trace.tb_frame.f_code.co_filename.startswith(LIBRARIES):
        trace = trace.tb_next
    text = "".join(traceback.format_exception(type(error), error, trace))
    half = TRACEBACK_CHARS_MAX // 2
    text = text if len(text) <= 2 * half else f"{text[:half]}\n  …\n{text[-half:]}"
    return text.encode(errors="replace").decode()
