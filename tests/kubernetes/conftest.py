"""The cluster that the cases share. README.md describes it."""

import os

import daemons
import pytest
from cluster import Cluster


def pytest_configure(config):
    # Anywhere else, the cluster would change the host's mounts and network.
    if not os.environ.get("FIRESTEEL_TEST_IN_NAMESPACES"):
        raise pytest.UsageError("these tests run only through tests/kubernetes/run.py")
    config.pluginmanager.import_plugin("choice")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    report = yield
    if report.failed and "cluster" in item.funcargs:
        for namespace in item.funcargs["cluster"].namespaces:
            report.sections.append((f"namespace {namespace}", namespace.describe()))
    elif report.failed and report.when == "setup":
        report.sections.append(("the cluster's programs", daemons.describe()))
    return report


@pytest.fixture(scope="session")
def cluster():
    return Cluster()


@pytest.fixture(autouse=True)
def remove_namespaces(request):
    yield
    if "cluster" in request.node.funcargs:
        namespaces = request.node.funcargs["cluster"].namespaces
        while namespaces:
            namespaces.pop().remove()
