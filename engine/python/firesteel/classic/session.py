"""`SparkSession`, its builder and `SQLContext`."""

from __future__ import annotations

import copy
import functools
import os
import sys
from typing import Any

from pyspark.errors import PySparkRuntimeError
from pyspark.sql.connect.catalog import Catalog
from pyspark.sql.connect.conf import RuntimeConf
from pyspark.sql.connect.session import SparkSession
from pyspark.sql.connect.udf import UDFRegistration
from pyspark.sql.context import HiveContext, SQLContext
from pyspark.sql.session import SparkSession as ClassicSession
from pyspark.sql.utils import to_str
from pyspark.version import __version__

from firesteel.binding import is_own
from firesteel.classic.column_text import quoted
from firesteel.jvm import keep_delta_classic
from firesteel.jvm.objects import system_properties
from firesteel.patching import wrap

# The release of Spark whose defaults a session has.
SPARK_VERSION = "firesteel.spark.version"
# They need no JVM. They look `SparkSession` up when they run, and so find ours.
BORROWED = ("__enter__", "__exit__", "_getActiveSessionOrCreate")


class Builder(SparkSession.Builder):  # type: ignore[misc]
    def config(self, key: Any = None, value: Any = None, conf: Any = None, *, map: Any = None) -> Any:
        return super().config(key, value, map=map if conf is None else dict(conf.getAll()))

    def master(self, master: str) -> Any:
        return self.config("spark.master", master)

    def remote(self, url: str = "sc://localhost", *, location: str | None = None) -> Any:
        return self.config("spark.remote", location or url)

    def enableHiveSupport(self) -> Any:
        return self.config("spark.sql.catalogImplementation", "hive")

    def create(self) -> Any:
        if self._channel_builder is None and "SPARK_REMOTE" in os.environ:
            self._options.setdefault("spark.remote", os.environ["SPARK_REMOTE"])
        return super().create()

    def _apply_options(self, session: Any) -> None:
        options = {key: value for key, value in self._options.items() if key not in ("spark.master", "spark.remote")}
        _configure(session, options)
        if is_own(session):
            _publish(session)
            keep_delta_classic()


def _configure(session: Any, options: dict[str, str]) -> None:
    if is_own(session) and "_initial_options" not in vars(session):
        options = {key: value for key, value in system_properties.items() if key.startswith("spark.")} | options
        session._initial_options = options
        options = {SPARK_VERSION: session.conf.get(SPARK_VERSION, __version__), **options}
    if options:
        session.conf._set_all(configs=options, silent=True)


def _publish(session: Any) -> None:
    """Libraries find the running session in these attributes, and fixtures reset them."""
    SparkSession._instantiatedSession = SparkSession._activeSession = session
    if context := sys.modules.get("firesteel.context"):
        context.SparkContext._active_spark_context = context.ActiveContext()


def install() -> None:
    Builder.__module__ = ClassicSession.__module__
    Builder.__qualname__ = "SparkSession.Builder"
    SparkSession.Builder = Builder
    for name in BORROWED:
        setattr(SparkSession, name, vars(ClassicSession)[name])
    _publish(None)

    SparkSession.__new__ = _new
    wrap(SparkSession, "__init__", _init)
    wrap(SparkSession, "__del__", _finalize)
    wrap(SparkSession, "stop", _stop)
    SparkSession.newSession = _new_session(getattr(SparkSession, "newSession", None))
    # One object for each session, so that a test can patch it.
    for name in ("conf", "catalog"):
        if isinstance(plain := vars(SparkSession)[name], property) and plain.fget:
            cached = functools.cached_property(plain.fget)
            cached.__set_name__(SparkSession, name)
            setattr(SparkSession, name, cached)
    wrap(RuntimeConf, "set", _set)
    wrap(UDFRegistration, "register", _register)
    Catalog._reset = _reset_catalog
    for name in ("createTable", "createExternalTable"):
        wrap(Catalog, name, _create_table)
    _install_sql_context()


def _set(plain: Any, self: Any, key: str, value: Any) -> None:
    # `str` of an enum gives its name.
    plain(self, key, str.__str__(value) if isinstance(value, str) else to_str(value))


