"""A pytest plugin that chooses the cases of a run, on Kubernetes and on YARN."""

import os

IS_LONG = bool(os.environ.get("FIRESTEEL_TEST_LONG"))


def pytest_configure(config):
    config.addinivalue_line("markers", "long: only in scripts/test.sh --long")


def pytest_collection_modifyitems(config, items):
    """FIRESTEEL_TEST_SHARE=I/N takes every N-th case."""
    index, count = map(int, os.environ.get("FIRESTEEL_TEST_SHARE", "0/1").split("/"))
    eligible = [item for item in items if IS_LONG or not item.get_closest_marker("long")]
    chosen = eligible[index::count]
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = chosen
