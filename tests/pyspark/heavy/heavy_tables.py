"""The tables of `bench heavy`, and DuckDB's answers. With 16 million events they are about 2 GB of Parquet."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import duckdb

WIDE_COLUMNS = 400


def drawn(salt: int, count: int) -> str:
    return f"(hash(hash(id), {salt}) % {max(count, 1)})::BIGINT"


def queries(rows: int) -> dict[str, str]:
    users = rows // 16
    wide = ", ".join(f"{drawn(at, 1000)} AS c{at}" for at in range(WIDE_COLUMNS))
    words = "array_to_string(list_transform(range(60), lambda word: md5((id * 60 + word)::VARCHAR)), ' ')"
    return {
        # Four of five rows have hot = 0, and as many have no sparse.
        "events": f"""SELECT id, {drawn(1, users)} AS uid,
            CASE WHEN {drawn(2, 5)} > 0 THEN 0 ELSE {drawn(3, users)} END AS hot,
            CASE WHEN {drawn(4, 5)} = 0 THEN {drawn(5, rows)} END AS sparse,
            {drawn(6, 300)} AS kind, {drawn(7, 30)} AS dom, {drawn(8, rows * 10)} AS ts,
            {drawn(9, 10**9)} / 1024 AS amount, md5(id::VARCHAR) AS token FROM range({rows}) r(id)""",
        "orders": f"""SELECT id, {drawn(10, rows)} AS event, {drawn(11, 1000)} AS price,
            repeat(md5(id::VARCHAR)[:12], 8) AS note FROM range({rows}) r(id)""",
        "documents": f"""SELECT id, {drawn(12, 1000)} AS topic, repeat({words} || ' ', 20) AS body
            FROM range({rows // 320}) r(id)""",
        "wide": f"SELECT id, {wide} FROM range({rows // 32}) r(id)",
        "periods": f"SELECT id, id * 80000 AS low, id * 80000 + 99999 AS high FROM range({rows // 8000}) r(id)",
        "pieces": f"SELECT id, id // 2000 AS piece, {drawn(13, users)} AS uid FROM range({rows // 4}) r(id)",
    }


def connect(home: Path, rows: int, **settings: Any) -> Any:
    """DuckDB with a view of each table. Makes those that are missing."""
    home.mkdir(parents=True, exist_ok=True)
    duck = duckdb.connect(config={"temp_directory": str(home / "spills"), **settings})
    duck.execute("SET enable_progress_bar = false")
    layouts = {"documents": "ROW_GROUP_SIZE 2048, FILE_SIZE_BYTES '64MB'", "pieces": "PARTITION_BY piece"}

    for name, query in queries(rows).items():
        if not (home / name).exists():
            layout = layouts.get(name, "FILE_SIZE_BYTES '64MB'")
            duck.execute(f"COPY ({query}) TO '{home}/unfinished' (FORMAT parquet, OVERWRITE, {layout})")
            (home / "unfinished").rename(home / name)
        duck.execute(f"CREATE VIEW {name} AS FROM '{home / name}/**/*.parquet'")
    return duck
