"""For `bench kernels`: the CPU time of each function of `SHOW FUNCTIONS` for a row, the slowest first.

usage: kernels.py DIRECTORY ROWS [PATTERN]

A function gets the first of `ARGUMENTS` for which it gives values. An aggregate or a window has a group for every 50 rows. DuckDB's time
stands beside it where DuckDB takes the same call. Both times include the scan, and any calls within the arguments.
"""

import logging
import re
import sys
import time

import duckdb
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from stopwatch import timed

HOME, ROWS, PATTERN = sys.argv[1], int(sys.argv[2]), "".join(sys.argv[3:])
COLUMNS = f"""id % {ROWS // 50 + 1} AS g, 'Some text ' || id * 7 || ' and more' AS s, int(id % 12 + 1) AS i, id * 31 AS l,
    id % 9973 / 9973D AS d, timestamp_seconds(1700000000 + id * 97) AS t, id % 3 = 0 AS b, array(i, 5, i * 2, 1) AS a,
    map(i, s, 0, 'x') AS m, to_json(struct(i, s, a)) AS j"""
SKETCHES = """hll_sketch_agg(id) AS hll, theta_sketch_agg(id) AS theta, kll_sketch_agg_bigint(id) AS kll_bigint,
    kll_sketch_agg_double(double(id)) AS kll_double, kll_sketch_agg_float(float(id)) AS kll_float,
    tuple_sketch_agg_double(id, 1D) AS tuple_double, tuple_sketch_agg_integer(id, 1) AS tuple_integer"""
XML = "'<a><b>' || i || '</b></a>'"
GENERATORS = "(pos|variant_)?explode(_outer)?|inline(_outer)?|json_tuple|stack"
WINDOWS = "counter_diff|cume_dist|.*_rank|rank|lag|lead|nth_value|ntile|row_number"
ARGUMENTS = (
    "s; t; d; i; a; m; b; j; s, 3; s, 'e'; d, 0.5; t, 3; t, t; a, 1; a, a; m, 0; d, l; t, 'MM'; 'MM', t; s, 'e', 'x'; "
    "s, 'e', 2; s, 2, 5; a, 1, 2; a, ','; t, 'CET'; b, i, l; i, i, i; a, x -> x > 2; m, (k, v) -> k > 0; "
)
OWN_ARGUMENTS = {
    "aggregate|reduce": "a, 0, (x, y) -> x + y",
    "concat|concat_ws|coalesce|greatest|least|levenshtein": "s, j",
    "count_if|assert_true": "i > 0",
    "nvl|ifnull|div": "l, i",
    "convert_timezone": "'CET', t",
    "encode": "s, 'UTF-8'",
    "flatten": "array(a, a)",
    "from_csv": "s, 's string'",
    "if|when": "i > 0, i, l",
    "timestampadd": "DAY, i, t",
    "timestampdiff": "DAY, t, now()",
    "zip_with": "a, a, (x, y) -> x + y",
    "conv": "l, 10, 16",
    "date_format": "t, 'yyyy-MM-dd HH:mm'",
    "date_part|datepart": "'year', t",
    "format_string|printf": "'%s-%05d-%.2f', s, i, d",
    "from_json": "j, 'i int, s string'",
    "get_json_object": "j, '$.s'",
    "lpad|rpad": "s, 40, '0'",
    "max_by|min_by": "s, l",
    "next_day": "t, 'Mon'",
    "parse_url": "'https://example.com/' || l, 'PATH'",
    "regexp_extract.*": "s, '([0-9]+) a', 1",
    "b?round": "d, 2",
    "sha2": "s, 256",
    "to_csv|to_json|to_xml": "struct(i, s, d, t)",
    "(try_)?aes_decrypt": "aes_encrypt(s, '0123456789abcdef'), '0123456789abcdef'",
    "aes_encrypt": "s, '0123456789abcdef'",
    "elt": "i % 2 + 1, s, j",
    "extract": "YEAR FROM t",
    "from_base32": "to_base32(s)",
    "from_xml|schema_of_xml": f"{XML}, 'b int'; {XML}",
    "xpath.*": f"{XML}, 'a/b/text()'",
    "(pos)?explode(_outer)?": "a",
    "inline(_outer)?|map_from_entries": "map_entries(m)",
    "json_tuple": "j, 'i', 's'",
    "stack": "2, i, i",
    "json_array_length": "to_json(a)",
    "map_from_arrays": "array(1, 2, 3, 4), a",
    "map_zip_with": "m, m, (k, x, y) -> x",
    WINDOWS: "; d; 4; d, 2",
    "time_(to_.*|diff|trunc)": "make_time(i, i, 0); 'HOUR', make_time(i, i, 0); 'HOUR', TIME '01:00:00', make_time(i, i, 0)",
    "time_bucket": "INTERVAL 15 MINUTES, t",
    "(try_)?to_number": "string(i), '99'",
    "try_parse_url": "'https://example.com/' || l, 'PATH'",
    "width_bucket": "d, 0, 1, 10",
    "window": "t, '1 hour'",
    "zeroifnull": "i",
    "is_.*variant.*|schema_of_variant.*|(try_)?variant_.*": "parse_json(j); parse_json(j), '$.s'; parse_json(j), '$.n', i",
    "hll_(union.*|sketch_estimate)": "hll; hll, hll",
    "theta_(?!sketch_agg).*": "theta; theta, theta",
    "kll_(?!sketch_agg).*_(.*)": r"kll_\1; kll_\1, kll_\1; kll_\1, 1",
    "tuple_(?!sketch_agg).*_(.*)": r"tuple_\1; tuple_\1, tuple_\1; tuple_\1, theta",
}

