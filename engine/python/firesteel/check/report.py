"""Groups findings by their cause, because one setting may block forty jobs. Pure."""

from __future__ import annotations

import dataclasses
import json
from collections import defaultdict
from dataclasses import dataclass
from typing import get_args

from firesteel.check.findings import Finding, Place, Severity
from firesteel.terminal import counted, printable

JSON_VERSION = 1
PLACES_SHOWN = 5
HEADINGS = {"refused": "Would be refused", "warning": "Would run with a warning", "unknown": "Could not be checked"}


@dataclass(frozen=True)
class Cause:
    severity: Severity
    message: str
    hint: str
    places: list[Place]

    @property
    def files(self) -> set[str]:
        return {place.file for place in self.places}


def group_by_cause(findings: list[Finding]) -> list[Cause]:
    places: dict[tuple[Severity, str], set[Place]] = defaultdict(set)
    for finding in findings:
        places[finding.severity, finding.message].add(finding.place)

    causes = []
    for (severity, text), found in places.items():
        message, _, hint = text.partition("\nhint: ")
        causes.append(Cause(severity, message, hint, sorted(found, key=lambda p: (p.file, p.cell or 0, p.line))))
    return sorted(
        causes, key=lambda cause: (get_args(Severity).index(cause.severity), -len(cause.files), cause.message)
    )


def _verdicts(files: list[str], causes: list[Cause]) -> dict[str, str]:
    verdicts = dict.fromkeys(files, "nothing found")
    for severity in ("unknown", "refused"):
        verdicts.update({file: severity for cause in causes if cause.severity == severity for file in cause.files})
    return verdicts


def as_text(files: list[str], causes: list[Cause], shows_all: bool) -> str:
    lines = []
    for severity, heading in HEADINGS.items():
        own = [cause for cause in causes if cause.severity == severity]
        lines += [heading] if own else []
        for cause in own:
            shown = cause.places if shows_all else cause.places[:PLACES_SHOWN]
            lines += [f"  {cause.message}", *([f"  hint: {cause.hint}"] if cause.hint else [])]
            lines += [f"    {place}" for place in shown]
            if hidden := len(cause.places) - len(shown):
                lines.append(
                    f"    and {hidden:,} more, in {counted(len(cause.files), 'file')} altogether (-v lists them)"
                )
            lines.append("")

    verdicts = list(_verdicts(files, causes).values())
    lines.append(
        f"{counted(len(verdicts), 'file')}: {verdicts.count('refused'):,} with a refusal, "
        f"{verdicts.count('unknown'):,} checked only in part, {verdicts.count('nothing found'):,} without either."
    )
    lines.append("Only a run shows what depends on the data and the tables.")
    return "\n".join(map(printable, lines)) + "\n"


def as_json(files: list[str], causes: list[Cause]) -> str:
    report = {
        "version": JSON_VERSION,
        "files": _verdicts(files, causes),
        "causes": list(map(dataclasses.asdict, causes)),
    }
    return json.dumps(report, indent=2) + "\n"
