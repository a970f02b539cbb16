"""What each test costs, as tests/costs.tsv records it, and whether the suites keep their budgets."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from statistics import mean

from suites import RunError, Suite, TestId

HEADER = "# CPU seconds on the reference machine, daemons included. `scripts/test.sh --record` writes this file.\n"

# A measurement this close to the recorded cost is noise, and would only lengthen a diff.
NOISE_RATIO = 0.15
NOISE_SECONDS = 0.1

Costs = dict[TestId, float]


def parse_costs(text: str) -> Costs:
    costs = {}
    for line in text.splitlines():
        if line.startswith("#"):
            continue
        try:
            binary, name, seconds = line.split("\t")
            costs[TestId(binary, name)] = float(seconds)
        except ValueError as error:
            raise RunError(
                f"a cost cannot be read: {line!r}", "expected BINARY, TEST and SECONDS, with tabs"
            ) from error
    return costs


def format_costs(costs: Costs) -> str:
    return HEADER + "".join(f"{test.binary}\t{test.name}\t{seconds:.2f}\n" for test, seconds in sorted(costs.items()))


def merge_costs(recorded: Costs, measured: Costs, existing: Collection[TestId]) -> Costs:
    """Tests that have not run keep their costs, and tests that are gone lose them."""
    merged = {test: seconds for test, seconds in recorded.items() if test in existing}
    for test, seconds in measured.items():
        before = merged.get(test)
        if before is None or abs(seconds - before) > max(NOISE_SECONDS, NOISE_RATIO * before):
            merged[test] = seconds
    return merged


def cost_of_suites(assigned: dict[TestId, Suite], costs: Costs) -> dict[Suite, float]:
    """A test without a record counts as the mean of its binary, so a few new tests need no measurement."""
    by_binary = defaultdict(list)
    for test, seconds in costs.items():
        by_binary[test.binary].append(seconds)
    means = {binary: mean(seconds) for binary, seconds in by_binary.items()}

    totals: dict[Suite, float] = defaultdict(float)
    for test, suite in assigned.items():
        totals[suite] += costs.get(test, means.get(test.binary, 0.0))
    return dict(totals)


def exceeded_budgets(totals: dict[Suite, float]) -> list[str]:
    return [
        f"{suite.name} costs {seconds:.0f} CPU seconds, and its budget is {suite.budget_cpu_seconds}"
        for suite, seconds in totals.items()
        if seconds > suite.budget_cpu_seconds
    ]
