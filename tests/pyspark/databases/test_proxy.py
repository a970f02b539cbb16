"""A write to PostgreSQL is whole or absent, whichever request fails."""

from urllib.parse import urlsplit

import database
import pytest
from checks import server, spark, write
from faulty_proxy import PostgresHandler, Proxy

proxy = Proxy(PostgresHandler, urlsplit(database.URL.removeprefix("jdbc:")).port)
server("CREATE TABLE t (id bigint)", "CREATE USER clerk PASSWORD 'test'", "GRANT SELECT, INSERT ON t TO clerk")


@pytest.mark.parametrize("login", [{}, {"user": "clerk", "password": "test"}], ids=["staged", "spooled"])
@pytest.mark.parametrize("fault", ["lost request", "lost answer", "pooler error"])
def test_append(fault, login):
    url = f"jdbc:postgresql://{proxy.address}/test?sslmode=disable"
    proxy.sweep(fault, lambda: write(spark.range(2), "t", url=url, **login), lambda: len(server("TABLE t")))
