"""Answers questions in SQL with DuckDB: a line of JSON is asked, a line of JSON is answered.

A question is {"tables": [STATEMENT, ...], "queries": [QUERY, ...]}; each query is answered by {"rows": [[TEXT or null, ...], ...]}
or {"error": TEXT}. One process for thousands of questions: starting Python and DuckDB takes longer than most of them.
"""

import json
import sys

import duckdb
from cells import text

Answer = dict[str, str | list[list[str | None]]]


def answer(connection: duckdb.DuckDBPyConnection, query: str) -> Answer:
    try:
        rows = connection.execute(query).fetchall()
    except duckdb.Error as error:
        return {"error": str(error)}
    return {"rows": [[text(value) for value in row] for row in rows]}


def main() -> None:
    connection = duckdb.connect(config={"threads": 1, "memory_limit": "1GB", "temp_directory": ""})
    connection.execute("SET TimeZone = 'UTC'")
    # In DuckDB 2.0.1, this optimizer can drop the LIMIT of a sort above a join.
    connection.execute("SET disabled_optimizers = 'statistics_propagation'")
    # It would be written where answers are.
    connection.execute("SET enable_progress_bar = false")
    for line in sys.stdin:
        question = json.loads(line)
        for statement in question["tables"]:
            connection.execute(statement)
        answers = [answer(connection, query) for query in question["queries"]]
        print(json.dumps(answers), flush=True)


main()
