"""`StreamingContext`, and what PySpark's `DStream` asks of it."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterable, Sequence
from datetime import datetime
from typing import Any, ClassVar, NoReturn

from pyspark.sql.connect.dataframe import DataFrame
from pyspark.streaming.dstream import DStream
from pyspark.streaming.util import rddToFileName

from firesteel.context import SparkContext
from firesteel.dstreams import nodes, sources
from firesteel.dstreams.checkpoint import Checkpoint
from firesteel.dstreams.nodes import Duration, Node
from firesteel.dstreams.scheduler import Scheduler
from firesteel.jvm.hadoop import Path
from firesteel.jvm.objects import no_jvm
from firesteel.patching import wrap
from firesteel.rdd import to_frame
from firesteel.rdd.api import RDD

VIEW_METHODS = ("createTempView", "createOrReplaceTempView", "createGlobalTempView", "createOrReplaceGlobalTempView")


class StreamingClasses:
    """Stands for `sc._jvm` in PySpark's `DStream`. Each `function` is a `TransformFunction` of PySpark's."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self.PythonDStream = self

    def __getattr__(self, name: str) -> NoReturn:
        raise no_jvm(f"streaming.{name}")

    def callForeachRDD(self, parent: Node, function: Any) -> None:
        if self._scheduler.thread is not None or self._scheduler.may_repeat:
            raise RuntimeError("Adding output operations after starting or recovering a context is not supported")
        self._scheduler.outputs.append(nodes.Output(function.func, parent))

    def PythonTransformedDStream(self, parent: Node, function: Any) -> Node:
        return nodes.Transformed(function.func, parent)

    def PythonTransformed2DStream(self, left: Node, right: Node, function: Any) -> Node:
        return nodes.Transformed(function.func, left, right)

    def PythonReducedWindowedDStream(self, parent: Node, add: Any, subtract: Any, length: int, slide: int) -> Node:
        return nodes.ReducedWindow(parent, add.func, subtract.func, length, slide)

    def PythonStateDStream(self, parent: Node, function: Any) -> Node:
        return nodes.State(parent, function.func)


class ContextOfDStreams:
    """The `SparkContext`, with what PySpark's `DStream` wants of it beyond that."""

    serializer = None

    def __init__(self, scheduler: Scheduler) -> None:
        self._context = scheduler.context
        self._jvm = StreamingClasses(scheduler)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._context, name)

    def _getJavaStorageLevel(self, level: Any) -> Any:
        return level


