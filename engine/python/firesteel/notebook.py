"""`%load_ext firesteel`: `%%sql`, and a progress bar that leads to the job's page. Needs nothing else of this package."""

from __future__ import annotations

import html
import re
import shutil
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

ROWS = 20
RESULT = "_sqldf"
BAR_CELLS = 20
TITLE_CHARACTERS = 1000
# Our fields of the message ExecutionProgress, which PySpark's client does not know.
PAGE, PERMILLE, WAITING_REASON = 1001, 1002, 1003
# A semicolon counts outside of these.
QUOTED = r"""\b[rR]'[^']*'|\b[rR]"[^"]*"|'(?:\\.|[^'\\])*'|"(?:\\.|[^"\\])*"|`[^`]*`"""
COMMENT = r"--[^\n]*|/\*.*?\*/"


def load_ipython_extension(ipython: Any) -> None:
    def sql(line: str, cell: str | None = None) -> Table | None:
        """%%sql [NAME] [--limit ROWS], or %sql STATEMENT: runs Spark's SQL. The last DataFrame is NAME, or _sqldf."""
        name, rows = (RESULT, ROWS) if cell is None else _options(line)
        texts = list(statements(line if cell is None else cell))
        if not texts:
            raise _usage("there is no statement")
        session = _session(ipython.user_ns)
        for text in texts:
            with _titled(session, text):
                frame = session.sql(text)
        ipython.user_ns[name] = frame
        with _titled(session, texts[-1]):
            return Table.of(frame, rows) if frame.columns else None

    ipython.register_magic_function(sql, "line_cell")
    show_progress(in_page=hasattr(ipython, "kernel"))


@contextmanager
def _titled(session: Any, statement: str) -> Iterator[None]:
    """Names the jobs on the pages after the statement. A tag has no commas."""
    tag = "firesteel.caller:" + " ".join(statement.split())[:TITLE_CHARACTERS].replace(",", ";")
    session.addTag(tag)
    try:
        yield
    finally:
        session.removeTag(tag)


def _usage(message: str) -> Exception:
    from IPython.core.error import UsageError

    error: Exception = UsageError(message)
    return error


def _options(line: str) -> tuple[str, int]:
    limit = re.search(r"(?:^|\s)(?:--limit|-l)[ =](\d+)(?=\s|$)", line)
    name = (line.replace(limit[0], "", 1) if limit else line).strip() or RESULT
    if not name.isidentifier():
        raise _usage("the first line is %%sql [NAME] [--limit ROWS]; statements begin in the next")
    return name, int(limit[1]) if limit else ROWS


def _session(variables: dict[str, Any]) -> Any:
    from pyspark.sql.connect.session import SparkSession

    for session in (variables.get("spark"), SparkSession.getActiveSession()):
        if isinstance(session, SparkSession) and not session.is_stopped:
            return session
    raise _usage('there is no session: spark = SparkSession.builder.remote("sc://MASTER:15002").getOrCreate()')


def statements(text: str) -> Iterator[str]:
    """Those that are more than comments. A block, `BEGIN … END`, is one with all that follows it."""
    start = 0
    ends = [found.start() for found in re.finditer(f"{QUOTED}|{COMMENT}|;", text, re.DOTALL) if found[0] == ";"]
    for end in [*ends, len(text)]:
        words = re.sub(COMMENT, " ", text[start:end], flags=re.DOTALL).upper().split()
        if words[:1] == ["BEGIN"]:
            yield text[start:].strip()
            return
        if words:
            yield text[start:end].strip()
        start = end + 1


@dataclass
class Table:
    """The first rows of a result, as text and as HTML."""

    columns: list[str]
    rows: list[list[str]]
    has_more: bool

    @classmethod
    def of(cls, frame: Any, most: int) -> Table:
        rows = frame.limit(most + 1).collect()
        return cls(frame.columns, [[_cell(value) for value in row] for row in rows[:most]], len(rows) > most)

    def _note(self) -> str:
        count = f"{len(self.rows)} row{'' if len(self.rows) == 1 else 's'}"
        return f"the first {count}; --limit shows more" if self.has_more else count

    def __repr__(self) -> str:
        lines = [self.columns, *self.rows]
        widths = [max(map(len, column)) for column in zip(*lines)]
        drawn = ["  ".join(cell.ljust(width) for cell, width in zip(line, widths)).rstrip() for line in lines]
        return "\n".join([*drawn, f"({self._note()})"])

    def _repr_html_(self) -> str:
        def row(tag: str, cells: list[str]) -> str:
            return "<tr>" + "".join(f"<{tag}>{html.escape(cell)}</{tag}>" for cell in cells) + "</tr>"

        body = "".join(row("td", cells) for cells in self.rows)
        table = f"<table><thead>{row('th', self.columns)}</thead><tbody>{body}</tbody></table>"
        # Jupyter would take the text between two dollar signs for a formula.
        return f'<div class="tex2jax_ignore mathjax_ignore">{table}<small>{self._note()}</small></div>'


