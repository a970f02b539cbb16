"""Families of cells. A column draws one convention, such as a decimal comma, and most of its cells keep to it."""

import re
from collections.abc import Callable
from dataclasses import dataclass

from programs.chance import Chance

from .inputs import Column

WHOLE_TYPES = ["TINYINT", "SMALLINT", "INT", "BIGINT", "DECIMAL(10,0)", "DECIMAL(38,0)"]
FRACTION_TYPES = ["FLOAT", "DOUBLE", "DECIMAL(5,2)", "DECIMAL(12,3)", "DECIMAL(38,18)"]
TIME_TYPES = ["DATE", "TIMESTAMP", "TIMESTAMP_NTZ"]
ALL_TYPES = [*WHOLE_TYPES, *FRACTION_TYPES, *TIME_TYPES, "BOOLEAN", "STRING"]

# Each zone with a day on which its clocks change, or at least with an offset that is no whole hour.
CLOCK_CHANGES = {
    "Europe/Vienna": [(2021, 3, 28), (2021, 10, 31)],
    "America/New_York": [(2024, 3, 10), (2024, 11, 3)],
    "America/Sao_Paulo": [(2017, 10, 15), (2018, 2, 18)],
    "Australia/Lord_Howe": [(2023, 10, 1), (2024, 4, 7)],
    "Pacific/Apia": [(2011, 12, 30), (2012, 4, 1)],
    "Asia/Kolkata": [(2020, 2, 29), (1945, 10, 15)],
    "UTC": [(1970, 1, 1), (2016, 12, 31)],
}
MONTHS = "January February March April May June July August September October November December".split()  # noqa: SIM905


@dataclass(frozen=True)
class Family:
    cell: Callable[[], str]
    types: list[str]
    """The types that somebody would declare for such cells."""
    pattern: str = ""
    """Spark's pattern for a date or a time, or its format for a number."""


def digits(chance: Chance, count: int) -> str:
    return "".join(str(chance.below(10)) for _ in range(count))


