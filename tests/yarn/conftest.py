"""The cluster that the cases share. README.md describes it."""

import os

import pytest
from bed import FINAL_STATES, yarn_cluster

IS_LONG = bool(os.environ.get("FIRESTEEL_TEST_LONG"))


def pytest_configure(config):
    config.addinivalue_line("markers", "long: only in scripts/test.sh --long")


def pytest_collection_modifyitems(config, items):
    if not IS_LONG:
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("long")])
        items[:] = [item for item in items if not item.get_closest_marker("long")]


@pytest.fixture(scope="session")
def shared_yarn(tmp_path_factory):
    with yarn_cluster(tmp_path_factory.mktemp("yarn")) as cluster:
        yield cluster


@pytest.fixture
def yarn(shared_yarn):
    """Afterwards it kills the case's applications, and prints their logs, which pytest shows if the case has failed."""
    earlier = shared_yarn.applications()
    yield shared_yarn

    for application in shared_yarn.applications():
        if application not in earlier:
            report = shared_yarn.report(application)
            print(report, shared_yarn.all_logs(application), sep="\n")
            if report.state not in FINAL_STATES:
                shared_yarn.kill(application)
