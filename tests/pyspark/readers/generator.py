"""Makes the input of a seed, and the statements of an input."""

from collections.abc import Callable
from dataclasses import dataclass, replace

from programs.chance import Chance

from . import files, frames, functions, windows
from .cells import CLOCK_CHANGES
from .inputs import Input, some
from .records import OFF, Choices

SETTINGS: Choices = {
    "spark.sql.ansi.enabled": (25, OFF),
    "spark.sql.timestampType": (6, ["TIMESTAMP_NTZ"]),
    "spark.sql.legacy.timeParserPolicy": (5, ["LEGACY", "EXCEPTION"]),
    "spark.sql.caseSensitive": (3, ["true"]),
}


@dataclass(frozen=True)
class Form:
    weight: int
    draw: Callable[[Chance, str, str], Input]
    statement: Callable[[Input], str]


FORMS = {
    "csv": Form(9, files.draw, files.statement),
    "json": Form(6, files.draw, files.statement),
    "xml": Form(4, files.draw, files.statement),
    "pandas": Form(3, frames.draw, frames.statement),
    "cast": Form(3, functions.draw_cast, functions.of_cells),
    "function": Form(4, functions.draw_function, functions.of_cells),
    "csv record": Form(2, functions.draw_record, functions.of_records),
    "json record": Form(4, functions.draw_record, functions.of_records),
    "xml record": Form(2, functions.draw_record, functions.of_records),
    "window": Form(3, windows.draw, windows.statement),
}


def generate(seed: int) -> Input:
    chance = Chance(seed)
    form = chance.weighted({name: form.weight for name, form in FORMS.items()})
    zone = chance.pick(CLOCK_CHANGES)
    settings = {"spark.sql.session.timeZone": zone, **some(chance, SETTINGS)}
    source = FORMS[form].draw(chance, form, zone)
    return replace(source, settings={**settings, **source.settings})


def statements(source: Input) -> list[str]:
    """The last one prints the answer."""
    settings = [f'spark.conf.set("{key}", "{value}")' for key, value in source.settings.items()]
    return [*settings, FORMS[source.form].statement(source)]
