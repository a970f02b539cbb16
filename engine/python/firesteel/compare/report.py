"""A comparison, or all of a shadow, as text for a terminal, as a page and as JSON. Pure. Text and page show the same sections."""

from __future__ import annotations

import dataclasses
import html
import json
import os
import unicodedata
from dataclasses import dataclass, field

from firesteel.compare.results import (
    ChangedColumn,
    Comparison,
    JobResult,
    OutputResult,
    ShadowResult,
    TableSummary,
    UnmatchedRows,
)
from firesteel.terminal import counted, printable

JSON_VERSION = 1
MAX_CELL_CHARACTERS = 40
# A terminal shows a wider table with one line for each column.
MAX_TABLE_WIDTH = 120
# Of a guessed key, which may be most of a row.
MAX_KEY_COLUMNS_SHOWN = 4
MAX_OTHER_FILES_SHOWN = 20
VARYING_CAUSES = "Python's clock, dropDuplicates and ties in row_number differ between runs of Spark too; --ignore leaves a column out."
SHADOW_TITLES = {
    "same": "The shadow's outputs are the same as the real ones",
    "different": "The shadow's outputs differ from the real ones",
    "incomplete": "Not everything could be compared",
}

STYLE = """
:root { color-scheme: light dark; --line: #8884; }
body { font: 15px/1.5 system-ui, sans-serif; max-width: 64rem; margin: 2rem auto; padding: 0 1rem; }
h1 { font-size: 1.5rem; border-left: .4rem solid #c62828; padding-left: .7rem; }
h1.same { border-color: #2e7d32; }
h1.incomplete { border-color: #e09b00; }
h3 { font-size: .95rem; margin: 1.2rem 0 .3rem; }
h2 { overflow-wrap: anywhere; font-size: 1.05rem; margin: 1.8rem 0 .4rem; }
p { margin: .3rem 0; }
.scrolls { overflow-x: auto; }
table { border-collapse: collapse; margin: .5rem 0; }
th, td { text-align: left; padding: .25rem 1.5rem .25rem 0; border-bottom: 1px solid var(--line); white-space: pre; }
td { font-family: ui-monospace, monospace; font-size: .9rem; }
"""


@dataclass
class Section:
    title: str
    sentences: list[str] = field(default_factory=list)
    # The first row is the header.
    table: list[list[str]] = field(default_factory=list)
    # Whether it belongs to the section before it.
    is_detail: bool = False


def _cell(value: str | None, start: int = 0) -> str:
    if value is None:
        return "NULL"

    end = start + MAX_CELL_CHARACTERS
    shown = ("…" if start else "") + printable(value[start:end]) + ("…" if len(value) > end else "")
    return f'"{shown}"' if shown in ("", "NULL") or shown != shown.strip() else shown


def _changed_cells(a: str | None, b: str | None) -> list[str]:
    """Long values are cut around their first difference."""
    shared = len(os.path.commonprefix([a or "", b or ""]))
    start = shared - MAX_CELL_CHARACTERS // 4 if shared > MAX_CELL_CHARACTERS - 5 else 0
    if a and b and unicodedata.normalize("NFKC", a) == unicodedata.normalize("NFKC", b):
        return [_cell(ascii(value[start:])[1:-1]) for value in (a, b)]
    return [_cell(a, start), _cell(b, start)]


def _read_as(table: TableSummary) -> str:
    shown = {name: value for name, value in table.options.items() if name.lower() in ("sep", "delimiter", "header")}
    return " ".join([table.format, *[f"{name}={value}" for name, value in shown.items()]])


def _column_section(column: ChangedColumn, key: list[str]) -> Section:
    shown = key[:MAX_KEY_COLUMNS_SHOWN]
    rows = [
        [*[_cell(value.key[name]) for name in shown], *_changed_cells(value.a, value.b)] for value in column.examples
    ]
    table = [[*shown, "in A", "in B"], *rows] if rows else []
    return Section(f"{column.name} differs in {counted(column.rows, 'row')}", table=table)


