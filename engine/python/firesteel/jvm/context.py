"""`sc._jsc`, which is also its own `sc()`."""

from __future__ import annotations

from typing import Any

from firesteel.jvm.hadoop import Configuration
from firesteel.jvm.objects import JavaList, JavaMap, JavaObject, Members, getters, option

# They have the same names and meanings on Python's `SparkContext`.
PROPERTIES = {"appName", "applicationId", "defaultParallelism", "master", "startTime", "version"}
METHODS = {"cancelAllJobs", "getConf", "getLocalProperty", "setLocalProperty", "setLogLevel", "sparkUser", "stop"}


class JavaContext(JavaObject):
    _java_class = "org.apache.spark.SparkContext"

    def __init__(self, context: Any) -> None:
        self._context = context
        self._session = context._session

    def __getattr__(self, name: str) -> Any:
        if name in PROPERTIES:
            return lambda: getattr(self._context, name)
        if name in METHODS:
            return getattr(self._context, name)
        return super().__getattr__(name)

    def sc(self) -> JavaContext:
        return self

    def conf(self) -> Any:
        return self._context.getConf()

    def hadoopConfiguration(self) -> Configuration:
        return Configuration(self._session)

    def isStopped(self) -> bool:
        return bool(self._session.is_stopped)

    def isLocal(self) -> bool:
        return bool(self._context.master.startswith("local"))

    def getCheckpointDir(self) -> JavaObject:
        return option(self._context.getCheckpointDir())

    def uiWebUrl(self) -> JavaObject:
        return option(self._context.uiWebUrl)

    def listJars(self) -> JavaList:
        return JavaList()

    def clearJobGroup(self) -> None:
        self._context.setJobGroup(None, None)

    def getPersistentRDDs(self) -> JavaMap:
        """The cached DataFrames that the script still holds. Each has `unpersist`."""
        return JavaMap(enumerate(vars(self._session).get("_persisted", {}).values()))

    def _executors(self) -> list[str]:
        """Those that the application asks for. As in Spark, the driver is listed too."""
        count = 0 if self.isLocal() else int(self._context._setting("spark.executor.instances"))
        return ["driver", *map(str, range(count))]

    def getExecutorMemoryStatus(self) -> JavaObject:
        names = JavaList(self._executors())
        return getters("scala.collection.Map", size=len(names), keys=names, keySet=names)

    def statusTracker(self) -> JavaObject:
        executors = JavaList(getters("org.apache.spark.SparkExecutorInfo") for _ in self._executors())
        return getters("org.apache.spark.SparkStatusTracker", getExecutorInfos=executors)

    def resourceProfileManager(self) -> JavaObject:
        profile = getters("org.apache.spark.resource.ResourceProfile", id=0)
        return Members(
            "org.apache.spark.resource.ResourceProfileManager",
            defaultResourceProfile=lambda: profile,
            resourceProfileFromId=lambda _id: profile,
        )

    def maxNumConcurrentTasks(self, profile: Any = None) -> int:
        return int(self._context._task_slots())
