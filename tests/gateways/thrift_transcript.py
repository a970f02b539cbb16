"""Prints what a HiveServer2 answers: types, values, errors and metadata. record.sh runs it against Spark.

usage: thrift_transcript.py PORT
"""

import re
import sys

import sqlalchemy
from pyhive import hive
from TCLIService import ttypes

SETUP = [
    "DROP DATABASE IF EXISTS bi CASCADE",
    "CREATE DATABASE bi",
    """CREATE TABLE bi.orders (
        id BIGINT COMMENT 'the key', ok BOOLEAN, tiny TINYINT, small SMALLINT, n INT, f FLOAT, d DOUBLE,
        price DECIMAL(12, 3), name STRING, code VARCHAR(5), fixed CHAR(3), raw BINARY, at TIMESTAMP, ntz TIMESTAMP_NTZ,
        tags ARRAY<STRING>, sizes MAP<STRING, INT>, place STRUCT<x: INT, y: DATE>, day DATE
    ) USING parquet PARTITIONED BY (day) COMMENT 'all orders'""",
    """INSERT INTO bi.orders VALUES
        (1, true, 1, 2, 3, 0.1, 0.2, 1.5, 'Zoë', 'ab', 'c', X'00FF', TIMESTAMP '2024-02-03 04:05:06.789',
         TIMESTAMP_NTZ '2024-02-03 04:05:00', array('a', NULL), map('b', 2, 'a', 1),
         named_struct('x', 1, 'y', DATE '2024-01-01'), DATE '2024-02-03'),
        (2, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL)""",
    "CREATE VIEW bi.big_orders AS SELECT id, price FROM bi.orders WHERE price > 1",
    "CREATE TEMPORARY VIEW mine AS SELECT 1 AS one",
]
QUERIES = [
    "SELECT * FROM bi.orders ORDER BY id",
    "SELECT * FROM bi.orders WHERE false",
    "SELECT NULL AS nothing, 1 AS a, 2 AS a",
    "SELECT CAST('NaN' AS FLOAT) a, CAST('-Infinity' AS DOUBLE) b, 1e10F c, 1.17549435E-38F d, 0.00000001BD e, 100BD f",
    "SELECT INTERVAL '1-2' YEAR TO MONTH a, INTERVAL '-1 02:03:04.5' DAY TO SECOND b, make_interval(1, 2, 0, 3, 4) c",
    "SELECT array(1.50, NULL) a, array(named_struct('t', TIMESTAMP '2024-01-01 00:00:00')) b, array(X'41') c",
    "SELECT DATE '0001-01-01' a, TIMESTAMP '1500-03-01 00:00:00.000001' b, '' c",
    "SELECT IF(id % 3 = 0, NULL, id) n FROM range(20) ORDER BY id",
    "SET spark.sql.session.timeZone = Asia/Tokyo",
    "SELECT at, array(at) FROM bi.orders WHERE id = 1",
    "SHOW DATABASES",
    "SHOW TABLES IN bi",
    "DESCRIBE bi.big_orders",
    "USE bi",
    "SELECT current_database();",
    "SELECT * FROM missing",
    "SELEC 1",
    "SELECT missing FROM orders",
    "SELECT 1 / (id - id) FROM range(1)",
]


def show(title, value):
    print(f"{title}: {value!r}")


def columns(client, handle):
    schema = client.GetResultSetMetadata(ttypes.TGetResultSetMetadataReq(handle)).schema
    for column in schema.columns:
        entry = column.typeDesc.types[0].primitiveEntry
        qualifiers = entry.typeQualifiers.qualifiers if entry.typeQualifiers else {}
        sizes = sorted((name, value.i32Value) for name, value in qualifiers.items())
        yield (column.position, column.columnName, ttypes.TTypeId._VALUES_TO_NAMES[entry.type], *sizes)


