"""`df._jdf`, `column._jc` and `spark._jsparkSession`. Each holds its Python object, and does its work through that."""

from __future__ import annotations

import functools
import json
from typing import Any

from pyspark.sql import Column, DataFrame, SparkSession, functions, types
from pyspark.sql.connect.plan import LocalRelation

from firesteel.classic.column_text import quoted, string_literal, text
from firesteel.jvm.hadoop import Configuration
from firesteel.jvm.objects import JavaList, JavaObject, Members, getters, option

PACKAGE = "org.apache.spark.sql"


def to_java(value: Any, session: Any) -> Any:
    if isinstance(value, DataFrame):
        return Dataset(value)
    if isinstance(value, Column):
        return JavaColumn(value)
    if isinstance(value, SparkSession):
        return JavaSession(value)
    if isinstance(value, types.DataType):
        return JavaType(value, session)
    return JavaList(to_java(item, session) for item in value) if isinstance(value, list) else value


def to_python(value: Any) -> Any:
    if isinstance(value, Delegate):
        return value._python
    return [to_python(item) for item in value] if isinstance(value, list) else value


class Delegate(JavaObject):
    """Scala's API has the names of Python's, with methods in the place of properties."""

    def __init__(self, python: Any, session: Any, java_class: str) -> None:
        self._python = python
        self._session = session
        self._java_class = java_class

    def __getattr__(self, name: str) -> Any:
        # Not `hasattr` of the object: a column has a field of every name.
        if name.startswith("_") or not (hasattr(type(self._python), name) or name in vars(self._python)):
            return super().__getattr__(name)

        def method(*args: Any) -> Any:
            member = getattr(self._python, name)
            return to_java(member(*map(to_python, args)) if callable(member) else member, self._session)

        return method

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Delegate) and self._python is other._python

    def __hash__(self) -> int:
        return id(self._python)

    hashCode = __hash__


class JavaType(Delegate):
    def __init__(self, data_type: Any, session: Any) -> None:
        super().__init__(data_type, session, f"{PACKAGE}.types.{type(data_type).__name__}")

    def treeString(self, level: int | None = None) -> str:
        frame = DataFrame(LocalRelation(None, self._python.json()), self._session)
        client = self._session.client
        return str(client._analyze(method="tree_string", plan=frame._plan.to_proto(client), level=level).tree_string)

    def toDDL(self) -> str:
        fields = getattr(self._python, "fields", [self._python])
        return ",".join(_field_sql(field, " ") for field in fields)

    def sql(self) -> str:
        return _type_sql(self._python)

    def catalogString(self) -> str:
        return str(self._python.simpleString())

    def prettyJson(self) -> str:
        return json.dumps(self._python.jsonValue(), indent=2, separators=(",", " : "))

    def toString(self) -> str:
        return _scala_text(self._python)


def _scala_text(value: Any) -> str:
    """A type or a field, as its case class prints."""
    if isinstance(value, bool):
        return str(value).lower()
    if not isinstance(value, types.DataType):
        return str(value)

    own = [part for name, part in vars(value).items() if name not in ("metadata", "collation", "hasPrecisionInfo")]
    parts = value.fields if isinstance(value, types.StructType) else own
    return type(value).__name__ + (f"({','.join(map(_scala_text, parts))})" if own else "")


def _field_sql(field: Any, separator: str) -> str:
    not_null = "" if field.nullable else " NOT NULL"
    comment = f" COMMENT {string_literal(field.metadata['comment'])}" if "comment" in field.metadata else ""
    return f"{quoted(field.name)}{separator}{_type_sql(field.dataType)}{not_null}{comment}"


def _type_sql(data_type: Any) -> str:
    if isinstance(data_type, types.StructType):
        return f"STRUCT<{', '.join(_field_sql(field, ': ') for field in data_type)}>"
    if isinstance(data_type, types.ArrayType):
        return f"ARRAY<{_type_sql(data_type.elementType)}>"
    if isinstance(data_type, types.MapType):
        return f"MAP<{_type_sql(data_type.keyType)}, {_type_sql(data_type.valueType)}>"
    return str(data_type.simpleString().upper())


class JavaColumn(Delegate):
    def __init__(self, column: Any) -> None:
        super().__init__(column, None, f"{PACKAGE}.Column")
        self._column = column

    def toString(self) -> str:
        return text(self._column._expr)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, JavaColumn) and repr(self._column._expr) == repr(other._column._expr)

    def __hash__(self) -> int:
        return hash(self.toString())

    def expr(self) -> JavaObject:
        """Only names and strings have their SQL: the text of another expression would not parse to the same."""
        parts = vars(self._column._expr)
        known = {"toString": self.toString()}
        if "_unparsed_identifier" in parts:
            name = parts["_unparsed_identifier"]
            known.update(name=self.toString(), sql=name if "`" in name else ".".join(map(quoted, name.split("."))))
        elif "_alias" in parts:
            known.update(name=parts["_alias"][0])
        elif isinstance(parts.get("_value"), str):
            known.update(sql=string_literal(parts["_value"]))
        return getters(f"{PACKAGE}.catalyst.expressions.Expression", **known)

    named = expr

    def node(self) -> JavaObject:
        """The node of an alias has a list of names."""
        if not (names := vars(self._column._expr).get("_alias")):
            return self.expr()
        sequence = getters("scala.collection.immutable.Seq", head=names[0], last=names[-1], size=len(names))
        return getters(f"{PACKAGE}.internal.Alias", toString=self.toString(), name=sequence)


