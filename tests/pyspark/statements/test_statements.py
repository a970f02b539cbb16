"""Every statement and save mode gives Spark's recorded answer on every format, or the one in differences.py.

STATEMENT_FORMAT chooses one format.
"""

import os
from pathlib import Path

import pytest
from cases import FORMATS, cases_of
from differences import DIFFERENCES
from pyspark.sql import SparkSession
from runner import OK, REFUSED, read_answers, run_case, start_session

CHOSEN = [os.environ["STATEMENT_FORMAT"]] if "STATEMENT_FORMAT" in os.environ else FORMATS
PAIRS = [pytest.param(name, case, id=f"{name}-{case.name}") for name in CHOSEN for case in cases_of(name)]


def agrees(found: str, expected: str) -> bool:
    """Where Spark names no condition, ours may be any but an internal error."""
    outcome, _, contents = found.partition(" | ")
    is_refusal = outcome != OK and not outcome.startswith("INTERNAL_ERROR")
    return found == expected or (is_refusal and expected == f"{REFUSED} | {contents}")


@pytest.fixture(scope="module")
def root(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("tables")


@pytest.fixture(scope="module")
def spark(root: Path) -> SparkSession:
    return start_session(root)


@pytest.mark.parametrize(("format_name", "case"), PAIRS)
def test_answer(spark, root, format_name, case):
    recorded = read_answers(format_name)[case.name]
    difference = DIFFERENCES.get((format_name, case.name))

    found = run_case(spark, root, format_name, case)

    if not agrees(found, difference.answer if difference else recorded):
        meant = f"\nmeant: {difference.answer} ({difference.reason})" if difference else ""
        pytest.fail(f"Spark: {recorded}{meant}\nhere:  {found}", pytrace=False)


@pytest.mark.parametrize("format_name", CHOSEN)
def test_nothing_is_stale(format_name):
    recorded = read_answers(format_name)
    assert list(recorded) == [case.name for case in cases_of(format_name)]

    for (name, case_name), difference in DIFFERENCES.items():
        assert name in FORMATS
        if name == format_name:
            assert not agrees(difference.answer, recorded[case_name]), f"{case_name} does not differ from Spark"
