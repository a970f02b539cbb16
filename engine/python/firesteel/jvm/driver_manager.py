"""`spark._jvm.java.sql.DriverManager`, with which scripts run their own statements around a write."""

from __future__ import annotations

import json
import math
import re
import uuid
from decimal import Decimal
from typing import Any

from pyspark.errors import PySparkException

from firesteel import protocol
from firesteel.jvm.objects import JavaObject

# A question mark in a string, a quoted name or a comment is no parameter.
QUOTED = r"""|"[^"]*"|`[^`]*`|--[^\n]*|/\*.*?\*/|\?\??"""
ESCAPED_STRING = r"'(?:[^'\\]|\\.)*'"
POSTGRES_TOKEN = re.compile(rf"\b[eE]{ESCAPED_STRING}|'[^']*'|(\$\w*\$).*?\1" + QUOTED, re.DOTALL)
MYSQL_TOKEN = re.compile(rf"{ESCAPED_STRING}|#[^\n]*" + QUOTED, re.DOTALL)


class Connection(JavaObject):
    _java_class = "java.sql.Connection"

    def __init__(
        self, session: Any, url: str, user: str | dict[str, str] | None = None, password: str | None = None
    ) -> None:
        self._client = session.client
        self._id = str(uuid.uuid4())
        self._is_postgres = url.lower().startswith("jdbc:postgres")
        self._commits_each = True
        self._has_sent_begin = False
        self._is_closed = False

        login = user if isinstance(user, dict) else {"user": user, "password": password}
        self._send("open", {"url": url, **{key: value for key, value in login.items() if value is not None}})

    def _send(self, name: str, options: dict[str, str]) -> Any:
        return protocol.execute_external(self._client, "jdbc", name, {**options, "connection id": self._id})

    def _execute(self, statement: str) -> None:
        self._send("run", {"parts": json.dumps([statement])})

    def _run(self, parts: list[str]) -> Any:
        self._has_sent_begin |= any(re.search(r"(?i)\b(begin|start)\b", part) for part in parts)

        # Before each statement, because the last one may have committed.
        if not self._commits_each:
            try:
                self._execute("BEGIN" if self._is_postgres else "SET autocommit = 0")
            except PySparkException as error:
                # A failed transaction takes no BEGIN, but may be rolled back, also to a savepoint.
                if "transaction is aborted" not in str(error) and not re.match(r"(?i)\s*(rollback|abort)\b", parts[0]):
                    raise

        return self._send("run", {"parts": json.dumps(parts)})

    def _is_in_own_transaction(self) -> bool:
        """Whether the script has begun one by SQL. Outside of one, PostgreSQL refuses a savepoint."""
        if not self._has_sent_begin:
            return False
        try:
            self._execute("SAVEPOINT firesteel_probe")
        except PySparkException:
            # This raises if the cause was a failed transaction.
            self._execute("SELECT 1")
            return False
        self._execute("RELEASE firesteel_probe")
        return True

    def _run_batch(self, batch: list[list[str]]) -> list[int]:
        if not (self._is_postgres and self._commits_each) or self._is_in_own_transaction():
            return [self._run(parts)["count"] for parts in batch]

        # pgJDBC sends a batch as one transaction.
        self._commits_each = False
        try:
            counts = self._run_batch(batch)
            self.commit()
            return counts
        except BaseException:
            self.rollback()
            raise
        finally:
            self._commits_each = True

    def _end(self, statement: str) -> None:
        """Always asks the server: the script may have sent its own BEGIN, or lost the connection."""
        self._execute(statement)
        if not (self._is_postgres or self._commits_each):
            self._execute("SET autocommit = 1")

    def createStatement(self) -> Statement:
        return Statement(self, "")

    def prepareStatement(self, sql: str) -> Statement:
        return Statement(self, sql)

    def prepareCall(self, sql: str) -> Statement:
        # pgJDBC takes the escape for a call of a function.
        verb = "SELECT * FROM" if self._is_postgres else "CALL"
        return Statement(self, re.sub(r"(?is)^\s*\{\s*call\s(.*)\}\s*$", rf"{verb} \1", sql))

    def setAutoCommit(self, commits_each: bool) -> None:
        if commits_each and not self._commits_each:
            self.commit()
        self._commits_each = commits_each

    def getAutoCommit(self) -> bool:
        return self._commits_each

    def commit(self) -> None:
        if self._is_postgres:
            # PostgreSQL answers the COMMIT of a failed transaction without an error.
            try:
                self._execute("SELECT 1")
            except PySparkException:
                self.rollback()
                raise
        self._end("COMMIT")

    def rollback(self) -> None:
        self._end("ROLLBACK")

    def close(self) -> None:
        self._send("close", {})
        self._is_closed = True

    def isClosed(self) -> bool:
        return self._is_closed