def _cell(value: Any) -> str:
    return "NULL" if value is None else str(value).lower() if isinstance(value, bool) else str(value)


@dataclass
class Report:
    """How far an action is, as its driver has told."""

    done: int
    tasks: int
    permille: int
    page: str
    waiting_reason: str

    @classmethod
    def of(cls, message: Any) -> Report:
        from google.protobuf.unknown_fields import UnknownFieldSet

        ours = {field.field_number: field.data for field in UnknownFieldSet(message)}
        done = sum(stage.num_completed_tasks for stage in message.stages)
        tasks = sum(stage.num_tasks for stage in message.stages)
        permille = ours.get(PERMILLE) or 1000 * done // max(tasks, 1)
        return cls(done, tasks, permille, ours.get(PAGE, b"").decode(), ours.get(WAITING_REASON, b"").decode())

    def words(self) -> str:
        if self.waiting_reason:
            return f"waits for an executor: {self.waiting_reason}"
        # The tasks of a pipelined query all end together.
        tasks = f"{self.done} of {self.tasks} tasks" if self.done else f"{self.tasks} task{'s' * (self.tasks > 1)}"
        return f"{self.permille // 10} % · {tasks}" if self.tasks else "starting"


class Bar:
    """One action's bar. Drivers report twice a second, so a short action has none."""

    def __init__(self, in_page: bool) -> None:
        self.in_page = in_page
        self.started = time.monotonic()
        self.last: Report | None = None
        self.display: Any = None

    def draw(self, report: Report) -> None:
        self.last = report
        words = f"{time.monotonic() - self.started:.0f} s · {report.words()}"
        if self.in_page:
            self._show(f'<progress max="1000" value="{report.permille}"></progress> {html.escape(words)}', words)
        elif sys.stderr.isatty():
            cells = ("#" * (report.permille * BAR_CELLS // 1000)).ljust(BAR_CELLS, "-")
            line = f"[{cells}] {' '.join(words.split())} · {report.page}"[: shutil.get_terminal_size().columns - 1]
            print(f"\r{line}\x1b[K", end="", file=sys.stderr, flush=True)

    def end(self, verb: str) -> None:
        if self.last is not None and self.in_page:
            words = f"{verb} {time.monotonic() - self.started:.1f} s"
            self._show(f"<small>{words}</small>", words)
        elif self.last is not None and sys.stderr.isatty():
            print("\r\x1b[K", end="", file=sys.stderr, flush=True)

    def _show(self, markup: str, words: str) -> None:
        from IPython.display import display

        page = self.last.page if self.last and self.last.page.startswith(("http://", "https://")) else ""
        link = f' · <a href="{html.escape(page)}" target="_blank" rel="noopener">job page</a>' if page else ""
        data = {"text/html": markup + link, "text/plain": f"{words} {page}"}
        if self.display is None:
            self.display = display(data, raw=True, display_id=True)
        else:
            self.display.update(data, raw=True)


def show_progress(in_page: bool) -> None:
    """Gives the actions of all sessions, also of later ones, our bar instead of PySpark's. Handlers are called as before."""
    from firesteel.release import IS_SPARK_3

    if IS_SPARK_3:
        return  # Its client reads no progress.

    from pyspark.sql.connect.client import core
    from pyspark.sql.connect.shell import progress

    class Stages(list[Any]):
        report: Report

    def from_proto(message: Any) -> tuple[Stages, int]:
        plain, running = progress.from_proto(message)
        stages = Stages(plain)
        stages.report = Report.of(message)
        return stages, running

    class Progress(progress.Progress):  # type: ignore[misc]
        def __init__(self, *args: Any, **kwargs: Any) -> None:
            super().__init__(*args, **kwargs)
            self._enabled = False
            self.bar = Bar(in_page)

        def update_ticks(self, stages: Stages, *args: Any, **kwargs: Any) -> None:
            self.bar.draw(stages.report)
            super().update_ticks(stages, *args, **kwargs)

        def __exit__(self, kind: type[BaseException] | None, *rest: object) -> Any:
            self.bar.end(
                "took" if kind is None else "interrupted after" if kind is KeyboardInterrupt else "failed after"
            )
            return super().__exit__(kind, *rest)

    core.from_proto, core.Progress = from_proto, Progress
