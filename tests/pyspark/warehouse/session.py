"""One engine's session, which runs the queries that rounds.py sends it: session.py SOCKET"""

import os
import sys
import time
from multiprocessing.connection import Client
from typing import Any


class SparkTables:
    def __init__(self, orders: dict[str, Any]) -> None:
        from pyspark.sql import SparkSession

        builder = SparkSession.builder
        if orders["engine"] == "sail":
            from pysail.spark import SparkConnectServer

            self.server = SparkConnectServer("127.0.0.1", 0)
            self.server.start()
            builder = builder.remote("sc://{}:{}".format(*self.server.listening_address))
        elif orders["engine"] == "notebook":
            builder = builder.remote(orders["connect"]).config(map=orders["settings"])
        self.spark = builder.getOrCreate()
        for table in orders["tables"]:
            self.spark.read.format(orders["format"]).load(f"{orders['root']}/{table}/").createOrReplaceTempView(table)

    def run(self, statement: str) -> list[Any]:
        return self.spark.sql(statement.replace('"', "`").replace("create view", "create temporary view")).collect()


class DuckdbTables:
    """Of a Delta table it reads the files, which are all of one version."""

    def __init__(self, orders: dict[str, Any]) -> None:
        if "HTTPFS" in os.environ:
            from engines import DuckdbEngine

            self.database = DuckdbEngine(orders).database
        else:
            import duckdb

            self.database = duckdb.connect(config={"threads": orders["cores"], "autoinstall_known_extensions": False})
        # Like executors, it keeps the footers of files and reads all else again.
        self.database.execute("""
            SET parquet_metadata_cache = true;
            SET enable_external_file_cache = false;
            SET enable_progress_bar = false;
            SET default_null_order = 'nulls_first_on_asc_last_on_desc'""")
        for table in orders["tables"]:
            files = f"'{orders['root']}/{table}/**/*.parquet'"
            self.database.execute(f"CREATE VIEW {table} AS FROM read_parquet({files})")

    def run(self, statement: str) -> list[Any]:
        result = self.database.execute(statement)
        return result.fetchall() if "view" not in statement.lower().split()[:2] else []


def answer(tables: SparkTables | DuckdbTables, sql: str) -> dict[str, Any]:
    start = time.perf_counter()
    try:
        # A query may make a view before its SELECT, and drop it afterwards.
        results = [tables.run(statement) for statement in sql.split(";") if statement.strip()]
    except Exception as error:  # noqa: BLE001 - each engine has its own, and the other queries still count
        return {"error": f"{type(error).__name__}: {error}"[:300]}
    seconds = time.perf_counter() - start
    return {"seconds": seconds, "rows": [tuple(row) for rows in results for row in rows]}


def main() -> None:
    with Client(sys.argv[1]) as connection:
        orders = connection.recv()
        tables = (DuckdbTables if orders["engine"] == "duckdb" else SparkTables)(orders)
        while sql := connection.recv():
            connection.send(answer(tables, sql))
    if isinstance(tables, SparkTables):
        tables.spark.stop()


if __name__ == "__main__":
    main()
