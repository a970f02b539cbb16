"""Each file in the folders that --answers names prints what it has printed on Spark. run_answers.py records that."""

import contextlib
import difflib
import io
from pathlib import Path

import pytest
from pyspark.sql import SparkSession
from run_answers import run

ROOT = Path(__file__).resolve().parent.parent


def pytest_generate_tests(metafunc):
    """A file without recorded answers is a case too, and fails."""
    folders = metafunc.config.getoption("answers")
    assert folders, "name a folder with --answers"
    suffixes = [".py"] if metafunc.config.getoption("without_sql") else [".py", ".sql"]
    paths = []
    for folder in folders:
        found = sorted(path for path in (ROOT / folder).iterdir() if path.suffix in suffixes)
        assert found, f"{folder} has no file that ends in one of {suffixes}"
        paths += found
    metafunc.parametrize("path", paths, ids=[str(path.relative_to(ROOT)) for path in paths])


@pytest.fixture(scope="module")
def first_session(tmp_path_factory):
    warehouse = tmp_path_factory.getbasetemp() / "warehouse"
    return SparkSession.builder.config("spark.sql.warehouse.dir", str(warehouse)).getOrCreate()


def test_prints(first_session, path, tmp_path):
    recorded = path.with_suffix(".txt")
    # read_text() would change carriage returns.
    expected = recorded.read_bytes().decode()

    with contextlib.redirect_stdout(io.StringIO()) as printed:
        run(first_session, path, str(tmp_path))

    found = printed.getvalue()
    if found != expected:
        diff = difflib.unified_diff(expected.split("\n"), found.split("\n"), f"Spark: {recorded}", "here", lineterm="")
        pytest.fail("\n".join(diff), pytrace=False)