class StreamingContext:
    _activeContext: ClassVar[StreamingContext | None] = None

    def __init__(self, sparkContext: SparkContext, batchDuration: float | None = None, jssc: Any = None) -> None:
        warnings.warn("DStream is deprecated as of Spark 3.4.0. Migrate to Structured Streaming.", FutureWarning)
        if jssc is None and self._jduration(batchDuration or 0) < 1:
            raise ValueError("batchDuration is the length of a batch in seconds, and at least 0.001")
        self._scheduler: Scheduler = jssc or Scheduler(sparkContext, self._jduration(batchDuration or 0).milliseconds())
        self._sc = ContextOfDStreams(self._scheduler)
        self._jvm = self._sc._jvm

    def _jduration(self, seconds: float) -> Duration:
        return Duration(int(seconds * 1000))

    @classmethod
    def getOrCreate(cls, checkpointPath: str, setupFunc: Callable[[], StreamingContext]) -> StreamingContext:
        # The context that `setupFunc` asks for is this one, with its settings added.
        context = SparkContext.getOrCreate()
        checkpoint = Checkpoint(context, checkpointPath)
        if content := checkpoint.recover():
            return cls(context, None, Scheduler.recovered(context, checkpoint, content))
        settings_before = set(context._session.conf.getAll)
        created = setupFunc()
        created.checkpoint(checkpointPath)
        created._scheduler.settings_at_restart = settings_before
        return created

    @classmethod
    def getActive(cls) -> StreamingContext | None:
        return StreamingContext._activeContext

    @classmethod
    def getActiveOrCreate(cls, checkpointPath: str | None, setupFunc: Callable[[], StreamingContext]) -> Any:
        if not callable(setupFunc):
            raise TypeError("setupFunc should be callable.")
        return cls.getActive() or (
            setupFunc() if checkpointPath is None else cls.getOrCreate(checkpointPath, setupFunc)
        )

    @property
    def sparkContext(self) -> SparkContext:
        return self._scheduler.context

    def start(self) -> None:
        if self._scheduler.ended.is_set():
            raise RuntimeError("StreamingContext has already been stopped")
        if self.getActive() is self:
            return
        if self.getActive() is not None:
            raise RuntimeError("Only one StreamingContext may be started at a time; stop the other one first")
        StreamingContext._activeContext = self
        try:
            self._scheduler.start()
        except BaseException:
            StreamingContext._activeContext = None
            raise

    def awaitTermination(self, timeout: float | None = None) -> None:
        self.awaitTerminationOrTimeout(timeout)

    def awaitTerminationOrTimeout(self, timeout: float | None) -> bool:
        has_ended = self._scheduler.ended.wait(timeout)
        if self._scheduler.failure is not None:
            raise self._scheduler.failure
        return has_ended

    def stop(self, stopSparkContext: bool = True, stopGraceFully: bool = False) -> None:
        self._scheduler.stop(stopGraceFully)
        if self.getActive() is self:
            StreamingContext._activeContext = None
        if stopSparkContext:
            self.sparkContext.stop()

    def remember(self, duration: float) -> None:
        self._scheduler.remembered = self._jduration(duration).milliseconds()

    def checkpoint(self, directory: str | None) -> None:
        # A recovered stream stays in the directory that has its state.
        if not self._scheduler.may_repeat:
            self._scheduler.checkpoint = None if directory is None else Checkpoint(self.sparkContext, str(directory))

    def _stream(self, node: Node) -> Any:
        return DStream(node, self, None)

    def socketTextStream(self, hostname: str, port: int, storageLevel: Any = None) -> Any:
        return self._stream(sources.Socket(self._scheduler.interval, hostname, port))

    def textFileStream(self, directory: str) -> Any:
        return self._files(directory, lambda context, paths: context.textFile(paths, 1))

    def binaryRecordsStream(self, directory: str, recordLength: int) -> Any:
        return self._files(directory, lambda context, paths: context.binaryRecords(paths, recordLength))

    def _files(self, directory: str, read: Callable[[SparkContext, str], RDD]) -> Any:
        return self._stream(sources.Files(self._scheduler.interval, str(directory), read))

    def queueStream(self, rdds: Iterable[Any], oneAtATime: bool = True, default: Any = None) -> Any:
        waiting = [_as_rdd(self.sparkContext, elements) for elements in rdds]
        otherwise = _as_rdd(self.sparkContext, default) if default else None
        return self._stream(sources.Queue(self._scheduler.interval, waiting, oneAtATime, otherwise))

    def transform(self, dstreams: Sequence[Any], transformFunc: Callable[[Sequence[RDD]], RDD]) -> Any:
        parents = [stream._jdstream for stream in dstreams]
        return self._stream(nodes.Transformed(lambda _, *rdds: transformFunc(rdds), *parents))

    def union(self, *dstreams: Any) -> Any:
        if not dstreams:
            raise ValueError("should have at least one DStream to union")
        return self.transform(dstreams, lambda rdds: rdds[0].context.union(rdds))

    def addStreamingListener(self, streamingListener: Any) -> NoReturn:
        raise no_jvm("streaming.StreamingListener")


def _as_rdd(context: SparkContext, elements: Any) -> RDD:
    return elements if isinstance(elements, RDD) else context.parallelize(elements)


def install() -> None:
    wrap(DStream, "updateStateByKey", _update_state)
    for name in VIEW_METHODS:
        wrap(DataFrame, name, _create_view)
    DStream.slice = _slice
    DStream.saveAsTextFiles = _save_as_text_files


def _create_view(plain: Any, self: Any, name: str) -> None:
    """A view outlives its batch, and needs the batch's rows until it is replaced."""
    plain(self, name)
    if (frames := to_frame.HOLDER.get(None)) is not None:
        vars(self.sparkSession).setdefault("_under_views", {})[name.lower()] = [self, frames]


def _update_state(plain: Any, self: Any, updateFunc: Any, numPartitions: Any = None, initialRDD: Any = None) -> Any:
    stream = plain(self, updateFunc, numPartitions)
    stream._jdstream.initial = _as_rdd(self._ssc.sparkContext, initialRDD) if initialRDD else None
    return stream


def _slice(self: Any, begin: datetime | float, end: datetime | float) -> list[RDD]:
    first, last = (int((at.timestamp() if isinstance(at, datetime) else at) * 1000) for at in (begin, end))
    node, scheduler = self._jdstream, self._ssc._scheduler
    rdds: list[RDD] = node.between(first - node.slide, min(last, scheduler.last_time + scheduler.interval), scheduler)
    return rdds


def _save_as_text_files(self: Any, prefix: str, suffix: str | None = None) -> None:
    def save(time: datetime, rdd: RDD) -> None:
        path = Path(rddToFileName(prefix, suffix, time))
        active = StreamingContext.getActive()
        if active is not None and active._scheduler.may_repeat:
            # This batch may have written some or all of it before the restart.
            store = path.getFileSystem(rdd.context._jsc.hadoopConfiguration())
            if store.exists(Path(path, "_SUCCESS")):
                return
            store.delete(path)
        rdd.saveAsTextFile(path.toString())

    self.foreachRDD(save)