def _unmatched_section(unmatched: UnmatchedRows, side: str) -> Section:
    table = [list(unmatched.examples[0]), *[[_cell(value) for value in row.values()] for row in unmatched.examples]]
    section = Section(f"{counted(unmatched.rows, 'row')} only in {side}", table=table)
    if unmatched.duplicates:
        section.sentences.append(f"Further copies of a row that both tables have: {unmatched.duplicates:,}.")
    return section


def _summary(comparison: Comparison) -> list[str]:
    rows = comparison.rows
    counts = [(rows.changed, "changed"), (rows.only_in_a.rows, "only in A"), (rows.only_in_b.rows, "only in B")]
    parts = [f"{rows.equal:,} equal", *[f"{count:,} {what}" for count, what in counts if count]]
    sentences = [f"Rows: {', '.join(parts)}."]

    if rows.within_tolerance:
        limits = f"--rtol {comparison.tolerance.rtol:g} --atol {comparison.tolerance.atol:g}"
        sentences.append(
            f"In {counted(rows.within_tolerance, 'row')}, floats are equal only within the tolerance ({limits})."
        )
    if rows.changed and rows.key_is_guessed:
        sentences.append(f"Changed rows were paired by {', '.join(rows.key)}. Pass --key to choose other columns.")
    if (not rows.key or rows.key_is_guessed and not rows.changed) and rows.only_in_a.rows and rows.only_in_b.rows:
        sentences.append("Pass --key COLUMN to pair the rows and see which columns differ.")
    return sentences + comparison.notes


def _table_sections(comparison: Comparison) -> list[Section]:
    sides = [("A", comparison.a), ("B", comparison.b)]
    tables = [[side, table.name, _read_as(table), f"{table.rows:,}"] for side, table in sides]
    title = "The tables are the same" if comparison.verdict == "same" else "The tables differ"
    sections = [Section(title, _summary(comparison), [["", "table", "read as", "rows"], *tables])]

    if comparison.schema:
        sections.append(Section("The schemas differ", comparison.schema))
    sections += [_column_section(column, comparison.rows.key) for column in comparison.rows.columns]
    for side, unmatched in [("A", comparison.rows.only_in_a), ("B", comparison.rows.only_in_b)]:
        sections += [_unmatched_section(unmatched, side)] if unmatched.examples else []
    if comparison.undecided:
        names = ",".join(column.name for column in comparison.undecided)
        way_out = f"All else is the same. Check these values yourself, and then pass --ignore {names}."
        sections.append(Section("Not decided", [*[f"{c.name}: {c.reason}." for c in comparison.undecided], way_out]))
    if comparison.not_compared:
        sections.append(Section("Not compared", [f"{c.name}: {c.reason}." for c in comparison.not_compared]))
    return sections


def _job_row(job: JobResult) -> list[str]:
    cpu = "" if job.cpu_ms is None else f"{job.cpu_ms / 1000:,.1f} s"
    memory = "" if job.peak_memory_bytes is None else f"{job.peak_memory_bytes / 2**20:,.0f} MiB"
    return [job.name, job.verdict, cpu, memory]


def _job_sentences(job: JobResult) -> list[str]:
    sentences = [f"The shadow run has refused {what}." for what in job.refusals]
    if job.exit_code != 0:
        end = "was killed" if job.exit_code is None else f"ended with exit code {job.exit_code}"
        sentences.append(f"It {end}, so its outputs were not compared.")
    return sentences + [f"Its input {path} has changed since the shadow run." for path in job.changed_inputs]


def _output_row(output: OutputResult) -> list[str]:
    compared = output.comparison
    left_out = len(compared.not_compared) if compared and output.verdict == "same" else 0
    verdict = f"same, but for {counted(left_out, 'column')}" if left_out else output.verdict
    return [output.name, verdict, f"{compared.b.rows:,}" if compared else "", output.source_line or output.job]