def magnitude(chance: Chance, size: str) -> str:
    if size == "edge":
        return str(2 ** int(chance.pick(["7", "8", "15", "24", "31", "32", "53", "63", "64"])) + chance.between(-1, 1))
    most = {"small": 2, "medium": 7, "large": 21, "huge": 42}[size]
    return digits(chance, chance.between(most // 3 + 1, most)).lstrip("0") or "0"


def numbers(chance: Chance) -> Family:
    size = chance.weighted({"small": 7, "medium": 7, "edge": 2, "large": 2, "huge": 1})
    point = chance.weighted({"": 8, ".": 8, ",": 4})
    group = chance.weighted({"": 30, ",": 4, ".": 2, " ": 1, "'": 1, "_": 1, "\u00a0": 1})
    exponent = chance.weighted({"": 20, "e": 1, "E": 1, "E+": 1, "e-": 1, "E-": 1})
    negative = chance.weighted({"{}": 8, "-{}": 10, "+{}": 2, "{}-": 1, "({})": 1, "- {}": 1})
    unit = chance.weighted({"{}": 50, "{}%": 1, "${}": 2, "{} €": 1, "{}d": 1, "{}F": 1, "{}L": 1, "0x{}": 1})
    zero = chance.weighted({"0": 40, "０": 1, "٠": 1, "०": 1})
    width = chance.weighted({0: 10, 5: 1})
    places = chance.weighted({2: 6, 1: 2, 3: 2, 8: 1, 20: 1, 0: 1})

    def cell() -> str:
        text = magnitude(chance, size).zfill(width)
        text = re.sub(r"(?<=\d)(?=(\d{3})+$)", group, text)
        if point and chance.percent(85):
            text = ("" if chance.percent(4) else text) + point + digits(chance, places - chance.percent(20))
        if exponent and chance.percent(70):
            text += exponent + chance.pick(["0", "1", "2", "03", "10", "40", "400"])
        text = unit.format(text)
        text = negative.format(text) if chance.percent(35) else text
        return "".join(chr(ord(zero) + int(letter)) if letter.isdigit() else letter for letter in text)

    picture = chance.pick(["9,999,999", "9G999G999"] if group else ["9999999", "99", "00000", "09999"])
    picture += chance.pick(".D") + chance.pick("90") * max(places, 1) if point else ""
    picture = ("$" if "$" in unit else "") + picture
    picture = {"-{}": "S{}", "+{}": "S{}", "{}-": "{}MI", "({})": "{}PR", "- {}": "MI{}"}.get(negative, "{}").format(
        picture
    )
    return Family(cell, FRACTION_TYPES if point or exponent else [*WHOLE_TYPES, "DOUBLE"], picture)


def in_some_case(chance: Chance, word: str) -> str:
    return chance.weighted({word: 5, word.upper(): 1, word.lower(): 1, word.title(): 1})


def non_finite_numbers(chance: Chance) -> Family:
    def cell() -> str:
        word = in_some_case(chance, chance.pick(["NaN", "Inf", "Infinity", "0.0", "1.5", "0x1.8p1", "0"]))
        return chance.weighted({"": 4, "-": 2, "+": 1}) + word

    return Family(cell, ["FLOAT", "DOUBLE"])


def booleans(chance: Chance) -> Family:
    pair = chance.weighted({"true false": 6, "yes no": 1, "t f": 1, "Y N": 1, "1 0": 1, "on off": 1}).split()
    return Family(lambda: in_some_case(chance, chance.pick(pair)), ["BOOLEAN"])


def calendar_fields(chance: Chance, zone: str) -> dict[str, int]:
    changes = CLOCK_CHANGES[zone]
    year, month, day = changes[chance.below(len(changes))]
    hour = chance.between(0, 3)
    if chance.percent(55):
        year = chance.weighted({2020: 8, 2023: 8, 1999: 4, 1969: 2, 1900: 1, 1582: 1, 1: 1, 9999: 1, 0: 1, 12345: 1})
        month, day, hour = chance.between(1, 12), chance.between(1, 28), chance.below(24)
    fields = {"y": year, "M": month, "d": day, "H": hour, "m": chance.below(60), "s": chance.below(60)}
    if chance.percent(10):
        letter, value = chance.pick(
            ["M 0", "M 13", "d 0", "d 29", "d 30", "d 31", "d 32", "H 24", "m 60", "s 60"]
        ).split()
        fields[letter] = int(value)
    return fields


def offset(chance: Chance, letters: str) -> str:
    sign, hours = chance.pick("+-"), chance.weighted({0: 2, 1: 3, 5: 3, 11: 1, 14: 1, 19: 1})
    minutes = chance.weighted({"00": 4, "30": 1})
    spellings = {
        "XXX": [f"{sign}{hours:02}:{minutes}", "Z"],
        "Z": [f"{sign}{hours:02}{minutes}"],
        "X": [f"{sign}{hours:02}", "Z", f"{sign}{hours}"],
        "O": [f"GMT{sign}{hours}", f"UTC{sign}{hours:02}:{minutes}"],
        "z": ["UTC", "GMT", "PST", "CET", "EST", "CEST", "IST"],
        "VV": list(CLOCK_CHANGES),
    }
    return chance.pick(spellings[letters])


def spelled(chance: Chance, pattern: str, fields: dict[str, int]) -> str:
    def part(match: re.Match[str]) -> str:
        letters = match[0]
        month = MONTHS[(fields["M"] - 1) % 12]
        words = {
            "'T'": "T",
            "yy": f"{fields['y'] % 100:02}",
            "MMM": month[:3],
            "MMMM": month,
            "EEE": "Mon",
            "a": "AM" if fields["H"] < 12 else "PM",
        }
        if letters in words:
            return words[letters]
        if letters[0] == "S":
            return digits(chance, len(letters) - chance.percent(20))
        numbers = {**fields, "h": (fields["H"] - 1) % 12 + 1, "D": (fields["M"] - 1) * 31 + fields["d"]}
        return str(numbers[letters[0]]).zfill(len(letters)) if letters[0] in numbers else offset(chance, letters)

    return re.sub(r"'T'|([A-Za-z])\1*", part, pattern)


def moments(chance: Chance, zone: str) -> Family:
    others = ["yyyy-M-d", "dd.MM.yyyy", "MM/dd/yyyy", "M/d/yy", "yyyyMMdd", "d MMM yyyy", "MMMM d, yyyy", "yyyy-MM"]
    others += ["yyyy/MM/dd", "yyyy-DDD", "dd-MMM-yy", "EEE, dd MMM yyyy", "yyyy", ""]
    date = "yyyy-MM-dd" if chance.percent(55) else chance.pick(others)
    times = ["HH:mm", "H:m:s", "hh:mm a", "h:mm:ss a", "HHmmss", "HH", "HH:mm:ss,SSS"]
    time = chance.pick(times) if chance.percent(30) else "HH:mm:ss" + chance.weighted({"": 3, ".": 2})
    time += "S" * chance.weighted({3: 3, 6: 2, 1: 1, 9: 1}) if time.endswith(".") else ""
    time += chance.pick(["XXX", " XXX", "Z", " Z", "X", " O", " z", " VV"]) if chance.percent(35) else ""
    time = "" if date and chance.percent(40) else time
    pattern = chance.weighted({" ": 3, "'T'": 2}).join(filter(None, [date, time]))

    def cell() -> str:
        return spelled(chance, date if date and chance.percent(7) else pattern, calendar_fields(chance, zone))

    return Family(cell, TIME_TYPES if time else ["DATE", "TIMESTAMP"], pattern)


def codes(chance: Chance) -> Family:
    """Postcodes, versions, addresses, scores and the like: groups of digits that are not meant as one number."""
    widths = [chance.between(1, 5) for _ in range(chance.between(1, 4))]
    joint, prefix = chance.pick([".", "-", ":", "/", " ", "E", ","]), chance.weighted({"": 6, "+": 1, "0": 1, "A": 1})
    return Family(lambda: prefix + joint.join(digits(chance, width) for width in widths), ["STRING"])


def words(chance: Chance) -> Family:
    plain = ["a", "Ana", "x y", "Müller", "東京", "😀", "ß", "O'Neil", "5", "null"]
    signs = [",", ";", '"', '""', "\\", "\t", "\n", "\r\n", " ", "#", "|", "&", "<", ">", "{", "]", "\u00a0", "\x01"]

    def cell() -> str:
        return "".join(chance.pick(signs if chance.percent(30) else plain) for _ in range(chance.between(1, 4)))

    return Family(cell, ["STRING"])


def missing(chance: Chance) -> str:
    return "" if chance.percent(50) else chance.pick([" ", "null", "NULL", "NA", "n/a", "\\N", "-", "None", "NaN"])


def family(chance: Chance, zone: str) -> Family:
    kind = chance.weighted({"numbers": 9, "moments": 7, "codes": 2, "words": 3, "booleans": 1, "non-finite": 1})
    if kind == "moments":
        return moments(chance, zone)
    makers = {
        "numbers": numbers,
        "codes": codes,
        "words": words,
        "booleans": booleans,
        "non-finite": non_finite_numbers,
    }
    return makers[kind](chance)


def slipped(chance: Chance, text: str) -> str:
    """The cell after a slip of a hand or of a program."""
    at, blank = chance.below(len(text) + 1), chance.weighted({" ": 6, "\t": 1, "\u00a0": 1, "\n": 1})
    slips = [blank + text, text + blank, blank + text + blank, text.lower(), text.upper(), "00" + text, text[:at]]
    slips += [text[:at] + text[at + 1 :], text[:at] + chance.pick("0 .,-:x") + text[at:], text + " x"]
    return slips[chance.below(len(slips))]


def cells(chance: Chance, own: Family, zone: str, count: int) -> tuple[str, ...]:
    """One wrong cell makes an inferred column a string and hides the rest, so half of the columns have none."""
    stray_percent = chance.weighted({0: 2, 15: 1, 40: 1})

    def cell() -> str:
        if not chance.percent(stray_percent):
            return "" if chance.percent(5) else own.cell()
        stray = chance.weighted({"slip": 3, "missing": 1, "foreign": 1})
        if stray == "slip":
            return slipped(chance, own.cell())
        return missing(chance) if stray == "missing" else family(chance, zone).cell()

    return tuple(cell() for _ in range(count))


def declared_type(chance: Chance, own: Family) -> str:
    return chance.pick(own.types if chance.percent(80) else ALL_TYPES)


def table(chance: Chance, zone: str, rows: int) -> tuple[list[Column], dict[str, str]]:
    """The columns, and the options that tell a reader the patterns of some of them."""
    columns, patterns = [], {}
    for name in "abcd"[: chance.between(1, 4)]:
        own = family(chance, zone)
        columns.append(Column(name, cells(chance, own, zone, rows), declared_type(chance, own)))
        if "DATE" in own.types and chance.percent(45):
            names = {"DATE": "dateFormat", "TIMESTAMP_NTZ": "timestampNTZFormat"}
            patterns[names.get(columns[-1].type, "timestampFormat")] = own.pattern
    return columns, patterns
