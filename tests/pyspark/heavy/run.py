"""One command of `bench heavy`. It fails if its answer is not the one that DuckDB gives with all the memory it wants.

usage: run.py HOME ROWS prepare PATTERN       makes the tables and those answers, and prints the names of the jobs
       run.py HOME ROWS spark JOB             through submit, or on Spark itself
       run.py HOME ROWS duckdb JOB THREADS MIB
"""

from __future__ import annotations

import json
import re
import sys
import tempfile
import zlib
from pathlib import Path

from heavy_jobs import JOBS, Job, agree, on_duckdb, on_spark


def answer_file(home: Path, job: Job) -> Path:
    return home / f"answer-{zlib.crc32(job.sql.encode()):08x}.json"


def prepare(home: Path, rows: int, pattern: str) -> None:
    from heavy_tables import connect

    duck = connect(home, rows)
    for name in filter(re.compile(pattern).search, JOBS):
        if not answer_file(home, JOBS[name]).exists():
            answer_file(home, JOBS[name]).write_text(json.dumps(on_duckdb(JOBS[name], duck)))
        print(name)


def run(home: Path, rows: int, engine: str, job: Job, limits: list[str]) -> None:
    if engine == "duckdb":
        from heavy_tables import connect

        found = on_duckdb(job, connect(home, rows, threads=limits[0], memory_limit=f"{limits[1]}MiB"))
    else:
        from pyspark.sql import SparkSession

        with tempfile.TemporaryDirectory(dir=".") as scratch:
            found = on_spark(job, SparkSession.builder.getOrCreate(), home, Path(scratch).absolute() / "output")

    expected = json.loads(answer_file(home, job).read_text())
    if not agree(job, found, expected):
        sys.exit(f"wrong answer: {found[:6]} instead of {expected[:6]}")


if __name__ == "__main__":
    directory, count, command, chosen, *rest = sys.argv[1:]
    if command == "prepare":
        prepare(Path(directory), int(count), chosen)
    else:
        run(Path(directory), int(count), command, JOBS[chosen], rest)
