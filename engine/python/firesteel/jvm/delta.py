"""`io.delta.tables`, which the Python classes of delta-spark 3 and 4 call. It sends the messages of Delta Connect."""

from __future__ import annotations

import dataclasses
import functools
import json
import re
from typing import Any

from pyspark.sql import DataFrame, functions
from pyspark.sql.connect.plan import LocalRelation

from firesteel import binding, protocol
from firesteel.classic.column_text import quoted
from firesteel.classic.errors import java_error
from firesteel.jvm.objects import JavaObject, Members
from firesteel.jvm.sql import Dataset, JavaType

PACKAGE = "io.delta.tables"
Message = dict[str, Any]


def _extension(session: Any, name: str, fields: Message) -> Message:
    value = protocol.encode(session.client, name, **fields)
    return {"type_url": f"type.googleapis.com/delta.connect.{name}", "value": value}


def _command(session: Any, **command: Any) -> None:
    protocol.execute(session.client, extension=_extension(session, "DeltaCommand", command))


def _relation(session: Any, **relation: Any) -> Any:
    return protocol.frame(session, extension=_extension(session, "DeltaRelation", relation))


def _run(session: Any, **relation: Any) -> Dataset:
    """Runs it now, and once."""
    table, schema = _relation(session, **relation)._to_table()
    return Dataset(DataFrame(LocalRelation(table if len(table) else None, schema.json()), session))


def _named(session: Any, name: str) -> Message:
    """With its database, so that a later `USE` does not make it another table."""
    if "." not in re.sub("`[^`]*`", "", name):
        name = f"{quoted(session.catalog.currentDatabase())}.{name}"
    return {"table_or_view_name": name}


def _encode_column(session: Any, column: Any) -> bytes:
    return b"" if column is None else bytes(column._column.to_plan(session.client).SerializeToString())


def _assignments(session: Any, values: dict[str, Any]) -> list[Message]:
    encode = functools.partial(_encode_column, session)
    return [{"column": encode(functions.col(name)._jc), "value": encode(value)} for name, value in values.items()]


class DeltaTable(JavaObject):
    _java_class = f"{PACKAGE}.DeltaTable"

    def __init__(self, session: Any, table: Message, frame: Any = None) -> None:
        self._session = session
        self._table = table
        self._frame = _relation(session, scan={"table": table}) if frame is None else frame

    def toDF(self) -> Dataset:
        return Dataset(self._frame)

    def alias(self, name: str) -> DeltaTable:
        with binding.paused():
            return DeltaTable(self._session, self._table, self._frame.alias(name))

    def _change(self, condition: Any) -> Message:
        target = protocol.encode_frame(self._frame, self._session.client)
        return {"target": target, "condition": _encode_column(self._session, condition)}

    def delete(self, condition: Any = None) -> None:
        _run(self._session, delete_from_table=self._change(condition))

    def update(self, *arguments: Any) -> None:
        condition = arguments[0] if len(arguments) > 1 else None
        values = arguments[-1]
        _run(self._session, update_table=self._change(condition) | {"assignments": _assignments(self._session, values)})

    def merge(self, source: Dataset, condition: Any) -> MergeBuilder:
        return MergeBuilder(self, source._python, self._change(condition))

    def history(self, limit: int | None = None) -> Dataset:
        history = _run(self._session, describe_history={"table": self._table})
        return history if limit is None else Dataset(history._python.limit(limit))

    def detail(self) -> Dataset:
        return _run(self._session, describe_detail={"table": self._table})

    def vacuum(self, hours: float | None = None) -> Dataset:
        _command(self._session, vacuum_table={"table": self._table, "retention_hours": hours})
        return Dataset(self._session.range(0).drop("id"))

    def generate(self, mode: str) -> None:
        _command(self._session, generate={"table": self._table, "mode": mode})

    def upgradeTableProtocol(self, reader: int, writer: int) -> None:
        upgrade = {"table": self._table, "reader_version": reader, "writer_version": writer}
        _command(self._session, upgrade_table_protocol=upgrade)

    def addFeatureSupport(self, name: str) -> None:
        _command(self._session, add_feature_support={"table": self._table, "feature_name": name})

    def dropFeatureSupport(self, name: str, truncates_history: bool = False) -> None:
        _command(self._session, drop_feature_support=b"")

    def restoreToVersion(self, version: int) -> Dataset:
        return _run(self._session, restore_table={"table": self._table, "version": version})

    def restoreToTimestamp(self, timestamp: str) -> Dataset:
        return _run(self._session, restore_table={"table": self._table, "timestamp": timestamp})

    def optimize(self) -> OptimizeBuilder:
        return OptimizeBuilder(self, ())

    def clone(self, target: str, is_shallow: bool, replace: bool, properties: Any, **as_of: Any) -> DeltaTable:
        name = f"delta.{quoted(target)}" if target.startswith("/") or ":/" in target else target
        clone = {"target": name, "is_shallow": is_shallow, "replace": replace, "properties": properties}
        _command(self._session, clone_table={"table": self._table, **clone, **as_of})
        return DeltaTable(self._session, _named(self._session, name))

    def cloneAtVersion(self, version: int, *arguments: Any) -> DeltaTable:
        return self.clone(*arguments, version=version)

    def cloneAtTimestamp(self, timestamp: str, *arguments: Any) -> DeltaTable:
        return self.clone(*arguments, timestamp=timestamp)


