"""The cluster that the cases share. README.md describes it."""

import os

import daemons
import pytest
from cluster import Cluster

IS_LONG = bool(os.environ.get("FIRESTEEL_TEST_LONG"))


def pytest_configure(config):
    # Anywhere else, the cluster would change the host's mounts and network.
    if not os.environ.get("FIRESTEEL_TEST_IN_NAMESPACES"):
        raise pytest.UsageError("these tests run only through tests/kubernetes/run.py")
    config.addinivalue_line("markers", "long: only in scripts/test.sh --long")


def pytest_collection_modifyitems(config, items):
    if not IS_LONG:
        config.hook.pytest_deselected(items=[item for item in items if item.get_closest_marker("long")])
        items[:] = [item for item in items if not item.get_closest_marker("long")]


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
