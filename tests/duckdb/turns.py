"""Runs the benchmark's queries with DuckDB, each when its turn has come, and prints a list of answers as JSON.

usage: turns.py ORDERS.json [--profile]      tests/src/bin/bench/duckdb.rs writes the orders and reads the answers
"""

import json
import sys
import time
from collections.abc import Iterator
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

import duckdb
from cells import text

SETTINGS = {
    # Like executors, it keeps the footers of files and reads all else again.
    "parquet_metadata_cache": "true",
    "enable_external_file_cache": "false",
    # The queries mean what they mean to DataFusion.
    "default_null_order": "'nulls_last_on_asc_first_on_desc'",
    "integer_division": "true",
    "enable_progress_bar": "false",
}


def wait(gate: str, turn: int) -> None:
    connection = HTTPConnection(gate.removeprefix("http://"))
    connection.request("GET", f"/{turn}.csv")
    connection.getresponse().read()


def operators(siblings: list[dict[str, Any]]) -> Iterator[dict[str, Any]]:
    for operator in siblings:
        yield operator
        yield from operators(operator.get("children", []))


def flow(profile: str) -> dict[str, int]:
    found = [(each["type"], each["intermediate_rows"]) for each in operators(json.loads(profile).get("operator", []))]
    return {
        "scanned": sum(rows for kind, rows in found if kind == "TABLE_SCAN"),
        # A DELIM_JOIN holds the join that does its work.
        "joined": sum(rows for kind, rows in found if kind.endswith(("JOIN", "PRODUCT")) and "DELIM" not in kind),
    }


def answer(connection: duckdb.DuckDBPyConnection, query: str, is_profiled: bool) -> dict[str, Any]:
    """A query may make a view before its SELECT, and drop it afterwards."""
    begin = time.perf_counter()
    found: dict[str, Any] = {}
    for statement in connection.extract_statements(query):
        connection.execute(statement)
        if statement.type == duckdb.StatementType.SELECT:
            found["floats"] = [str(column[1]) in ("DOUBLE", "FLOAT") for column in connection.description]
            found["rows"] = connection.fetchall()
            found["flow"] = flow(connection.get_profiling_information()) if is_profiled else None
    return found | {"millis": (time.perf_counter() - begin) * 1e3}


def main() -> None:
    path, is_profiled = Path(sys.argv[1]), "--profile" in sys.argv[2:]
    orders = json.loads(path.read_text())
    connection = duckdb.connect(
        config={
            "threads": orders["threads"],
            "memory_limit": f"{orders['memory_mib']}MiB",
            "temp_directory": str(path.with_name("spilled")),
            "autoinstall_known_extensions": False,
        }
    )
    for name, value in SETTINGS.items():
        connection.execute(f"SET {name} = {value}")
    for table in Path(orders["data"]).glob("[!.]*"):
        connection.read_parquet(f"{table}/*.parquet").create_view(table.name)
        # This reads every footer before the first turn.
        connection.execute(f"SELECT count(*) FROM {table.name}").fetchall()
    if is_profiled:
        connection.execute("SET enable_profiling = 'no_output'")
    answers = []
    for turn, query in enumerate(orders["queries"]):
        wait(orders["gate"], turn)
        answers.append(answer(connection, query, is_profiled))
    wait(orders["gate"], len(answers))
    for each in answers:
        each["rows"] = [[text(value) or "" for value in row] for row in each["rows"]]
    print(json.dumps(answers))


main()
