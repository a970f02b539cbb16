"""Takes away from an input whatever its difference does not need."""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace

from .inputs import Input


def without(entries: Mapping[str, str], key: str) -> dict[str, str]:
    return {other: value for other, value in entries.items() if other != key}


def fewer_cells(source: Input) -> Iterator[Input]:
    """Most differences need one column and one row, so those come first."""
    columns, rows = source.columns, range(len(source.marks))
    yield from (replace(source, columns=(column,)) for column in columns)
    yield from (source.with_rows([row]) for row in rows)
    yield from (replace(source, columns=columns[:at] + columns[at + 1 :]) for at in range(len(columns)))
    yield from (source.with_rows([other for other in rows if other != row]) for row in rows)


def fewer_choices(source: Input) -> Iterator[Input]:
    yield replace(source, settings={}, options={}, layout={})
    yield from (replace(source, settings=without(source.settings, key)) for key in source.settings)
    yield from (replace(source, options=without(source.options, key)) for key in source.options)
    yield from (replace(source, layout=without(source.layout, key)) for key in source.layout)
    for row in range(len(source.marks)):
        yield replace(source, marks=(*source.marks[:row], "", *source.marks[row + 1 :]))
    for at, column in enumerate(source.columns):
        plainer = [replace(column, nesting="")] + [replace(column, spelling="")] * (source.form != "pandas")
        yield from (replace(source, columns=(*source.columns[:at], own, *source.columns[at + 1 :])) for own in plainer)


def shrink(source: Input, still_differs: Callable[[Input], bool]) -> Input:
    while True:
        candidates = (each for step in (fewer_cells, fewer_choices) for each in step(source))
        usable = (each for each in candidates if each != source and each.columns and each.marks)
        smaller = next(filter(still_differs, usable), None)
        if smaller is None:
            return source
        source = smaller
