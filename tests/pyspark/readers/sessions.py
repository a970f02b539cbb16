"""An engine that stays up for a whole run, because a JVM takes longer to start than to answer a hundred inputs."""

import contextlib
import json
import os
import socket
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import IO

from programs.engines import HANG_SECONDS, Answer, EngineError, Lines, Outcome

HERE = Path(__file__).resolve().parent
PRELUDE = (HERE / "prelude.py").read_text(encoding="utf-8")

# The inputs are tiny, so the optimizing compiler and the threads of the garbage collector would only cost time.
SPARK_ARGUMENTS = (
    "--master local[1] --conf spark.ui.enabled=false --conf spark.ui.showConsoleProgress=false "
    "--conf spark.sql.ui.retainedExecutions=1 --conf spark.ui.retainedJobs=1 --conf spark.ui.retainedStages=1 "
    "--driver-java-options '-XX:TieredStopAtLevel=1 -XX:ReservedCodeCacheSize=256m -XX:+UseSerialGC' pyspark-shell"
)


@contextlib.contextmanager
def connected(words: Sequence[str], variables: dict[str, str]) -> Iterator[IO[str]]:
    with tempfile.TemporaryDirectory(prefix="readers-") as directory, socket.socket(socket.AF_UNIX) as listener:
        listener.bind(f"{directory}/socket")
        listener.listen()
        listener.settimeout(1)
        log = Path(directory, "log")
        with log.open("wb") as output:
            command, environment = [*words, str(HERE / "runner.py"), directory], {**os.environ, **variables}
            process = subprocess.Popen(command, cwd=directory, env=environment, stdout=output, stderr=output)
        try:
            connection = None
            while connection is None:
                if process.poll() is not None:
                    raise EngineError(f"{words[0]} did not start a session:\n{log.read_text(errors='replace')[-2000:]}")
                with contextlib.suppress(TimeoutError):
                    connection, _ = listener.accept()
            connection.settimeout(HANG_SECONDS)
            with connection, connection.makefile("rw", encoding="utf-8") as stream:
                yield stream
        finally:
            process.terminate()
            process.wait()


class LiveSession(contextlib.ExitStack):
    """Starts its command at the first question, and again after an input has ended it."""

    def __init__(self, words: Sequence[str], **variables: str) -> None:
        super().__init__()
        self._words, self._variables = words, {"TZ": "UTC", **variables}
        self._stream: IO[str] | None = None

    def answers(self, programs: Sequence[Lines]) -> list[Answer]:
        return [self._answer(lines) for lines in programs]

    def _answer(self, lines: Lines) -> Answer:
        self._stream = self._stream or self.enter_context(connected(self._words, self._variables))
        with contextlib.suppress(OSError):
            print(json.dumps(lines), file=self._stream, flush=True)
            if line := self._stream.readline():
                return [Outcome(*pair) for pair in json.loads(line)]
        self._stream = None
        self.close()
        return [Outcome("", "SESSION_ENDED: it has crashed, or it hangs")] * len(lines)


def spark(python: str) -> LiveSession:
    return LiveSession([python], PYSPARK_SUBMIT_ARGS=SPARK_ARGUMENTS, PYSPARK_PYTHON=python)


def firesteel(submit: str, python: str) -> LiveSession:
    return LiveSession([submit, "-q", "--master", "local", "--python", python])