class Statement(JavaObject):
    """Also `PreparedStatement`. The driver quotes the parameters."""

    _java_class = "java.sql.Statement"

    def __init__(self, connection: Connection, sql: str) -> None:
        self._connection = connection
        self._sql = sql
        self._parameters: dict[int, object] = {}
        self._batch: list[list[str]] = []
        self._result: dict[str, Any] = {"columns": [], "rows": [], "count": -1}

    def _parts(self, sql: str | None) -> list[str]:
        """SQL and text parameters in turns."""
        if sql is not None:
            return [sql]

        parts = [""]
        end = number = 0
        for token in (POSTGRES_TOKEN if self._connection._is_postgres else MYSQL_TOKEN).finditer(self._sql):
            parts[-1] += self._sql[end : token.start()]
            end = token.end()
            if token[0] != "?":
                parts[-1] += "?" if token[0] == "??" else token[0]
                continue

            number += 1
            if number not in self._parameters:
                raise ValueError(f"parameter {number} of the statement has no value")
            value = self._parameters[number]
            if value is None:
                parts[-1] += " NULL "
            elif isinstance(value, (int, float, Decimal)) and math.isfinite(value):
                parts[-1] += f"({value})" if value < 0 else f" {value} "
            else:
                parts += [str(value), ""]

        parts[-1] += self._sql[end:]
        return parts

    def setObject(self, number: int, value: object) -> None:
        if value is not None and not isinstance(value, (str, int, float, Decimal)):
            raise TypeError(f"a parameter of the type {type(value).__name__} is not supported; pass it as a string")
        self._parameters[number] = value

    setString = setInt = setLong = setFloat = setDouble = setBigDecimal = setBoolean = setObject

    def setNull(self, number: int, _type: int) -> None:
        self.setObject(number, None)

    def execute(self, sql: str | None = None) -> bool:
        self._result = self._connection._run(self._parts(sql))
        return bool(self._result["columns"])

    def executeUpdate(self, sql: str | None = None) -> int:
        self.execute(sql)
        return self.getUpdateCount()

    def executeQuery(self, sql: str | None = None) -> ResultSet:
        self.execute(sql)
        return self.getResultSet()

    def addBatch(self, sql: str | None = None) -> None:
        self._batch.append(self._parts(sql))

    def executeBatch(self) -> list[int]:
        batch = self._batch
        self._batch = []
        return self._connection._run_batch(batch)

    def getUpdateCount(self) -> int:
        return -1 if self._result["columns"] else int(self._result["count"])

    def getResultSet(self) -> ResultSet:
        return ResultSet(self._result["columns"], self._result["rows"])

    def close(self) -> None:
        self._batch.clear()


class ResultSet(JavaObject):
    _java_class = "java.sql.ResultSet"

    def __init__(self, columns: list[str], rows: list[list[str | None]]) -> None:
        self._columns = [name.lower() for name in columns]
        self._rows = iter(rows)
        self._row: list[str | None] | None = None
        self._last: str | None = None

    def next(self) -> bool:
        self._row = next(self._rows, None)
        return self._row is not None

    def getString(self, column: int | str) -> str | None:
        number = self._columns.index(column.lower()) + 1 if isinstance(column, str) else column
        if self._row is None or not 1 <= number <= len(self._row):
            raise ValueError(f"the result has no current row with the column {column}; call next(), and count from 1")
        self._last = self._row[number - 1]
        return self._last

    def getBigDecimal(self, column: int | str) -> Decimal | None:
        text = self.getString(column)
        return None if text is None else Decimal(text)

    def getLong(self, column: int | str) -> int:
        return int(self.getBigDecimal(column) or 0)

    getInt = getLong

    def getDouble(self, column: int | str) -> float:
        return float(self.getString(column) or 0)

    def getBoolean(self, column: int | str) -> bool:
        return (self.getString(column) or "0").lower() not in ("0", "f", "false", "n", "no", "off", "\0")

    def wasNull(self) -> bool:
        return self._last is None

    def close(self) -> None:
        self._rows = iter(())
