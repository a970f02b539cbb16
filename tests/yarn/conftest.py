"""The cluster that the cases share. README.md describes it."""

import sys
from pathlib import Path

import pytest
from bed import FINAL_STATES, yarn_cluster

# The jobs, and how cases are chosen, are the same on both managers.
sys.path.append(str(Path(__file__).resolve().parents[1] / "kubernetes"))


def pytest_configure(config):
    config.pluginmanager.import_plugin("choice")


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