@dataclasses.dataclass
class OptimizeBuilder(JavaObject):
    table: DeltaTable
    filters: tuple[str, ...]

    def where(self, condition: str) -> OptimizeBuilder:
        return OptimizeBuilder(self.table, (*self.filters, condition))

    def executeZOrderBy(self, columns: list[str]) -> Dataset:
        optimize = {"table": self.table._table, "partition_filters": self.filters, "zorder_columns": columns}
        return _run(self.table._session, optimize_table=optimize)

    def executeCompaction(self) -> Dataset:
        return self.executeZOrderBy([])


@dataclasses.dataclass
class MergeBuilder(JavaObject):
    table: DeltaTable
    source: Any
    fields: Message

    def _with(self, **fields: Any) -> MergeBuilder:
        return dataclasses.replace(self, fields=self.fields | fields)

    def _when(self, kind: str, condition: Any = None) -> Members:
        session = self.table._session

        def add(action: str, values: dict[str, Any] | None = None) -> MergeBuilder:
            assignments = {"assignments": _assignments(session, values or {})}
            clause = {"condition": _encode_column(session, condition), action: assignments}
            return self._with(**{kind: [*self.fields.get(kind, []), clause]})

        actions = {"updateAll": "update_star", "insertAll": "insert_star"}
        actions.update({name: name for name in ("update", "insert", "delete")})
        methods = {name: functools.partial(add, action) for name, action in actions.items()}
        return Members(f"{PACKAGE}.DeltaMergeActionBuilder", **methods)

    whenMatched = functools.partialmethod(_when, "matched_actions")
    whenNotMatched = functools.partialmethod(_when, "not_matched_actions")
    whenNotMatchedBySource = functools.partialmethod(_when, "not_matched_by_source_actions")

    def withSchemaEvolution(self) -> MergeBuilder:
        return self._with(with_schema_evolution=True)

    def execute(self) -> Dataset:
        session = self.table._session
        source = protocol.encode_frame(self.source, session.client)
        return _run(session, merge_into_table=self.fields | {"source": source})


class MessageBuilder(JavaObject):
    def __init__(self, java_session: Any, **fields: Any) -> None:
        self._session = java_session._session
        self._fields = fields

    def _set(self, name: str, value: Any) -> Any:
        self._fields[name] = value
        return self

    comment = functools.partialmethod(_set, "comment")


def _unparsed(data_type: Any) -> Message:
    """JSON keeps the metadata of nested fields in every release."""
    text = data_type if isinstance(data_type, str) else data_type.json()
    return {"unparsed": {"data_type_string": text.strip('"')}}


class ColumnBuilder(MessageBuilder):
    nullable = functools.partialmethod(MessageBuilder._set, "nullable")
    generatedAlwaysAs = functools.partialmethod(MessageBuilder._set, "generated_always_as")

    def dataType(self, data_type: str | JavaType) -> Any:
        return self._set("data_type", _unparsed(data_type))

    def _identity(self, allows_insert: bool, start: int, step: int) -> Any:
        return self._set("identity_info", {"start": start, "step": step, "allow_explicit_insert": allows_insert})

    generatedAlwaysAsIdentity = functools.partialmethod(_identity, False)
    generatedByDefaultAsIdentity = functools.partialmethod(_identity, True)

    def build(self) -> Message:
        return self._fields


