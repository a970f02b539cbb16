"""`SparkContext`. The thin client has none, because Spark's lives in a JVM. Executors import this too, so it needs no gRPC."""

from __future__ import annotations

import contextlib
import functools
import getpass
import os
import re
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, ClassVar, NoReturn
from urllib.parse import urlparse

from pyspark.conf import SparkConf
from pyspark.errors import PySparkRuntimeError
from pyspark.sql.session import SparkSession
from pyspark.taskcontext import TaskContext

from firesteel.jvm.objects import no_jvm, system_properties
from firesteel.rdd import (
    accumulators,
    jobs,
    lineage,
    listed,
    missing,
    pickle_files,
    reading,
    sent_files,
    sequence_files,
)
from firesteel.rdd.api import RDD
from firesteel.rdd.broadcast import Broadcast

BUDGET_BYTES_MAX = 512 << 20
LOOPBACK = "127.0.0.1"
JOB_DESCRIPTION, JOB_GROUP = "spark.job.description", "spark.jobGroup.id"


class ActiveContext:
    """`SparkContext._active_spark_context`. The context of a session is made when it is first needed."""

    def __get__(self, instance: Any, owner: Any = None) -> Any:
        session = SparkSession._instantiatedSession
        return None if session is None or session.is_stopped else session.sparkContext


