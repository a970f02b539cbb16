"""Jobs that are known to exhaust an executor's memory, or to end in one slow task.

Each gives numbers and texts, of which the first is a key. All of them go into a checksum.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

TABLES = ("events", "orders", "documents", "wide", "periods", "pieces")


@dataclass
class Job:
    #: For DuckDB, and for Spark unless there is a `frame`.
    sql: str
    #: Gets the session, and a path to write to.
    frame: Callable[[Any, str], Any] | None = None
    tolerance: float = 1e-9


def in_sql(text: str) -> Callable[[Any, str], Any]:
    return lambda spark, _: spark.sql(text)


def written(table: str, arrange: Callable[[Any], Any], *partition_by: str) -> Job:
    def frame(spark: Any, path: str) -> Any:
        rows = spark.table(table)
        arrange(rows).write.parquet(path, partitionBy=list(partition_by))
        return spark.read.parquet(path).select(rows.columns)

    return Job(f"SELECT * FROM {table}", frame)


def window(calls: str, table: str = "events") -> Job:
    return Job(f"SELECT id, {'token' if table == 'events' else 'body'}, {calls} FROM {table}")


def summary(spark: Any, _: str) -> Any:
    medians = spark.table("events").drop("token").summary().collect()[5]
    return spark.createDataFrame([(0, float(medians.amount), float(medians.ts))])


def quantiles(spark: Any, _: str) -> Any:
    return spark.createDataFrame([(0, *spark.table("events").approxQuantile("amount", [0.5, 0.99], 0.001))])


def cached(spark: Any, _: str) -> Any:
    orders = spark.table("orders").cache()
    orders.count()
    return orders.groupBy("event").agg({"note": "max"})


def merge(spark: Any, path: str) -> Any:
    spark.table("orders").write.format("delta").save(path)
    spark.sql(f"""MERGE INTO delta.`{path}` o USING (SELECT * FROM events WHERE dom < 15) e ON o.id = e.id
        WHEN MATCHED THEN UPDATE SET note = token""")
    return spark.read.format("delta").load(path).select("id", "note")


def pandas_groups(spark: Any, _: str) -> Any:
    def centered(group: Any) -> Any:
        return group.assign(ts=group.ts - group.ts.min())

    rows = spark.table("events").select("id", "kind", "ts")
    return rows.groupBy("kind").applyInPandas(centered, rows.schema)


def pandas_documents(spark: Any, _: str) -> Any:
    def stripped(batches: Any) -> Any:
        return (batch.assign(body=batch.body.str.strip()) for batch in batches)

    rows = spark.table("documents")
    return rows.mapInPandas(stripped, rows.schema)


def computed_documents(spark: Any, path: str) -> Any:
    rows = spark.table("documents").selectExpr("id", "repeat(md5(string(id)), 1000) AS body")
    rows.repartition(8, "id").write.parquet(path)
    return spark.read.parquet(path)


BY_TIME = "PARTITION BY hot ORDER BY ts, id"

JOBS = {
    "window_hot_total": window("sum(kind) OVER (PARTITION BY hot)"),
    "window_null_keys": window("count(*) OVER (PARTITION BY sparse)"),
    "window_hot_running": window(f"sum(kind) OVER ({BY_TIME}), lag(dom) OVER ({BY_TIME})"),
    "window_large_peers": window("max(ts) OVER (PARTITION BY hot ORDER BY dom % 2)"),
    "window_shares": window(f"percent_rank() OVER ({BY_TIME}), ntile(10) OVER ({BY_TIME})"),
    "window_to_the_end": window("sum(kind) OVER (ORDER BY id ROWS BETWEEN 1 FOLLOWING AND UNBOUNDED FOLLOWING)"),
    "window_sliding": window("sum(kind) OVER (PARTITION BY hot ORDER BY ts RANGE 1000 PRECEDING)"),
    "window_forward_fill": Job(
        f"SELECT id, last_value(sparse IGNORE NULLS) OVER ({BY_TIME}) FROM events",
        in_sql(f"SELECT id, last(sparse, true) OVER ({BY_TIME}) FROM events"),
    ),
    "window_over_all": window("row_number() OVER (ORDER BY ts, id)"),
    "window_documents": window("count(*) OVER (PARTITION BY topic % 3)", "documents"),
    "summary": Job("SELECT 0, median(amount), median(ts) FROM events", summary, 1e-3),
    "approx_quantile": Job("SELECT 0, median(amount), quantile_disc(amount, 0.99) FROM events", quantiles, 5e-3),
    "approx_by_group": Job(
        "SELECT hot, quantile_disc(amount, 0.5) FROM events GROUP BY hot",
        in_sql("SELECT hot, percentile_approx(amount, 0.5) FROM events GROUP BY hot"),
        1e-3,
    ),
    "median_hot": Job("SELECT hot, median(amount) FROM events GROUP BY hot"),
    "mode": Job("SELECT 0, mode(CASE WHEN kind = 0 THEN 'often' ELSE token END) FROM events"),
    "distinct_counts": Job("SELECT 0, count(DISTINCT token), count(DISTINCT ts), count(*), avg(kind) FROM events"),
    "distinct_counts_hot": Job("SELECT hot, count(DISTINCT token), count(DISTINCT dom) FROM events GROUP BY hot"),
    "groups_all_distinct": Job("SELECT min(id), note, sum(price) FROM orders GROUP BY note"),
    "collect_list": Job(
        "SELECT uid, array_to_string(list_sort(list(token)), '') FROM events GROUP BY uid",
        in_sql("SELECT uid, array_join(sort_array(collect_list(token)), '') FROM events GROUP BY uid"),
    ),
    "cube": Job("SELECT coalesce(uid, 0), dom, count(*) FROM events GROUP BY CUBE (uid, dom)"),
    "rollup_distinct": Job("SELECT coalesce(dom, 30), count(DISTINCT token) FROM events GROUP BY ROLLUP (dom)"),
    "pivot": Job(
        f"PIVOT events ON kind IN {tuple(range(300))} USING sum(dom) GROUP BY uid",
        lambda spark, _: spark.table("events").groupBy("uid").pivot("kind", list(range(300))).sum("dom"),
    ),
    "join_large": Job("SELECT e.id, token, note FROM events e JOIN orders o ON e.id = event"),
    "join_hot": Job("SELECT e.id, token, note FROM events e JOIN orders o ON hot = o.id"),
    "join_null_keys": Job("SELECT e.id, token, note FROM events e LEFT JOIN orders o ON sparse = o.id"),
    "join_full_hot": Job("SELECT o.id, token, note FROM events e FULL JOIN orders o ON hot = o.id"),
    "join_not_in": Job("SELECT id, note FROM orders WHERE event NOT IN (SELECT uid FROM events)"),
    "join_range": Job("SELECT e.id, p.id FROM events e JOIN periods p ON ts BETWEEN low AND high WHERE dom < 3"),
    "join_documents": Job("SELECT a.id, a.body, b.body FROM documents a JOIN documents b ON a.id = b.id + 1"),
    "except_all": Job("SELECT id, note FROM orders EXCEPT ALL SELECT id, note FROM orders WHERE price < 500"),
    "distinct_documents": Job("SELECT DISTINCT topic, body FROM documents"),
    "explode": Job(
        "SELECT 0, word, count(*) FROM (SELECT unnest(split(body, ' ')) word FROM documents) GROUP BY word",
        in_sql("SELECT 0, word, count(*) FROM (SELECT explode(split(body, ' ')) word FROM documents) GROUP BY word"),
    ),
    "large_limit": Job("SELECT id, note FROM orders ORDER BY event, id LIMIT 8000000"),
    "small_files": Job("SELECT uid, count(*), max(piece) FROM pieces GROUP BY uid"),
    "write_sorted": written("events", lambda rows: rows.orderBy("ts")),
    "write_by_range": written("events", lambda rows: rows.repartitionByRange(16, "token")),
    "write_partitioned": written("events", lambda rows: rows, "dom"),
    "write_documents": written("documents", lambda rows: rows.orderBy("topic")),
    "write_wide": written("wide", lambda rows: rows.orderBy("c7")),
    "write_computed": Job("SELECT id, repeat(md5(id::VARCHAR), 1000) FROM documents", computed_documents),
    "merge": Job("SELECT id, if(dom < 15, token, note) FROM orders JOIN events USING (id)", merge),
    "cache": Job("SELECT event, max(note) FROM orders GROUP BY event", cached),
    "pandas_groups": Job("SELECT id, kind, ts - min(ts) OVER (PARTITION BY kind) FROM events", pandas_groups),
    "pandas_documents": Job("SELECT id, topic, trim(body) FROM documents", pandas_documents),
}


def checksum(are_texts: list[bool]) -> list[str]:
    """Over columns `c0`, `c1` and so on. The key weighs each value, so one in a wrong row shows."""
    values = [f"bit_length(c{at}) + ascii(c{at})" if is_text else f"c{at}" for at, is_text in enumerate(are_texts)]
    return ["count(*)", *(f"sum(CAST({value} AS DOUBLE) * (1 + c0 % 7))" for value in values)]


def on_spark(job: Job, spark: Any, home: Path, output: Path) -> list[Any]:
    for name in TABLES:
        if re.search(rf"\b{name}\b", job.sql):
            spark.read.parquet(str(home / name)).createOrReplaceTempView(name)

    rows = job.frame(spark, str(output)) if job.frame else spark.sql(job.sql)
    are_texts = [kind == "string" for _, kind in rows.dtypes]
    return list(rows.toDF(*(f"c{at}" for at in range(len(are_texts)))).selectExpr(*checksum(are_texts)).collect()[0])


def on_duckdb(job: Job, duck: Any) -> list[Any]:
    are_texts = [str(kind) == "VARCHAR" for kind in duck.sql(job.sql).types]
    names = ", ".join(f"c{at}" for at in range(len(are_texts)))
    return list(duck.sql(f"SELECT {', '.join(checksum(are_texts))} FROM ({job.sql}) rows({names})").fetchall()[0])


def agree(job: Job, found: list[Any], expected: list[Any]) -> bool:
    def is_near(one: Any, other: Any) -> bool:
        return one == other or (None not in (one, other) and math.isclose(one, other, rel_tol=job.tolerance))

    return len(found) == len(expected) and all(map(is_near, found, expected))
