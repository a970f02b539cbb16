"""For `bench etl`. Each job runs in turns with DuckDB, and has to give its totals.

usage: speed.py DIRECTORY ROWS THREADS ROUNDS [PATTERN]     it makes the data in DIRECTORY, unless that is there

The variable PEER names another engine: Spark, Sail or Polars. Polars gets DuckDB's SQL. A job that a peer cannot do is left out.
Each line that it prints has the medians of one job. CPU time is that of this script, the driver and the executors.
"""

import functools
import json
import math
import os
import re
import shutil
import statistics
import sys
import time
from pathlib import Path

import duckdb
from jobs import JOBS, tables
from pyspark.sql import SparkSession
from stopwatch import drivers_cpu_seconds, timed

HOME, (ROWS, THREADS, ROUNDS), PATTERN = Path(sys.argv[1]), map(int, sys.argv[2:5]), "".join(sys.argv[5:])
OUTPUT = HOME / "output"
duck = duckdb.connect(config={"threads": THREADS, "enable_external_file_cache": False})
PEER = os.environ.get("PEER")
builder = SparkSession.builder
if PEER == "Spark":
    builder = builder.config("spark.sql.shuffle.partitions", 2 * THREADS).config(
        "spark.sql.execution.arrow.pyspark.enabled", True
    )
elif PEER == "Sail":
    from pysail.spark import SparkConnectServer

    server = SparkConnectServer("127.0.0.1", 0)
    server.start()
    builder = builder.remote("sc://{}:{}".format(*server.listening_address))
elif PEER == "Polars":
    import polars
spark = None if PEER == "Polars" else builder.getOrCreate()


def table(name, format="parquet", **options):
    return spark.read.load(f"{HOME}/{name}", format, **options)


def write(sql, directory, format):
    duck.execute(f"COPY ({sql}) TO '{directory}' (FORMAT {format}, PER_THREAD_OUTPUT)")


def on_spark(job):
    frame = job.frame(table)
    match job.sink:
        case "":
            return frame.selectExpr(f"struct({job.totals})").collect()[0][0]
        case "pandas":
            return frame.toPandas()
        case "rows":
            return frame.collect()
    return frame.write.save(str(OUTPUT), job.sink, **({"header": True} if job.sink == "csv" else {}))


def on_polars(job):
    scans = {
        "parquet": polars.scan_parquet,
        "json": polars.scan_ndjson,
        "csv": functools.partial(polars.scan_csv, try_parse_dates=True),
    }
    files = (file.split(".") for file in tables(ROWS))
    context = polars.SQLContext({name: scans[format](f"{HOME}/{name}/*") for name, format in files})
    query = re.sub("^FROM", "SELECT * FROM", job.sql)
    match job.sink:
        case "":
            named = ", ".join(f"{total} AS t{at}" for at, total in enumerate(job.totals.split(", ")))
            return context.execute(f"SELECT {named} FROM ({query}) AS job").collect().row(0)
        case "pandas":
            return context.execute(query).collect().to_pandas()
        case "rows":
            return context.execute(query).collect().rows()
    return getattr(context.execute(query), f"sink_{job.sink}".replace("json", "ndjson"))(
        OUTPUT / f"part.{job.sink}", mkdir=True
    )


def on_duckdb(job):
    match job.sink:
        case "":
            return duck.execute(f"SELECT {job.totals} FROM ({job.sql})").fetchall()[0]
        case "pandas":
            return duck.execute(job.sql).df()
        case "rows":
            return duck.execute(job.sql).fetchall()
    return write(job.sql, OUTPUT, job.sink)


def totals(job, result):
    match job.sink:
        case "":
            return result
        case "pandas":
            return duck.from_df(result).aggregate(job.totals).fetchall()[0]
        case "rows":
            return len(result), str(sum(hash(tuple(row)) for row in result))
    files = f"(SELECT * REPLACE (ts::TIMESTAMP AS ts) FROM '{OUTPUT}/[!.]*.{job.sink}')"
    return duck.execute(f"SELECT {job.totals} FROM {files}").fetchall()[0]


def measured(run, job):
    def work():
        before = time.process_time() + drivers_cpu_seconds()
        return run(job), time.process_time() + drivers_cpu_seconds() - before

    shutil.rmtree(OUTPUT, ignore_errors=True)
    (result, own), used = timed(work)
    return totals(job, result), own + (used["engine"] if run is on_spark else 0), used["seconds"]


def medians(job):
    rounds, duckdbs = [], None
    for _ in range(ROUNDS):
        found, *own = measured(on_polars if PEER == "Polars" else on_spark, job)
        if not (PEER and duckdbs):
            expected, *duckdbs = measured(on_duckdb, job)
        for one, other in zip(found, expected, strict=True):
            assert math.isclose(one, other) if isinstance(other, float) else one == other, (job.sql, found, expected)
        rounds.append(own + duckdbs)
    return list(map(statistics.median, zip(*rounds)))


HOME.mkdir(parents=True, exist_ok=True)
for file, sql in tables(ROWS).items():
    name, format = file.split(".")
    if not (HOME / name).exists():
        write(sql, HOME / name, format)
    duck.execute(f"CREATE VIEW {name} AS FROM '{HOME}/{name}/*.{format}'")
# It starts the executors.
medians(JOBS["h2o 1"])

for name, job in JOBS.items():
    if not re.search(PATTERN, name):
        continue
    try:
        print(json.dumps([name, medians(job)]), flush=True)
    except Exception:
        if not PEER:
            raise
