"""The recorded write programs of STATEMENT_FORMAT leave Spark's rows after each step."""

import os

import pytest
from programs import Program
from runner import read_answers, start_session

FORMAT = os.environ["STATEMENT_FORMAT"]
RECORDED = read_answers(f"programs.{FORMAT}")
SEEDS = sorted({int(name.partition(".")[0]) for name in RECORDED})


@pytest.fixture(scope="module")
def session(tmp_path_factory):
    root = tmp_path_factory.mktemp("tables")
    return start_session(root), root


@pytest.mark.parametrize("seed", SEEDS if "FIRESTEEL_TEST_LONG" in os.environ else SEEDS[:4])
def test_program(session, seed):
    for number, (step, found) in enumerate(Program(*session, FORMAT, seed).run()):
        print(number, step, "\n  ", found)
        # Delta on Spark fails so after it has committed some replacements. Its rows count all the same.
        expected = RECORDED[f"{seed}.{number}"].replace("INTERNAL_ERROR", "ok")
        if found != expected:
            pytest.fail(f"{step}\nSpark: {expected}\nhere:  {found}", pytrace=False)