def _shadow_sections(found: ShadowResult) -> list[Section]:
    jobs = [["job", "verdict", "CPU time", "peak memory"], *map(_job_row, found.jobs)]
    sections = [Section(SHADOW_TITLES[found.verdict], table=jobs)]

    outputs = [_output_row(output) for output in found.outputs]
    if outputs:
        sections.append(Section("Outputs", table=[["output", "verdict", "rows", "written by"], *outputs]))
    else:
        sections[0].sentences.append("No job has written an output.")
    sections += [Section(f"{job.name}: {job.verdict}", told) for job in found.jobs if (told := _job_sentences(job))]

    for output in found.outputs:
        title = f"{output.name}: {output.verdict}"
        if output.reason:
            sections.append(Section(title, [output.reason[0].upper() + output.reason[1:]]))
        elif (compared := output.comparison) and (output.verdict != "same" or compared.not_compared or compared.notes):
            sentences = [f"A is the real output, with {counted(compared.a.rows, 'row')}. B is the shadow's."] * (
                output.verdict != "same"
            )
            sentences += _summary(compared)
            if 0 < compared.rows.only_in_b.duplicates == compared.rows.only_in_b.rows:
                sentences.append(
                    "A job that appends has to run in the shadow before Spark runs it, and only once, or its rows are "
                    "there twice. A run that has failed counts too."
                )
            elif output.verdict == "different" and compared.a.rows == compared.b.rows:
                sentences.append(VARYING_CAUSES)
            details = [dataclasses.replace(section, is_detail=True) for section in _table_sections(compared)[1:]]
            sections += [Section(title, sentences), *details]

    if found.other_files:
        undecided_first = sorted(found.other_files, key=lambda file: not file.is_undecided)
        files = [[file.path, file.state] for file in undecided_first[:MAX_OTHER_FILES_SHOWN]]
        more = len(found.other_files) - len(files)
        sentences = [f"And {more:,} more."] * (more > 0)
        if undecided_first[0].is_undecided:
            sentences.append("Only their bytes are compared. Check the others yourself, and name them with --skip.")
        sections.append(
            Section("Other files that the jobs have written", sentences, [["file", "beside the real one"], *files])
        )
    return sections


def _sections(found: Comparison | ShadowResult) -> list[Section]:
    return _table_sections(found) if isinstance(found, Comparison) else _shadow_sections(found)


def _aligned(table: list[list[str]]) -> list[str]:
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    return ["  ".join(map(str.ljust, row, widths)).rstrip() for row in table]


def as_text(comparison: Comparison | ShadowResult) -> str:
    paragraphs = []
    for section in _sections(comparison):
        table = [[printable(cell) for cell in row] for row in section.table]
        lines = _aligned(table)
        if table and len(table[0]) > len(table) + 1 and max(map(len, lines)) > MAX_TABLE_WIDTH:
            lines = _aligned([list(column) for column in zip(*table, strict=True)])

        body = [f"  {line}" for line in [*lines, *map(printable, section.sentences)]]
        indent = "  " * section.is_detail
        paragraphs.append("\n".join(indent + line for line in [printable(section.title), *body]))
    return "\n\n".join(paragraphs) + "\n"


def as_page(comparison: Comparison | ShadowResult) -> str:
    def element(tag: str, text: str) -> str:
        return f"<{tag}>{html.escape(printable(text))}</{tag}>"

    parts = []
    for number, section in enumerate(_sections(comparison)):
        first_title = f'<h1 class="{comparison.verdict}">{html.escape(section.title)}</h1>'
        parts.append(element("h3" if section.is_detail else "h2", section.title) if number else first_title)

        rows = [
            "".join(element("td" if index else "th", cell) for cell in row) for index, row in enumerate(section.table)
        ]
        if rows:
            parts.append(f'<div class="scrolls"><table>{"".join(f"<tr>{row}</tr>" for row in rows)}</table></div>')
        parts += [element("p", sentence) for sentence in section.sentences]

    subject = f"{comparison.a.name} and {comparison.b.name}" if isinstance(comparison, Comparison) else "shadow runs"
    head = [
        '<meta charset="utf-8"><meta name="viewport" content="width=device-width">',
        """<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">""",
        element("title", f"{comparison.verdict}: {subject}"),
        f"<style>{STYLE}</style>",
    ]
    return "\n".join(['<!doctype html><html lang="en">', *head, "<main>", *parts, "</main></html>\n"])


def as_json(found: Comparison | ShadowResult) -> str:
    fields = dataclasses.asdict(found)
    if isinstance(found, Comparison):
        fields = {"comparisons": [{"verdict": found.verdict, **fields}]}
    return json.dumps({"version": JSON_VERSION, "verdict": found.verdict, **fields}, indent=2) + "\n"
