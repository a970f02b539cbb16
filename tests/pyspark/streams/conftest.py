import pytest
from stream_steps import spark


@pytest.fixture
def home(tmp_path):
    yield str(tmp_path)
    # A case that fails may leave its query running.
    for query in spark.streams.active:
        query.stop()
