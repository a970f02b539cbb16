"""`SparkContext` as scripts with DataFrames use it. The thin client has none, because Spark's lives in a JVM."""

from __future__ import annotations

import getpass
import os
import sys
from types import ModuleType
from typing import Any, ClassVar

from pyspark.conf import SparkConf
from pyspark.sql.connect.session import SparkSession as RemoteSession
from pyspark.sql.session import SparkSession


class SparkFiles:
    """The files of `--files`, `--py-files` and `--archives`."""

    @classmethod
    def get(cls, filename: str) -> str:
        return os.path.join(cls.getRootDirectory(), filename)

    @classmethod
    def getRootDirectory(cls) -> str:
        return os.environ["FIRESTEEL_FILES"]


class SparkContext:
    _active_spark_context: ClassVar[SparkContext | None] = None
    # PySpark's own modules look whether there is one.
    _jvm: ClassVar[None] = None
    _gateway: ClassVar[None] = None

    def __init__(
        self, master: str | None = None, appName: str | None = None, *_: Any, conf: Any = None, **__: Any
    ) -> None:
        builder = SparkSession.builder.config(map=dict(conf.getAll()) if conf else {})
        self._session = (builder.appName(appName) if appName else builder).getOrCreate()
        vars(self._session)["_context"] = self

    @classmethod
    def getOrCreate(cls, conf: Any = None) -> SparkContext:
        session = RemoteSession.getActiveSession()
        return cls(conf=conf) if session is None else cls._of(session)

    @classmethod
    def _of(cls, session: Any) -> SparkContext:
        context: SparkContext = vars(session).setdefault("_context", cls.__new__(cls))
        context._session = session
        return context

    def _setting(self, key: str) -> str:
        return str(self._session.conf.get(key))

    appName = property(lambda self: self._setting("spark.app.name"))
    applicationId = property(lambda self: self._setting("spark.app.id"))
    master = property(lambda self: self._setting("spark.master"))
    version = property(lambda self: self._session.version)
    pythonVer = f"{sys.version_info.major}.{sys.version_info.minor}"
    uiWebUrl = None

    @property
    def defaultParallelism(self) -> int:
        cores = int(self._setting("spark.executor.cores")) * int(self._setting("spark.executor.instances"))
        return int(self._session.conf.get("spark.default.parallelism", str(max(cores, 2))))

    def getConf(self) -> Any:
        return SparkConf(loadDefaults=False).setAll(list(self._session.conf.getAll.items()))

    _conf = property(getConf)

    def sparkUser(self) -> str:
        return getpass.getuser()

    def setLogLevel(self, logLevel: str) -> None:
        """The driver writes only warnings beside the script's output, at any level."""

    def setCheckpointDir(self, dirName: str) -> None:
        """Checkpoints stay on the workers' disks, and need no directory."""

    def setJobDescription(self, value: str | None) -> None:
        self._session.client.job_description = value

    def setJobGroup(self, groupId: str, description: str, interruptOnCancel: bool = False) -> None:
        self._session.clearTags()
        self._session.addTag(groupId)
        self.setJobDescription(description)

    def cancelJobGroup(self, groupId: str) -> None:
        self._session.interruptTag(groupId)

    def cancelAllJobs(self) -> None:
        self._session.interruptAll()

    def addFile(self, path: str, recursive: bool = False) -> None:
        path = os.path.realpath(path.removeprefix("file://"))
        link = SparkFiles.get(os.path.basename(path))
        os.stat(path)
        if not os.path.exists(link):
            os.symlink(path, link)

    def addPyFile(self, path: str) -> None:
        self.addFile(path)
        sys.path.insert(1, SparkFiles.get("" if path.endswith(".py") else os.path.basename(path)))

    def stop(self) -> None:
        self._session.stop()

    def __enter__(self) -> SparkContext:  # noqa: PYI034
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_j"):
            raise AttributeError(
                f"there is no JVM here, and so no {name}; settings go into SparkSession.builder.config"
            )
        raise AttributeError(f"SparkContext.{name} is not offered here; spark.read and createDataFrame make DataFrames")


def _session_of(cls: type, sparkContext: SparkContext, *_: Any, **__: Any) -> Any:
    return sparkContext._session


def install(pyspark: ModuleType) -> None:
    vars(pyspark).update(SparkContext=SparkContext, SparkFiles=SparkFiles)
    for name in ("context", "files"):
        sys.modules[f"pyspark.{name}"] = vars(pyspark)[name] = sys.modules[__name__]
    RemoteSession.sparkContext = property(SparkContext._of)
    # `SparkSession(sc)` and `SQLContext(sc)` give the session that the context has begun.
    for old in (SparkSession, sys.modules["pyspark.sql"].SQLContext):
        old.__new__ = _session_of
