"""Windows over times that lie around a change of the clocks."""

from datetime import datetime, timedelta

from programs.chance import Chance

from .cells import CLOCK_CHANGES
from .inputs import Column, Input

INTERVALS = ["1 DAY", "2 DAYS", "24 HOURS", "1 HOUR", "90 MINUTES", "'1 02' DAY TO HOUR", "1 WEEK", "1 MONTH", "1 YEAR"]
DURATIONS = ["1 day", "1 hour", "90 minutes", "6 hours", "2 days", "1 week", "25 hours"]
VALUES = {
    "TIMESTAMP": "TIMESTAMP '{}Z'",
    "TIMESTAMP_NTZ": "TIMESTAMP_NTZ '{}'",
    "DATE": "DATE '{}'",
    "STRING": "'{}'",
}


def times(chance: Chance, zone: str, count: int) -> tuple[str, ...]:
    """Whole days and half hours apart, so that many lie on or beside the bounds of each other's frames."""
    changes = CLOCK_CHANGES[zone]
    start = datetime(*changes[chance.below(len(changes))]) + timedelta(hours=chance.between(-14, 12))

    def time() -> str:
        days = chance.weighted({0: 6, 1: 4, -1: 4, 2: 1, -2: 1, 7: 1, -7: 1, 31: 1, -28: 1, -30: 1})
        moment = start + timedelta(days=days, minutes=30 * chance.between(-3, 4))
        return "" if chance.percent(4) else str(moment)

    return tuple(time() for _ in range(count))


def range_frame(chance: Chance) -> str:
    first, second = (f"INTERVAL {chance.pick(INTERVALS)}" for _ in range(2))
    frames = {
        f"{first} PRECEDING AND CURRENT ROW": 4,
        f"CURRENT ROW AND {first} FOLLOWING": 2,
        f"{first} PRECEDING AND {first} FOLLOWING": 2,
        f"{first} PRECEDING AND {second} FOLLOWING": 1,
        f"{first} PRECEDING AND INTERVAL 1 HOUR PRECEDING": 1,
        f"UNBOUNDED PRECEDING AND {first} PRECEDING": 1,
        f"{first} FOLLOWING AND UNBOUNDED FOLLOWING": 1,
    }
    order = chance.weighted({"t": 4, "t DESC": 2, "t NULLS LAST": 1})
    partition = chance.weighted({"": 3, "PARTITION BY n % 3 ": 1})
    window = f"{partition}ORDER BY {order} RANGE BETWEEN {chance.weighted(frames)}"
    return f"SELECT n, {chance.pick(['sum', 'count', 'max'])}(n) OVER ({window}) FROM {{}} ORDER BY n"


def grouping(chance: Chance) -> str:
    duration, slide = chance.pick(DURATIONS), chance.pick(["1 hour", "12 hours", "1 day"])
    keys = {
        f"window(t, '{duration}')": 2,
        f"window(t, '{duration}', '{slide}')": 1,
        f"window(t, '{duration}', '{duration}', '{chance.pick(['30 minutes', '-15 minutes', '5 hours'])}')": 1,
        f"session_window(t, '{chance.pick([*DURATIONS, '1 month'])}')": 3,
        f"session_window(t, IF(n % 3 = 1, '{duration}', '{slide}'))": 1,
        f"date_trunc('{chance.pick(['HOUR', 'DAY', 'WEEK', 'MONTH'])}', t)": 1,
    }
    key = chance.weighted(keys)
    name = key if key.startswith("date_trunc") else key.partition("(")[0]
    return f"SELECT {name} AS w, sum(n) FROM {{}} GROUP BY {key} ORDER BY 1"


def draw(chance: Chance, form: str, zone: str) -> Input:
    rows = chance.between(4, 12)
    kind = chance.weighted({"TIMESTAMP": 12, "TIMESTAMP_NTZ": 3, "DATE": 3, "STRING": 1})
    query = range_frame(chance) if chance.percent(55) else grouping(chance)
    return Input(form, (Column("t", times(chance, zone, rows), kind),), ("",) * rows, subject=query)


def statement(source: Input) -> str:
    """Each row has a power of two, so a sum tells which rows a window has."""
    column = source.columns[0]
    values = [VALUES[column.type].format(cell) if cell else f"CAST(NULL AS {column.type})" for cell in column.cells]
    rows = ", ".join(f"({2**index}, {value})" for index, value in enumerate(values))
    return f"show(spark.sql({source.subject.format(f'VALUES {rows} AS events(n, t)')!r}))"