class Dataset(Delegate):
    def __init__(self, frame: Any) -> None:
        super().__init__(frame, frame.sparkSession, f"{PACKAGE}.Dataset")

    def showString(self, rows: int, truncate: int = 20, vertical: bool = False) -> str:
        return str(self._python._show_string(rows, truncate, vertical))

    def toDF(self, names: list[str] | None = None) -> Dataset:
        return self if names is None else Dataset(self._python.toDF(*names))

    def col(self, name: str) -> JavaColumn:
        return JavaColumn(self._python[name])

    apply = col

    def toString(self) -> str:
        return repr(self._python).removeprefix("DataFrame")

    def queryExecution(self) -> JavaObject:
        """The plans can be printed, and are Firesteel's."""

        def explain(mode: str) -> str:
            return str(self._python._explain_string(mode=mode))

        def plan(mode: str) -> Any:
            show = functools.partial(explain, mode)
            return lambda: Members(f"{PACKAGE}.execution.QueryExecution.plan", toString=show, treeString=show)

        return Members(
            f"{PACKAGE}.execution.QueryExecution",
            explainString=explain,
            toString=functools.partial(explain, "extended"),
            simpleString=functools.partial(explain, "simple"),
            **dict.fromkeys(["logical", "analyzed", "optimizedPlan"], plan("extended")),
            **dict.fromkeys(["sparkPlan", "executedPlan"], plan("simple")),
        )


class SqlConf(Delegate):
    def __init__(self, session: Any) -> None:
        super().__init__(session.conf, session, f"{PACKAGE}.internal.SQLConf")
        self.getConfString = session.conf.get
        self.setConfString = session.conf.set
        self.sessionLocalTimeZone = functools.partial(session.conf.get, "spark.sql.session.timeZone")

    def contains(self, key: str) -> bool:
        return self._python.get(key, None) is not None


class JavaCatalog(Delegate):
    def __init__(self, session: Any) -> None:
        super().__init__(session.catalog, session, f"{PACKAGE}.catalog.Catalog")

    def __getattr__(self, name: str) -> Any:
        # These return Datasets of Scala's objects.
        return JavaObject.__getattr__(self, name) if name.startswith(("list", "get")) else super().__getattr__(name)

    def tableExists(self, *names: str) -> bool:
        """Scala takes the database first, and Python last."""
        return bool(self._python.tableExists(*reversed(names)))

    def functionExists(self, *names: str) -> bool:
        return bool(self._python.functionExists(*reversed(names)))


class JavaSqlContext(JavaCatalog):
    def tables(self, database: str | None = None) -> Dataset:
        return Dataset(self._session.sql("SHOW TABLES" + (f" IN {quoted(database)}" if database else "")))

    def tableNames(self, database: str | None = None) -> list[str]:
        return [row.tableName for row in self.tables(database)._python.collect()]

    def sparkSession(self) -> JavaSession:
        return JavaSession(self._session)


class JavaSession(Delegate):
    def __init__(self, session: Any) -> None:
        super().__init__(session, session, f"{PACKAGE}.SparkSession")

    def catalog(self) -> JavaCatalog:
        return JavaCatalog(self._session)

    def sqlContext(self) -> JavaSqlContext:
        return JavaSqlContext(self._session)

    def conf(self) -> SqlConf:
        return SqlConf(self._session)

    def sparkContext(self) -> Any:
        return self._session._jsc

    def parseDataType(self, json_text: str) -> JavaType:
        return JavaType(types._parse_datatype_json_string(json_text), self._session)

    def sessionState(self) -> JavaObject:
        return Members(f"{PACKAGE}.catalyst.SessionState", conf=self.conf, newHadoopConf=self._new_hadoop_conf)

    def _new_hadoop_conf(self) -> Configuration:
        """Spark copies the session's settings into it."""
        return Configuration(self._session, overrides=dict(self._session.conf.getAll))

    def sharedState(self) -> JavaObject:
        cache = Members(f"{PACKAGE}.execution.CacheManager", clearCache=self._session.catalog.clearCache)
        return getters(f"{PACKAGE}.catalyst.SharedState", cacheManager=cache)

    def cleanupPythonWorkerLogs(self) -> None:
        """PySpark's test cases call it. Such logs are not kept."""


def _literal(value: Any) -> JavaObject:
    """Scripts use it to quote a string for SQL."""
    if not isinstance(value, str):
        return Members(f"{PACKAGE}.catalyst.expressions.Literal")
    escaped = value.replace("\\", "\\\\").replace("'", "\\'")
    return getters(f"{PACKAGE}.catalyst.expressions.Literal", sql=f"'{escaped}'", value=value)


def classes(session: Any) -> list[Any]:
    def from_ddl(ddl: str) -> JavaType:
        return JavaType(session._parse_ddl(ddl), session)

    def active() -> JavaObject:
        return option(to_java(SparkSession.getActiveSession(), session))

    from_json = JavaSession(session).parseDataType
    literal = Members(f"{PACKAGE}.catalyst.expressions.Literal", apply=_literal)
    return [
        Delegate(functions, session, f"{PACKAGE}.functions"),
        Members(f"{PACKAGE}.types.DataType", fromDDL=from_ddl, fromJson=from_json),
        Members(f"{PACKAGE}.types.StructType", fromDDL=from_ddl, fromJson=from_json, fromString=from_json),
        Members(f"{PACKAGE}.SparkSession", getActiveSession=active, getDefaultSession=active),
        Members(f"{PACKAGE}.execution.ExplainMode", fromString=str),
        literal,
        Members(f"{PACKAGE}.catalyst.expressions.Literal$", **{"MODULE$": literal}),
        Members(
            f"{PACKAGE}.api.python.PythonSQLUtils",
            explainString=lambda execution, mode: execution.explainString(mode),
            parseDataType=from_ddl,
        ),
    ]
