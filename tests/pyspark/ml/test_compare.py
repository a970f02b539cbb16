"""Each operator in cases.py gives Spark's recorded answers. Its model stays in --basetemp, for `compare.py --load`.

With ML_SPREAD=1, the data is read from several files, with a task for each.
"""

import os

import pytest
from cases import CASES
from compare import prepare, read_answers, run_case

MODE = "spread" if os.environ.get("ML_SPREAD") == "1" else "small"
RECORDED = read_answers()


@pytest.fixture(scope="module")
def tables(tmp_path_factory):
    return prepare(tmp_path_factory.getbasetemp(), MODE)


# -k cannot choose a name with a space.
@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name.replace(" ", "_"))
def test_operator(case, tables, tmp_path_factory):
    found = run_case(case, tables, RECORDED, tmp_path_factory.getbasetemp(), MODE)
    assert not found, "\n".join(found[:8])
