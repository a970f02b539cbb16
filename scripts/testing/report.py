"""What a run says at its end: the slowest tests, and all that it has not tested."""

from __future__ import annotations

import textwrap
from collections import Counter
from collections.abc import Collection, Sequence
from dataclasses import dataclass
from pathlib import Path
from xml.etree import ElementTree

from suites import Suite, SuiteTable, TestId

SLOWEST = 10
FILES_NAMED = 5
# tests/src/tools.rs and untested.rs write these lines. nextest hides them with the output of a test that passes.
USES_TOOL = "USES TOOL: "
NOT_TESTED = "NOT TESTED: "


@dataclass(frozen=True)
class Outcome:
    test: TestId
    seconds: float
    stderr_lines: frozenset[str]

    def said(self, label: str) -> list[str]:
        return sorted(line.removeprefix(label) for line in self.stderr_lines if line.startswith(label))


def read_outcomes(junit: Path) -> list[Outcome]:
    return [
        Outcome(
            test=TestId(case.get("classname", ""), case.get("name", "")),
            seconds=float(case.get("time", 0)),
            stderr_lines=frozenset(case.findtext("system-err", "").splitlines()),
        )
        for case in ElementTree.parse(junit).iter("testcase")
    ]


def slowest(outcomes: Sequence[Outcome]) -> list[str]:
    if len(outcomes) <= SLOWEST:
        return []
    ranked = sorted(outcomes, key=lambda outcome: outcome.seconds, reverse=True)
    return ["The slowest tests:", *(f"{outcome.seconds:6.0f} s  {outcome.test}" for outcome in ranked[:SLOWEST])]


def not_tested(outcomes: Sequence[Outcome]) -> list[str]:
    gaps = Counter(why for outcome in outcomes for why in outcome.said(NOT_TESTED))
    return [f"{NOT_TESTED}{why} [in {count} of the tests]" for why, count in sorted(gaps.items())]


def undeclared_tools(
    outcomes: Sequence[Outcome], assigned: dict[TestId, Suite], table: SuiteTable, is_long: bool
) -> list[str]:
    """Such a test passes only where another suite has installed the tool."""
    lines = []
    for outcome in outcomes:
        suite = assigned[outcome.test]
        declared = table.tools_of([suite], is_long)
        for tool in outcome.said(USES_TOOL):
            if tool not in declared:
                lines.append(f"{outcome.test} uses `{tool}`, which is not among the tools of {suite.name}")
    return lines


def without_suite(changed: Sequence[str]) -> list[str]:
    if not changed:
        return []
    more = f" and {len(changed) - FILES_NAMED} more" if len(changed) > FILES_NAMED else ""
    files = ", ".join(changed[:FILES_NAMED]) + more
    return [f"No suite is chosen by the changes of {files}. Add those that they concern with --suite, or --all."]


def left_out(assigned: dict[TestId, Suite], chosen: Collection[TestId], is_long: bool) -> list[str]:
    others = [suite.name for test, suite in assigned.items() if test not in chosen]
    if not others:
        return [] if is_long else ["Left out: the further rounds and configurations of --long."]

    counts = ", ".join(f"{name} ({count})" for name, count in sorted(Counter(others).items()))
    return [
        *textwrap.wrap(f"Left out: {len(others)} of {len(assigned)} tests, in {counts}.", 110),
        "scripts/test.sh --suite NAME, --changed or --all runs them; --list describes the suites.",
    ]


def describe_suites(table: SuiteTable, totals: dict[Suite, float]) -> list[str]:
    lines = [f"{'suite':<10} {'CPU seconds':>12}  tests of"]
    for suite in table.suites:
        cost = f"{totals.get(suite, 0):.0f} of {suite.budget_cpu_seconds}"
        lines.append(f"{suite.name:<10} {cost:>12}  {suite.about}")
    return lines
