"""Runs the pickled function of a notebook's `foreachBatch` or `foreach` beside the driver, as Spark Connect does."""

from __future__ import annotations

import functools
import json
import os
import pickle
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any


@functools.cache
def _load(path: Path, version: str) -> Any:
    own = "{}.{}".format(*sys.version_info)
    if version and version != own:
        raise RuntimeError(f"the client has Python {version}, and the driver's worker {own}; use the same for both")
    return pickle.loads(path.read_bytes())


def _call(path: Path, version: str, frame: Any, batch: int) -> None:
    """The function is loaded here, so that its import errors fail the query with their traceback."""
    function = _load(path, version)
    if callable(function):
        function(frame, batch)
        return

    # That of `foreach` comes with its serializers.
    for_rows = function[0]

    def for_partition(rows: Iterator[Any]) -> None:
        from pyspark.taskcontext import TaskContext

        task = TaskContext.get()
        task._localProperties = {**(task._localProperties or {}), "streaming.sql.batchId": str(batch)}
        for_rows(task.partitionId(), rows)

    frame.foreachPartition(for_partition)


def main() -> None:
    path = Path(sys.argv[1])
    query = json.loads(sys.argv[2])
    sys.path[:0] = map(str, [path.parent, *path.parent.glob("*.zip"), *path.parent.glob("*.egg")])
    # It is not the application's script, whose Python the executors would take.
    Path(os.environ["FIRESTEEL_DRIVER"], "script.json.owner").mkdir(exist_ok=True)

    from pyspark.sql.connect.session import SparkSession

    from firesteel import streaming

    # By this name of the driver, DataFrames are analysed when they run, as the notebook's are.
    session = SparkSession("sc://127.0.0.1")
    session._session_id = session._client._session_id = query["session_id"]
    SparkSession._set_default_and_active_session(session)
    streaming._serve(session, query["run_id"], functools.partial(_call, path, query["python_version"]))
    # PySpark would release the notebook's session at an ordinary exit.
    os._exit(0)


if __name__ == "__main__":
    main()