class TableBuilder(MessageBuilder):
    tableName = functools.partialmethod(MessageBuilder._set, "table_name")
    location = functools.partialmethod(MessageBuilder._set, "location")
    partitionedBy = functools.partialmethod(MessageBuilder._set, "partitioning_columns")
    clusterBy = functools.partialmethod(MessageBuilder._set, "clustering_columns")

    def addColumn(self, column: Message) -> Any:
        return self._set("columns", [*self._fields.get("columns", []), column])

    def addColumns(self, schema: JavaType) -> Any:
        for field in schema._python:
            column = {"name": field.name, "data_type": _unparsed(field.dataType), "nullable": field.nullable}
            self.addColumn(column | {"metadata": json.dumps(field.metadata) if field.metadata else None})
        return self

    def property(self, key: str, value: str) -> Any:
        return self._set("properties", {**self._fields.get("properties", {}), key: value})

    def execute(self) -> DeltaTable:
        _command(self._session, create_delta_table=self._fields)
        if "table_name" in self._fields:
            return DeltaTable(self._session, _named(self._session, self._fields["table_name"]))
        return DeltaTable(self._session, {"path": {"path": self._fields["location"]}})


def _open(session: Any, table: Message) -> DeltaTable:
    opened = DeltaTable(session, table)
    # Scripts create the table in their `except`, so this has to fail now.
    session.client.schema(opened._frame._plan.to_proto(session.client))
    return opened


def _not_delta(name: str) -> Exception:
    message = f"[DELTA_MISSING_DELTA_TABLE] {name} is not a Delta table."
    return java_error("org.apache.spark.sql.AnalysisException", message, condition="DELTA_MISSING_DELTA_TABLE")


def _for_path(java_session: Any, path: str, hadoop_conf: dict[str, str] | None = None) -> DeltaTable:
    session = java_session._session
    for key, value in (hadoop_conf or {}).items():
        if session.conf.get(f"spark.hadoop.{key}", None) != value:
            message = f"{key} cannot be set for one table; set spark.hadoop.{key} in the session's builder"
            raise java_error("java.lang.UnsupportedOperationException", message)

    if not _is_delta_table(java_session, path):
        raise _not_delta(quoted(path))
    return _open(session, {"path": {"path": path}})


def _for_name(java_session: Any, name: str) -> DeltaTable:
    session = java_session._session
    if not name.lower().startswith("delta.`"):
        described = session.sql(f"DESCRIBE EXTENDED {name}").collect() if session.catalog.tableExists(name) else []
        if not any(row[0] == "Provider" and row[1].lower() == "delta" for row in described):
            raise _not_delta(name if "`" in name else ".".join(f"`{part}`" for part in name.split(".")))
    return _open(session, _named(session, name))


def _is_delta_table(java_session: Any, path: str) -> bool:
    return bool(_relation(java_session._session, is_delta_table={"path": path}).collect()[0][0])


def _convert(java_session: Any, identifier: str, partitions: str | JavaType | None = None) -> DeltaTable:
    ddl = partitions.toDDL() if isinstance(partitions, JavaType) else partitions
    session = java_session._session
    _run(session, convert_to_delta={"identifier": identifier, "partition_schema_string": ddl})

    prefix, _, path = identifier.partition(".")
    is_path = prefix.lower() == "parquet" and "/" in path
    return DeltaTable(session, _named(session, f"delta.{path}" if is_path else identifier))


def table_class() -> Members:
    return Members(
        f"{PACKAGE}.DeltaTable",
        forPath=_for_path,
        forName=_for_name,
        isDeltaTable=_is_delta_table,
        convertToDelta=_convert,
        columnBuilder=lambda session, name: ColumnBuilder(session, name=name, nullable=True),
        create=functools.partial(TableBuilder, mode="MODE_CREATE"),
        createIfNotExists=functools.partial(TableBuilder, mode="MODE_CREATE_IF_NOT_EXISTS"),
        replace=functools.partial(TableBuilder, mode="MODE_REPLACE"),
        createOrReplace=functools.partial(TableBuilder, mode="MODE_CREATE_OR_REPLACE"),
    )