class OfActiveContext:
    """`SparkContext._jvm`, for scripts. To PySpark's own modules it is `None`, or they would hand it their work."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __get__(self, instance: Any, owner: Any = None) -> Any:
        is_pyspark = sys._getframe(1).f_globals.get("__name__", "").partition(".")[0] == "pyspark"
        return None if is_pyspark else getattr(owner._active_spark_context, self._name, None)


class SparkContext:
    _active_spark_context: ClassVar[Any] = ActiveContext()
    _lock: ClassVar[Any] = threading.RLock()
    _jvm: ClassVar[Any] = OfActiveContext("_jvm")
    _gateway: ClassVar[Any] = OfActiveContext("_gateway")

    _session: Any

    def __new__(  # noqa: PYI034
        cls,
        master: str | None = None,
        appName: str | None = None,
        sparkHome: str | None = None,
        pyFiles: Iterable[str] | None = None,
        environment: dict[str, str] | None = None,
        batchSize: int = 0,
        serializer: Any = None,
        conf: Any = None,
        *_: Any,
        **__: Any,
    ) -> SparkContext:
        """The context of the session that runs, or of a new one."""
        if TaskContext.get() is not None:
            _refuse_in_executor()
        from pyspark.sql.connect.session import SparkSession as Remote

        options = dict(conf.getAll()) if conf else {}
        options.update({f"spark.executorEnv.{name}": value for name, value in (environment or {}).items()})
        options.update({"spark.app.name": appName} if appName else {})
        # The submission says where a script runs; a notebook may name a cluster here.
        master = master or options.get("spark.master")
        options.pop("spark.master", None)
        if master and master.startswith("sc://"):
            options["spark.remote"] = master
        elif master and ("firesteel.launcher" in sys.modules or "FIRESTEEL_DRIVER" in os.environ):
            options["spark.master"] = master
        is_begun = Remote.getActiveSession() or Remote._get_default_session()
        context = cls._of((Remote if is_begun else SparkSession).builder.config(map=options).getOrCreate())
        for path in pyFiles or ():
            context.addPyFile(path)
        return context

    @classmethod
    def getOrCreate(cls, conf: Any = None) -> SparkContext:
        return cls(conf=conf)

    @classmethod
    def _of(cls, session: Any) -> SparkContext:
        if "_context" not in vars(session):
            context = session._context = object.__new__(cls)
            context._begin(session)
        found: SparkContext = session._context
        return found

    def _begin(self, session: Any) -> None:
        self._session, self.startTime = session, int(time.time() * 1000)
        self.listFiles: list[str] = []
        self.listArchives: list[str] = []
        self._checkpoint_directory: str | None = None
        self._properties = session.client.local_properties = threading.local()
        self._under_frames: list[object] = []

    @functools.cached_property
    def _view(self) -> Any:
        from firesteel.jvm.view import JvmView

        return JvmView(self._session)

    def __getattribute__(self, name: str) -> Any:
        """Fixtures set these two to `None` on the class, and expect the next context to have them."""
        if name not in ("_jvm", "_gateway") or name in vars(self):
            return super().__getattribute__(name)
        from firesteel.jvm.view import gateway

        return self._view if name == "_jvm" else gateway(self._view)

    @property
    def _jsc(self) -> Any:
        from firesteel.jvm.context import JavaContext

        return None if self._session.is_stopped else JavaContext(self)

    @classmethod
    def _ensure_initialized(cls, *_: Any, **__: Any) -> None:
        """Shells and fixtures call it to start the JVM."""

    @classmethod
    def setSystemProperty(cls, key: str, value: str) -> None:
        """Those that begin with `spark.` are settings of the next application."""
        system_properties[key] = value

    @classmethod
    def getSystemProperty(cls, key: str) -> str | None:
        return system_properties.get(key)

    def stop(self) -> None:
        self._session.stop()

    def __enter__(self) -> SparkContext:  # noqa: PYI034
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def __repr__(self) -> str:
        return f"<SparkContext master={self.master} appName={self.appName}>"

    def __reduce__(self) -> NoReturn:
        _refuse_in_executor()

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> NoReturn:
            raise missing.attribute("SparkContext", name)

    # Settings

    def _setting(self, key: str) -> str:
        return str(self._session.conf.get(key))

    appName = property(lambda self: self._setting("spark.app.name"))
    applicationId = property(lambda self: self._setting("spark.app.id"))
    master = property(lambda self: self._setting("spark.master"))
    version = property(lambda self: self._session.version)
    resources = property(lambda self: {})
    pythonVer = f"{sys.version_info.major}.{sys.version_info.minor}"
    pythonExec = sys.executable
    sparkHome = uiWebUrl = None

    @property
    def environment(self) -> dict[str, str]:
        prefix = "spark.executorEnv."
        return {key.removeprefix(prefix): value for key, value in self.getConf().getAll() if key.startswith(prefix)}

    def _parallelism_set(self) -> int | None:
        return int(self._session.conf.get("spark.default.parallelism", None) or 0) or None

    def _task_slots(self) -> int:
        return int(self._setting("spark.executor.cores")) * int(self._setting("spark.executor.instances"))

    @property
    def defaultParallelism(self) -> int:
        return self._parallelism_set() or max(self._task_slots(), 1 if self.master.startswith("local") else 2)

    @property
    def defaultMinPartitions(self) -> int:
        return min(self.defaultParallelism, 2)

    def _memory_budget(self) -> int:
        """What one step of a shuffle may hold. A task has two such steps, and shares its executor with the engine."""
        if said := self._session.conf.get("spark.python.worker.memory", None):
            return _bytes(said)
        share = _bytes(self._setting("spark.executor.memory")) // int(self._setting("spark.executor.cores"))
        return min(share // 6, BUDGET_BYTES_MAX)

    @functools.cached_property
    def _driver_host(self) -> str:
        """The address from which this machine reaches its master."""
        master = urlparse(self.master.partition(",")[0]).hostname
        with contextlib.suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe:
            # This only chooses a route, and sends nothing.
            probe.connect((master or LOOPBACK, 1))
            return str(probe.getsockname()[0])
        return LOOPBACK

    def getConf(self) -> Any:
        conf = self._session.conf
        warehouse = "spark.sql.warehouse.dir"
        settings = {"spark.driver.host": self._driver_host, warehouse: conf.get(warehouse), **conf.getAll}
        return SparkConf(loadDefaults=False).setAll(list(settings.items()))

    _conf = property(getConf)

    def sparkUser(self) -> str:
        return getpass.getuser()

    def setLogLevel(self, logLevel: str) -> None:
        """The driver writes only warnings beside the script's output, at any level."""

    def setCheckpointDir(self, dirName: str) -> None:
        """Checkpoints stay on the workers' disks, and nothing is written here."""
        self._checkpoint_directory = dirName

    def getCheckpointDir(self) -> str | None:
        return self._checkpoint_directory

    # RDDs

    def parallelize(self, c: Iterable[Any], numSlices: int | None = None) -> RDD:
        return RDD(self, listed.node_of(c, self.defaultParallelism if numSlices is None else int(numSlices)))

    def range(self, start: int, end: int | None = None, step: int = 1, numSlices: int | None = None) -> RDD:
        return self.parallelize(range(0, start, step) if end is None else range(start, end, step), numSlices)

    def emptyRDD(self) -> RDD:
        return RDD(self, lineage.Made(list))

    def union(self, rdds: Sequence[RDD]) -> RDD:
        nodes, partitioners = [rdd._node for rdd in rdds], [rdd.partitioner for rdd in rdds]
        if rdds and partitioners[0] is not None and partitioners.count(partitioners[0]) == len(rdds):
            return RDD(self, lineage.Aligned(*nodes), partitioners[0])
        return RDD(self, lineage.Union(*nodes))

    def textFile(self, name: str, minPartitions: int | None = None, use_unicode: bool = True) -> RDD:
        return reading.text_file(self, name, minPartitions or self.defaultMinPartitions, use_unicode)

    def wholeTextFiles(self, path: str, minPartitions: int | None = None, use_unicode: bool = True) -> RDD:
        return reading.whole_text_files(self, path, minPartitions or self.defaultMinPartitions, use_unicode)

    def binaryFiles(self, path: str, minPartitions: int | None = None) -> RDD:
        return reading.binary_files(self, path, minPartitions or self.defaultMinPartitions)

    def binaryRecords(self, path: str, recordLength: int) -> RDD:
        return reading.binary_records(self, path, recordLength)

    def pickleFile(self, name: str, minPartitions: int | None = None) -> RDD:
        return reading.decoded_files(self, name, pickle_files.read)

    def sequenceFile(
        self,
        path: str,
        keyClass: str | None = None,
        valueClass: str | None = None,
        keyConverter: str | None = None,
        valueConverter: str | None = None,
        minSplits: int | None = None,
        batchSize: int = 0,
    ) -> RDD:
        if converter := keyConverter or valueConverter:
            raise no_jvm(converter)

        pairs = reading.decoded_files(self, path, sequence_files.read)
        # Spark reads a record now, and scripts tell a file's format by the error.
        pairs.take(1)
        return pairs

    def runJob(
        self,
        rdd: RDD,
        partitionFunc: Callable[[Iterator[Any]], Iterable[Any]],
        partitions: Sequence[int] | None = None,
        allowLocal: bool = False,
    ) -> list[Any]:
        if partitions is not None and not all(0 <= p < rdd.getNumPartitions() for p in partitions):
            raise ValueError(f"the RDD has {rdd.getNumPartitions()} partitions, and not all of {list(partitions)}")
        return jobs.collect(self._session, rdd.mapPartitions(partitionFunc)._node, partitions)

    # What functions share

    def broadcast(self, value: Any) -> Broadcast:
        return Broadcast._send(self._session, value)

    def accumulator(self, value: Any, accum_param: Any = None) -> accumulators.Accumulator:
        return accumulators.create(value, accum_param)

    def addFile(self, path: str, recursive: bool = False) -> None:
        sent_files.add_file(self._session, path, recursive)
        self.listFiles.append(sent_files.address_of(os.fspath(path)))

    def addPyFile(self, path: str) -> None:
        sent_files.add_py_file(self._session, path)
        self.listFiles.append(sent_files.address_of(os.fspath(path)))

    def addArchive(self, path: str) -> None:
        sent_files.add_archive(self._session, os.fspath(path))
        self.listArchives.append(sent_files.address_of(os.fspath(path)))

    # Jobs

    def setLocalProperty(self, key: str, value: str | None) -> None:
        vars(self._properties)[key] = value
        if value is None:
            del vars(self._properties)[key]
        if key == JOB_DESCRIPTION:
            self._session.client.job_description = value

    def getLocalProperty(self, key: str) -> str | None:
        return vars(self._properties).get(key)

    def setJobDescription(self, value: str | None) -> None:
        self.setLocalProperty(JOB_DESCRIPTION, value)

    def setJobGroup(self, groupId: str, description: str, interruptOnCancel: bool = False) -> None:
        if (before := self.getLocalProperty(JOB_GROUP)) and _tag(before) in self.getJobTags():
            self._session.removeTag(_tag(before))
        if groupId:
            self._session.addTag(_tag(groupId))
        self.setLocalProperty(JOB_GROUP, groupId)
        self.setJobDescription(description)

    def setInterruptOnCancel(self, interruptOnCancel: bool) -> None:
        """The functions of a cancelled job are always ended."""

    def addJobTag(self, tag: str) -> None:
        self._session.addTag(tag)

    def removeJobTag(self, tag: str) -> None:
        self._session.removeTag(tag)

    def getJobTags(self) -> set[str]:
        return set(self._session.getTags())

    def clearJobTags(self) -> None:
        self._session.clearTags()

    def cancelJobsWithTag(self, tag: str) -> None:
        self._session.interruptTag(tag)

    def cancelJobGroup(self, groupId: str) -> None:
        self.cancelJobsWithTag(_tag(groupId))

    def cancelAllJobs(self) -> None:
        self._session.interruptAll()


def _tag(group: str) -> str:
    """A group's name may have commas, and a tag may not."""
    return group.replace(",", "%2C")


def _refuse_in_executor() -> NoReturn:
    raise PySparkRuntimeError(errorClass="CONTEXT_ONLY_VALID_ON_DRIVER", messageParameters={})


def _bytes(size: str) -> int:
    """`512m`, `4g`; a bare number means MiB."""
    found = re.fullmatch(r"([\d.]+) *([kmgt]?)(i?b)?", size.strip().lower())
    if found is None:
        raise ValueError(f"{size!r} is no size of memory, such as 512m")
    unit = found[2] or ("b" if found[3] else "m")
    return int(float(found[1]) * 1024 ** "bkmgt".index(unit))
