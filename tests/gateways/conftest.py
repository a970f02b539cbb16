import sys
from pathlib import Path

import pytest

sys.path += [str(Path(__file__).resolve().parents[1] / folder) for folder in ("kubernetes", "yarn")]

from bed import CLIENTS, Site
from choice import pytest_collection_modifyitems, pytest_configure  # noqa: F401

sys.path.append(str(CLIENTS / "python"))


@pytest.fixture
def site(tmp_path):
    with Site(tmp_path) as site:
        yield site
