"""The jobs of a shadow and their outputs, from the events of `common/shadow/src/manifest.rs`. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any


@dataclass
class Run:
    job: str
    started_ms: int
    # `None` if it was killed.
    exit_code: int | None = None
    cpu_ms: int | None = None
    peak_memory_bytes: int | None = None
    inputs: list[str] = field(default_factory=list)
    refusals: list[str] = field(default_factory=list)


@dataclass
class Output:
    kind: str
    location: str
    table: str | None
    format: str | None
    options: dict[str, str]
    settings: dict[str, str]
    is_append: bool
    rows_before: int | None
    recording: str | None
    source_line: str
    # The last one that has written it.
    run: Run
    # The first one.
    first_run: Run
    # Why a column differs from run to run, by its name.
    variations: dict[str, str]

    @property
    def name(self) -> str:
        return self.table or self.location


@dataclass
class Manifest:
    # The last run of each job.
    runs: dict[str, Run] = field(default_factory=dict)
    # By name. Checkpoints are among them.
    outputs: dict[str, Output] = field(default_factory=dict)

    def run_at(self, time_ms: float) -> Run | None:
        """The job that has written a file of this time."""
        return max(
            (run for run in self.runs.values() if run.started_ms <= time_ms),
            key=lambda run: run.started_ms,
            default=None,
        )

    def variations_in(self, run: Run | None) -> dict[str, str]:
        """For a table that a job has moved to its place: what is known of the tables that it has written.

        Only the names connect the two, which is too little to leave a column out.
        """
        own = [output for output in self.outputs.values() if output.run is run]
        named = {name: how.removeprefix("only_") for output in own for name, how in output.variations.items()}
        return {name: how for name, how in named.items() if len(own) == 1 or not name.startswith("_c")}

    def is_written(self, path: str) -> bool:
        return any(is_within(path, output.location) for output in self.outputs.values())


def is_within(path: str, directory: str) -> bool:
    return f"{path}/".startswith(f"{directory}/")


def parse(lines: Iterable[str]) -> Manifest:
    manifest = Manifest()
    variations: dict[str, dict[str, str]] = {}
    run = Run("", 0)

    for line in lines:
        event: dict[str, Any] = json.loads(line)
        kind = event.pop("event")
        if kind == "started":
            run = Run(event["job"], event["time_ms"])
            # A comparison has no name.
            manifest.runs.update({run.job: run} if run.job else {})
        elif kind == "read":
            run.inputs.append(event["location"])
        elif kind == "refused":
            run.refusals.append(event["what"])
        elif kind == "ended":
            run.exit_code, run.cpu_ms, run.peak_memory_bytes = (
                event["exit_code"],
                event["cpu_ms"],
                event["peak_memory_bytes"],
            )
        elif kind == "varies":
            # A CSV file without a header has such names.
            for name in (event["column"], f"_c{event['position']}"):
                variations[event["location"]][name] = event["variation"]
        elif kind == "wrote":
            del event["time_ms"]
            output = Output(**event, run=run, first_run=run, variations=variations.setdefault(event["location"], {}))
            if earlier := manifest.outputs.get(output.name):
                _follow(output, earlier)
            manifest.outputs[output.name] = output
    return manifest


def _follow(output: Output, earlier: Output) -> None:
    output.first_run = earlier.first_run
    # An event without a format is no write of rows, and says nothing of their mode.
    modes = [event.is_append for event in (earlier, output) if event.format]
    output.is_append = bool(modes) and all(modes)
    # The job may have changed since an earlier run.
    if earlier.run is not output.run:
        output.variations.clear()
    # A deletion through Hadoop's `FileSystem` says nothing of the format.
    if not output.format:
        output.format, output.options = earlier.format, earlier.options