logging.disable()
spark, duck = SparkSession.builder.getOrCreate(), duckdb.connect(config={"threads": 1})
for table, rows in (("few", 3), ("many", ROWS)):
    sketches = spark.sql(f"SELECT {SKETCHES} FROM range(10)")
    spark.sql(f"SELECT {COLUMNS} FROM range({rows})").crossJoin(sketches).write.parquet(f"{HOME}/{table}", "overwrite")
    spark.read.parquet(f"{HOME}/{table}").createTempView(table)


def query_of(name):
    """A call, and what follows its FROM clause."""
    own = (found.expand(own) for names, own in OWN_ARGUMENTS.items() if (found := re.fullmatch(names, name)))
    over = " OVER (PARTITION BY g ORDER BY l)" if re.fullmatch(WINDOWS, name) else ""
    # Where arguments are its own, NULL may be the right value.
    candidates = next(own, None)
    for arguments in (candidates or ARGUMENTS).split("; "):
        call = f"{name}({arguments}){over}"
        if re.fullmatch(GENERATORS, name):
            return call, ""
        try:
            rows = spark.sql(f"SELECT isnull({call}), hash(string({call})) FROM few").collect()
        except PySparkException:
            continue
        if candidates or not any(is_null for is_null, _ in rows):
            return call, "GROUP BY g" if len(rows) == 1 else ""
    return None


def on_duckdb(call, grouping):
    before = time.process_time()
    try:
        duck.execute(
            f"SELECT max(hash(x)) FROM (SELECT {call} AS x FROM '{HOME}/many/*.parquet' {grouping})"
        ).fetchall()
    except duckdb.Error:
        return ""
    return round((time.process_time() - before) / ROWS * 1e9)


figures, missing = [], []
for (name,) in spark.sql("SHOW FUNCTIONS").collect():
    if not name.isidentifier() or not re.search(PATTERN, name):
        continue
    if not (query := query_of(name)):
        missing.append(name)
        continue
    try:
        _, used = timed(spark.sql("SELECT {} FROM many {}".format(*query)).write.format("noop").mode("append").save)
        figures.append((round(used["engine"] / ROWS * 1e9), query[0], on_duckdb(*query)))
    except PySparkException:
        missing.append(name)
for own, call, duckdbs in sorted(figures, reverse=True):
    print(f"  {own:6} {duckdbs:>6}  {call}")
print("  no arguments fit:", *missing)
