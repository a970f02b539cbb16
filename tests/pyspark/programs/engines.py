"""Who answers programs: a command that runs runner.py, and a cache in front of one."""

import hashlib
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple, Protocol

HERE = Path(__file__).resolve().parent
PRELUDE = (HERE / "prelude.py").read_text(encoding="utf-8")
HANG_SECONDS = 180


class Outcome(NamedTuple):
    printed: str
    error: str


Answer = list[Outcome]
Lines = Sequence[str]


class EngineError(Exception):
    pass


class Engine(Protocol):
    def answers(self, programs: Sequence[Lines]) -> list[Answer]: ...


def digest(lines: Lines, prelude: str = PRELUDE) -> str:
    return hashlib.sha256("\n".join([prelude, *lines]).encode()).hexdigest()[:20]


def wait(process: subprocess.Popen[bytes], answers: Path) -> None:
    """Ends a process that has begun to answer and then stalls."""
    try:
        while not answers.exists() or time.time() - answers.stat().st_mtime < HANG_SECONDS:
            try:
                process.wait(timeout=5)
                return
            except subprocess.TimeoutExpired:
                continue
    finally:
        process.terminate()
        process.wait()


@dataclass(frozen=True)
class Command:
    words: Sequence[str]
    """Followed by a script and its arguments. `{directory}` in them is a new directory."""
    seconds: float
    """After which a session ends and the next one goes on."""

    def answers(self, programs: Sequence[Lines]) -> list[Answer]:
        found: list[Answer] = []
        while len(found) < len(programs):
            found += self._session(programs[len(found) :])
        return found

    def _session(self, programs: Sequence[Lines]) -> list[Answer]:
        with tempfile.TemporaryDirectory(prefix="programs-") as directory:
            asked, answers, log = (Path(directory, name) for name in ("programs.json", "answers.jsonl", "log"))
            asked.write_text(json.dumps(programs), encoding="utf-8")
            words = [word.replace("{directory}", directory) for word in self.words]
            words += [str(HERE / "runner.py"), directory, str(asked), str(answers), str(self.seconds)]
            with log.open("wb") as output:
                environment = {**os.environ, "TZ": "UTC"}
                wait(subprocess.Popen(words, cwd=directory, env=environment, stdout=output, stderr=output), answers)
            said = log.read_text(errors="replace")[-2000:]
            if not answers.exists():
                raise EngineError(f"{words[0]} did not start a session:\n{said}")
            lines = answers.read_text(encoding="utf-8").split("\n")[:-1]
        # A program that ends its session is the first one of the next, and gets this answer there.
        ended = [Outcome("", f"SESSION_ENDED: {' '.join(said.split())[-300:]}")] * len(programs[0])
        return [[Outcome(*pair) for pair in json.loads(line)] for line in lines] or [ended]


class Cached:
    """Asks for each program once, and keeps the answers in a file of JSON lines."""

    def __init__(self, path: Path, engine: Engine | None, prelude: str = PRELUDE) -> None:
        self._path, self._engine, self._prelude = path, engine, prelude
        lines = path.read_text(encoding="utf-8").split("\n")[:-1] if path.exists() else []
        self._known = {key: [Outcome(*pair) for pair in answer] for key, answer in map(json.loads, lines)}

    def answers(self, programs: Sequence[Lines]) -> list[Answer]:
        missing = {key: lines for lines in programs if (key := digest(lines, self._prelude)) not in self._known}
        if missing:
            if self._engine is None:
                raise EngineError(
                    f"{self._path} has no answer to {len(missing)} of the programs. If the generator has changed, "
                    "record the answers anew with --spark, as its README.md says."
                )
            found = dict(zip(missing, self._engine.answers(list(missing.values())), strict=True))
            self._known |= found
            with self._path.open("a", encoding="utf-8") as file:
                file.writelines(json.dumps(entry) + "\n" for entry in found.items())
        return [self._known[digest(lines, self._prelude)] for lines in programs]
