"""The verdict on each seed, kept in a file so that a run goes on after a stop."""

import json
import re
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path

from .engines import PRELUDE
from .shrink import Case

COMMON_CALLS = {"alias", "col", "createDataFrame", "lit", "select", "show", "set", "day", "utc", "wall", "Decimal"}


@dataclass(frozen=True)
class Verdict:
    seed: int
    digest: str
    modes: list[str]
    actions: int
    """How many were compared."""
    kind: str = ""
    """Of the difference, if there is one."""

    @property
    def is_unexplained(self) -> bool:
        return bool(self.kind)


def kind_of(case: Case) -> str:
    if case.difference.category.startswith("error"):
        return "error " + re.sub(r"\d+|\"[^\"]*\"|`[^`]*`|'[^']*'", "_", case.difference.detail)[:120]
    calls = set(re.findall(r"(\w+)\(", "\n".join(case.program.lines()))) - COMMON_CALLS
    return f"{case.difference.category}: {' '.join(sorted(calls))}"


class Ledger:
    def __init__(self, directory: Path) -> None:
        self._directory, self._path = directory, directory / "verdicts.jsonl"
        lines = self._path.read_text(encoding="utf-8").split("\n")[:-1] if self._path.exists() else []
        # A verdict with `is_known` is of an earlier judge, which excused whole programs. Its seed runs again.
        entries = (entry for entry in map(json.loads, lines) if "is_known" not in entry)
        self.verdicts = {entry["seed"]: Verdict(**entry) for entry in entries}

    def script(self, seed: int) -> Path:
        return self._directory / f"seed_{seed}.py"

    def add(self, verdict: Verdict) -> None:
        self.verdicts[verdict.seed] = verdict
        if not verdict.kind:
            self.script(verdict.seed).unlink(missing_ok=True)
        with self._path.open("a", encoding="utf-8") as file:
            file.write(json.dumps(asdict(verdict)) + "\n")

    def keep_script(self, seed: int, mode: str, case: Case) -> str:
        """Returns the script without its prelude."""
        comment = f"# Seed {seed}, {mode}, {case.difference.category}: {case.difference.detail}"
        body = "\n".join([comment, *case.program.lines()])
        self.script(seed).write_text(f"{PRELUDE}\n\n{body}\n", encoding="utf-8")
        return body


def longest_run(verdicts: Iterable[Verdict]) -> int:
    longest = run = 0
    for verdict in verdicts:
        run = 0 if verdict.is_unexplained else run + 1
        longest = max(longest, run)
    return longest


def summary(verdicts: Sequence[Verdict]) -> str:
    kinds: dict[str, list[int]] = {}
    for verdict in verdicts:
        if verdict.kind:
            kinds.setdefault(verdict.kind, []).append(verdict.seed)
    lines = [f"{len(seeds):5}  {kind} (seeds {str(seeds[:5])[1:-1]})" for kind, seeds in sorted(kinds.items())]
    total = (
        f"{len(verdicts)} programs, {sum(verdict.actions for verdict in verdicts)} actions compared, "
        f"{sum(verdict.is_unexplained for verdict in verdicts)} unexplained differences, "
        f"at most {longest_run(verdicts)} in a row without one"
    )
    return "\n".join([*lines, total])