def rows(client, handle):
    """As they are on the wire, seven at a time."""
    while True:
        page = client.FetchResults(ttypes.TFetchResultsReq(handle, ttypes.TFetchOrientation.FETCH_NEXT, 7))
        parts = [next((kind, part) for kind, part in vars(one).items() if part) for one in page.results.columns]
        if not parts or not parts[0][1].values:
            return
        for row in range(len(parts[0][1].values)):
            is_null = [row // 8 < len(part.nulls) and part.nulls[row // 8] >> row % 8 & 1 for _, part in parts]
            yield [None if null else (kind[:-3], part.values[row]) for null, (kind, part) in zip(is_null, parts)]


def show_result(connection, title, response):
    print("#", " ".join(title.split()))
    status = response.status
    if status.statusCode != ttypes.TStatusCode.SUCCESS_STATUS:
        show("error", (re.search(r"\[[A-Z_.]+\]", status.errorMessage)[0], status.sqlState))
        return

    show("has rows", response.operationHandle.hasResultSet)
    for column in columns(connection.client, response.operationHandle):
        show("column", column)
    found = list(rows(connection.client, response.operationHandle))
    # Spark lists tables in no order.
    for row in sorted(found, key=repr) if title.startswith("GetTables") else found:
        show("row", row)
    connection.client.CloseOperation(ttypes.TCloseOperationReq(response.operationHandle))


def show_metadata(connection):
    def ask(call, *arguments):
        request = getattr(ttypes, f"T{call}Req")(connection.sessionHandle, *arguments)
        show_result(connection, f"{call} {arguments}", getattr(connection.client, call)(request))

    ask("GetCatalogs")
    ask("GetTableTypes")
    ask("GetTypeInfo")
    for pattern in (None, "b_", "%AULT", "nothing"):
        ask("GetSchemas", None, pattern)
    ask("GetTables", None, "bi", "%")
    ask("GetTables", None, "b%", "big\\_%")
    ask("GetTables", None, "bi", None, ["TABLE"])
    ask("GetTables", None, None, "mine", ["VIEW"])
    ask("GetColumns", None, "bi", "orders")
    ask("GetColumns", None, "bi", "%", "pri%")
    ask("GetColumns", None, None, "mine")
    # The remarks and the class are Spark's own.
    request = ttypes.TGetFunctionsReq(connection.sessionHandle, None, "bi", "lpa_")
    handle = connection.client.GetFunctions(request).operationHandle
    show("function", (list(columns(connection.client, handle)), [row[:3] for row in rows(connection.client, handle)]))
    for kind in ("CLI_SERVER_NAME", "CLI_DBMS_NAME", "CLI_DBMS_VER", "CLI_ODBC_KEYWORDS"):
        number = ttypes.TGetInfoType._NAMES_TO_VALUES.get(kind, 10006)
        value = connection.client.GetInfo(ttypes.TGetInfoReq(connection.sessionHandle, number)).infoValue
        show(kind, "SELECT" in value.stringValue.split(",") if kind == "CLI_ODBC_KEYWORDS" else value)


def show_clients(port):
    cursor = hive.connect(
        "127.0.0.1", port, username="ann", database="bi", configuration={"set:hiveconf:a.b": "c"}
    ).cursor()
    cursor.execute("SELECT id, price, at, day, tags, '${a.b}' FROM orders ORDER BY id", async_=True)
    while cursor.poll().operationState < ttypes.TOperationState.FINISHED_STATE:
        pass
    show("PyHive", (cursor.description, cursor.fetchall()))

    engine = sqlalchemy.create_engine(f"hive://ann@127.0.0.1:{port}/bi")
    inspector = sqlalchemy.inspect(engine)
    show("SQLAlchemy", (inspector.get_schema_names(), inspector.get_table_names("bi")))
    show("SQLAlchemy", [(one["name"], str(one["type"])) for one in inspector.get_columns("big_orders", "bi")])
    with engine.connect() as connection:
        show("SQLAlchemy", connection.execute(sqlalchemy.text("SELECT * FROM big_orders")).all())


def main(port):
    connection = hive.connect("127.0.0.1", port, username="ann", configuration={"spark.sql.session.timeZone": "UTC"})
    for statement in SETUP + QUERIES:
        request = ttypes.TExecuteStatementReq(connection.sessionHandle, statement)
        show_result(connection, statement[:100], connection.client.ExecuteStatement(request))
    show_metadata(connection)
    show_clients(port)


if __name__ == "__main__":
    main(int(sys.argv[1]))