def _register(plain: Any, self: Any, name: str, f: Any, returnType: Any = None) -> Any:
    """The result has the registered name, and so have its columns."""
    registered = plain(self, name, f, returnType)
    if registered is not f or not is_own(self.sparkSession):
        return registered

    renamed = copy.copy(getattr(f, "_unwrapped", f))
    renamed._name = name
    return renamed._wrapped()


def _create_table(plain: Any, self: Any, tableName: str, *args: Any, **kwargs: Any) -> Any:
    """The client returns the command, which each action would run again."""
    plain(self, tableName, *args, **kwargs)
    return self._sparkSession.table(tableName)


def _reset_catalog(self: Any) -> None:
    """Tests call it between cases. Unlike Spark's, it drops no stored table: the warehouse may be shared."""
    self.setCurrentDatabase("default")
    for table in self.listTables():
        if table.isTemporary:
            self.dropTempView(table.name)
    for (name,) in self._sparkSession.sql("SHOW USER FUNCTIONS").collect():
        if "." not in name:
            self._sparkSession.sql(f"DROP TEMPORARY FUNCTION IF EXISTS {quoted(name)}")


def _session_of_context(args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    """For `SparkSession(sc)` and `SparkSession(sc, spark._jsparkSession)`. `None` for Spark Connect's arguments."""
    given = dict(zip(("sparkContext", "jsparkSession"), args)) | kwargs
    return getattr(given.get("jsparkSession") or given.get("sparkContext"), "_session", None)


def _new(cls: type, *args: Any, **kwargs: Any) -> Any:
    session = _session_of_context(args, kwargs)
    return session if isinstance(session, cls) else object.__new__(cls)


def _init(plain: Any, self: Any, *args: Any, **kwargs: Any) -> None:
    session = _session_of_context(args, kwargs)
    if session is None:
        plain(self, *args, **kwargs)
        return

    if session is not self:
        vars(self).update(vars(session), _owner=session)
    options = args[2] if len(args) > 2 else kwargs.get("options") or {}
    _configure(self, {key: to_str(value) for key, value in options.items()})


def _finalize(plain: Any, self: Any) -> None:
    """An instance of a subclass only borrows its connection."""
    if "_owner" not in vars(self):
        plain(self)


def _stop(plain: Any, self: Any) -> None:
    session = vars(self).get("_owner", self)
    plain(session)
    if SparkSession._instantiatedSession is session:
        _publish(None)
        SQLContext._instantiatedContext = None


def _new_session(of_client: Any) -> Any:
    def newSession(self: Any) -> Any:
        """A session with settings, temporary views and functions of its own."""
        if of_client is not None and not is_own(self):
            return of_client(self)
        if self.is_stopped:
            raise PySparkRuntimeError("this session is stopped; SparkSession.builder.getOrCreate() starts another")

        session = SparkSession(connection=self._client._builder.url._replace(scheme="sc").geturl())
        _configure(session, vars(self).get("_initial_options", {}))
        return session

    return newSession


def _install_sql_context() -> None:
    def __init__(self: Any, sparkContext: Any, sparkSession: Any = None, *_: Any, **__: Any) -> None:
        # Scripts also pass a session in the place of its context.
        is_session = isinstance(sparkContext, SparkSession)
        self.sparkSession = sparkSession or (sparkContext if is_session else sparkContext._session)
        SQLContext._instantiatedContext = SQLContext._instantiatedContext or self

    def get_or_create(cls: Any, /, sc: Any = None, **_: Any) -> Any:
        return SQLContext._instantiatedContext or cls(sc or SparkSession._getActiveSessionOrCreate())

    SQLContext.__new__ = lambda cls, *args, **kwargs: object.__new__(cls)
    SQLContext.__init__ = HiveContext.__init__ = __init__
    SQLContext.getOrCreate = SQLContext._get_or_create = classmethod(get_or_create)
    SQLContext.__getattr__ = lambda self, name: getattr(vars(self).get("sparkSession"), name)
    SQLContext._jsqlContext = property(lambda self: self.sparkSession._jsparkSession.sqlContext())
    SQLContext.streams = property(lambda self: self.sparkSession.streams)
