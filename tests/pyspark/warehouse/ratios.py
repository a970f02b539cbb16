"""Compares the engines' answers and times."""

import math
from decimal import Decimal
from statistics import median
from typing import Any

OURS = ("script", "notebook")
# A shorter query's ratio says more about the client than about the engine.
LONG_SECONDS = 0.5
WORST_SHOWN = 5

# Quotients of decimals are doubles in DuckDB, which break ties and round halves by chance. A differing answer is asked for again so.
EXACT_IN_DUCKDB = {
    "ORDER BY return_ratio)": "ORDER BY round(return_ratio, 12))",
    "ORDER BY currency_ratio)": "ORDER BY round(currency_ratio, 12))",
    "round((ss_qty*1.00)/": "round(1e-9 + (ss_qty*1.00)/",
}

# By engine and query: the seconds of each round. A query that has failed is missing.
Times = dict[str, dict[int, list[float]]]


def exact_in_duckdb(sql: str) -> str:
    for written, exact in EXACT_IN_DUCKDB.items():
        sql = sql.replace(written, exact)
    return sql


def is_number(value: Any) -> bool:
    return isinstance(value, int | float | Decimal)


def are_equal(one: Any, other: Any) -> bool:
    """Spark rounds a quotient of decimals to six digits, where DuckDB has a double."""
    if is_number(one) and is_number(other):
        return math.isclose(one, other, rel_tol=1e-9, abs_tol=1e-6)
    return bool(one == other)


def difference(rows: list[Any], expected: list[Any]) -> str | None:
    if len(rows) != len(expected):
        return f"{len(rows)} rows instead of {len(expected)}"

    def order(row: Any) -> list[tuple[float, str]]:
        return [(round(float(value), 4), "") if is_number(value) else (0, str(value)) for value in row]

    for row, other in zip(sorted(rows, key=order), sorted(expected, key=order)):
        if len(row) != len(other) or not all(map(are_equal, row, other)):
            return f"{row} instead of {other}"
    return None


def print_times(times: Times, numbers: list[int]) -> None:
    medians = {engine: {number: median(own) for number, own in all_.items()} for engine, all_ in times.items()}
    print("  wall time, medians in ms\n  query" + "".join(f"{engine:>10}" for engine in medians))
    for number in numbers:
        cells = [f"{own[number] * 1e3:10.0f}" if number in own else "    failed" for own in medians.values()]
        print(f"  q{number:<4}" + "".join(cells))
    print("  sum  " + "".join(f"{sum(own.values()) * 1e3:10.0f}" for own in medians.values()))

    for ours in (engine for engine in medians if engine in OURS):
        for peer in (engine for engine in medians if engine not in OURS):
            print_ratio(f"{ours} / {peer}", medians[ours], medians[peer])


def print_ratio(title: str, ours: dict[int, float], theirs: dict[int, float]) -> None:
    shared = ours.keys() & theirs.keys()
    if not shared:
        return
    ratio = sum(ours[number] for number in shared) / sum(theirs[number] for number in shared)
    long = sorted(((ours[n] / theirs[n], n) for n in shared if ours[n] > LONG_SECONDS), reverse=True)
    worst = ", ".join(f"q{number} {own:.1f}" for own, number in long[:WORST_SHOWN])
    print(f"  {title}: {ratio:.2f} on {len(shared)} queries; worst of those above {LONG_SECONDS} s: {worst or 'none'}")
