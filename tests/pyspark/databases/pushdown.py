"""Random filters and aggregates over awkward values give the same rows with and without pushdown.

Filters on strings follow the collation, as in Spark, so only those on a binary one are compared. test_mysql.py has the others.

usage: pushdown.py SEED ROUNDS
"""

import random
import sys
from functools import reduce

from checks import KIND, plan, read, rows, same, server, spark

seed, rounds = map(int, sys.argv[1:])
chance = random.Random(seed)
TEXTS = [
    "",
    " ",
    "a",
    "A",
    "a ",
    "abc",
    "Abc",
    "ábc",
    "ß",
    "ss",
    "z",
    "é🔥",
    "a'b",
    "a\\b",
    "%",
    "_",
    "1",
    "01",
    "NULL",
]
TIMES = [
    "1969-12-31 23:59:59.999999",
    "2024-01-01 00:00:00",
    "2024-03-10 01:59:59",
    "2024-03-10 02:30:00",
    "2024-03-10 03:10:00",
]
TIMES += ["2024-11-03 01:30:00", "2024-11-03 01:30:00.000001", "2024-11-03 02:00:00"]
DOUBLES = ["0.0", "-0.0", "0.1", "0.5", "-1.5", "1e300", "0.30000000000000004"] + ["NaN", "Infinity", "-Infinity"] * (
    KIND == "postgresql"
)
COLLATED = {
    "postgresql": "varchar(9)",
    "mariadb": "varchar(9) COLLATE utf8mb4_unicode_ci",
    "sqlite": "text COLLATE NOCASE",
}
BINARY = {"postgresql": 'text COLLATE "C"', "mariadb": "text COLLATE utf8mb4_nopad_bin", "sqlite": "text"}
# SQLite's LIKE ignores letter case under any collation.
PATTERNS = ["1%" if KIND == "sqlite" else "a%", "_", "A_c"]
# The column's type, the type of constants to compare it with, and its values.
COLUMNS = {
    "s": (BINARY[KIND], "STRING", TEXTS),
    "v": (COLLATED[KIND], "STRING", TEXTS),
    "c": ("char(4)", "STRING", TEXTS),
    "i": ("smallint", "INT", ["0", "1", "-1", "2", "32767", "-32768"]),
    "l": ("bigint", "BIGINT", ["0", "1", "9007199254740993", "9007199254740992", "-9007199254740993"]),
    "m": ("decimal(9,2)", "DECIMAL(12,3)", ["0", "0.10", "0.11", "-0.01", "1", "9999999.99"]),
    "f": ("float4", "FLOAT", ["0", "0.1", "0.5", "16777216"]),
    "x": ("double precision", "DOUBLE", DOUBLES),
    "b": ("boolean", "BOOLEAN", ["0", "1"]),
    "d": ("date", "DATE", ["0001-01-01", "1969-12-31", "2024-02-29", "9999-12-31"]),
    "t": ("datetime(6)" if KIND == "mariadb" else "timestamp", "TIMESTAMP", TIMES),
}
if KIND == "postgresql":
    COLUMNS["z"] = ("timestamptz", "TIMESTAMP", TIMES)
    COLUMNS["n"] = ("numeric", "DECIMAL(38,18)", ["0", "0.1", "0.1000000000000000001", "5"])


def literal(value, escapes):
    return "NULL" if value is None else "'" + value.replace("\\", "\\\\" if escapes else "\\").replace("'", "''") + "'"


server("DROP TABLE IF EXISTS awkward")
server(f"CREATE TABLE awkward (id int, {', '.join(f'{name} {column[0]}' for name, column in COLUMNS.items())})")
for number in range(120):
    cells = [literal(chance.choice([*values, None]), KIND == "mariadb") for _, _, values in COLUMNS.values()]
    server(f"INSERT INTO awkward VALUES ({number}, {', '.join(cells)})")


def constant(name):
    _, own, values = COLUMNS[name]
    if own in ("INT", "BIGINT", "DECIMAL(12,3)") and chance.random() < 0.3:
        return chance.choice(["0.105", "1.5", "1e0", "40000", "-0.5", "1L"])
    return f"CAST({literal(chance.choice([*values, *values, None]), True)} AS {own})"


def condition(depth):
    name, kind = chance.choice([name for name in COLUMNS if name not in "vc"]), chance.random()
    if depth and kind < 0.4:
        return f"({condition(depth - 1)} {chance.choice(['AND', 'OR'])} {condition(depth - 1)})"
    if depth and kind < 0.5:
        return f"(NOT {condition(depth - 1)})"
    return chance.choice(
        [f"{name} {operator} {constant(name)}" for operator in ["=", "=", "<>", "<", "<=", ">", ">=", "<=>"]]
        + [f"{name} {no}IN ({', '.join(constant(name) for _ in range(4))})" for no in ["", "NOT "]]
        + [f"{name} IS {chance.choice(['', 'NOT '])}NULL", f"{name} BETWEEN {constant(name)} AND {constant(name)}"]
        + [f"{name} LIKE {literal(chance.choice(PATTERNS), True)}"] * (name == "s")
    )


def queries(table, filters, aggregates):
    """Several in one, which saves time."""
    ids = [table.filter(where).selectExpr(f"{at} AS query", "string(id) AS result") for at, where in enumerate(filters)]
    for at, (key, functions) in enumerate(aggregates):
        table.createOrReplaceTempView("awkward")
        groups = (
            f"SELECT {', '.join([*key, *functions])} FROM awkward WHERE id > {at} {'GROUP BY ' + key[0] if key else ''}"
        )
        ids.append(spark.sql(f"SELECT {-at - 1} AS query, string(struct(*)) AS result FROM ({groups})"))
    return reduce(lambda one, other: one.union(other), ids)


def aggregate():
    name = chance.choice([name for name in COLUMNS if name not in "fx"])
    functions = [
        "count(*)",
        f"count({name})",
        f"count(DISTINCT {name})",
        f"min({name})",
        f"max({name})",
        f"sum({chance.choice('ilm')})",
    ]
    return chance.choice([[], [chance.choice([name for name in COLUMNS if name not in "fx"])]]), chance.sample(
        functions, 2
    )


pushed, plain = read("awkward"), read("awkward", pushDownPredicate=False, pushDownAggregate=False, pushDownLimit=False)
sent = 0
for _ in range(rounds):
    filters, aggregates = [condition(2) for _ in range(12)], [aggregate() for _ in range(3)]
    query = queries(pushed, filters, aggregates)
    sent += plan(query).count(" WHERE ")
    found, expected = rows(query), rows(queries(plain, filters, aggregates))
    wrong = {at for at, _ in set(found) ^ set(expected)}
    same([filters[at] if at >= 0 else aggregates[-at - 1] for at in wrong], [])
    same(found, expected)
assert sent > 3 * rounds, f"only {sent} conditions were pushed down"
print("ok")
