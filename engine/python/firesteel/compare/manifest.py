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
    recording: str | None
    source_line: str
    # The last one that has written it.
    run: Run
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
            variations.setdefault(event["location"], {})[event["column"]] = event["variation"]
        elif kind == "wrote":
            del event["time_ms"]
            output = Output(**event, run=run, variations=variations.setdefault(event["location"], {}))
            # A deletion through Hadoop's `FileSystem` says nothing of the format.
            earlier = manifest.outputs.get(output.name)
            if earlier and not output.format:
                output.format, output.options = earlier.format, earlier.options
            manifest.outputs[output.name] = output
    return manifest
