"""tests/suites.toml against tests/costs.tsv. No clock is read here, so a slow machine fails nothing."""

import os
from pathlib import Path

import suites
from costs import cost_of_suites, exceeded_budgets, parse_costs

ROOT = Path(__file__).resolve().parents[2]
TABLE = suites.SuiteTable((ROOT / "tests/suites.toml").read_text())
COSTS = parse_costs((ROOT / "tests/costs.tsv").read_text())

# Every change waits for the core. The other suites grow with their tests.
CORE_CPU_SECONDS = 840


def existing_tests():
    """scripts/test.sh lists what it has built. A plain `cargo test` knows only the recorded tests."""
    listing = os.environ.get("FIRESTEEL_TEST_LISTING")
    if listing is None:
        return list(COSTS)
    return [suites.TestId(*line.split("\t")) for line in Path(listing).read_text().splitlines()]


def test_each_suite_keeps_its_budget():
    totals = cost_of_suites(TABLE.assign(existing_tests()), COSTS)

    assert set(totals) == set(TABLE.suites), "a suite has no test"
    assert not exceeded_budgets(totals), "raise the budget by what the new tests cost; the core's is fixed"


def test_the_core_fits_the_time_of_a_run():
    assert TABLE.core.budget_cpu_seconds <= CORE_CPU_SECONDS


def test_each_prefix_chooses_a_test():
    """Otherwise a test that is renamed would leave the core unseen."""
    assert set(TABLE.owners) - {TABLE.prefix_of(test) for test in existing_tests()} == set()


def test_each_path_and_tool_exists():
    for suite in TABLE.suites:
        assert [path for path in suite.paths if not any(ROOT.glob(path))] == []
        scripts = [ROOT / f"scripts/get-{tool.split()[0]}.sh" for tool in suite.tools + suite.long_tools]
        assert [script for script in scripts if not script.exists()] == []


def test_each_folder_of_sources_or_scripts_chooses_a_suite():
    patterns = [f"{folder}/**/*.rs" for folder in ("common", "engine", "master", "proto", "submit", "worker")]
    patterns += ["engine/**/*.py", "tests/pyspark/**/*.py"]
    one_of_each_folder = {file.parent: file for pattern in patterns for file in ROOT.glob(pattern)}
    files = [str(file.relative_to(ROOT)) for file in one_of_each_folder.values()]

    only_for_benchmarks = "tests/pyspark/store/"
    assert [file for file in TABLE.without_suite(files) if not file.startswith(only_for_benchmarks)] == []


def test_the_core_needs_only_python_clients():
    assert TABLE.tools_of([TABLE.core], is_long=True) == ["pyspark client", "pyspark graphframes"]
