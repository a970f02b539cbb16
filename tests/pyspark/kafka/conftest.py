import pytest
from broker import SERVERS, create


@pytest.fixture
def name(request):
    """Of a new topic and its source, and for the case's sync and table."""
    # It needs a cluster, which other modules here do not name.
    from managed import sql, submit

    name = request.node.name.removeprefix("test_").replace("[", "_").rstrip("]")
    create(name)
    submit("source", "create", name, "--servers", SERVERS, "--topic", name)
    yield name
    sql(f"DROP SYNC IF EXISTS {name}; DROP SOURCE {name}")
