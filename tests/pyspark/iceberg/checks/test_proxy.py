"""A commit to a REST catalog is whole or absent, whichever request fails. pyiceberg reads the table."""

from urllib.parse import urlsplit

import pytest
from faulty_proxy import HTTP_FAULTS, HttpHandler, Proxy
from session import connect


@pytest.mark.parametrize("fault", sorted({*HTTP_FAULTS, "301", "408", "429", "503"}))
def test_insert(fault, tmp_path):
    spark, catalog, server = connect("rest", str(tmp_path))
    proxy = Proxy(HttpHandler, urlsplit(server.uri).port)
    spark.conf.set("spark.sql.catalog.lake.uri", f"http://{proxy.address}")
    spark.sql("CREATE NAMESPACE lake.db")
    spark.sql("CREATE TABLE lake.db.t (n INT)")

    proxy.sweep(
        fault,
        lambda: spark.sql("INSERT INTO lake.db.t VALUES (1), (2)"),
        lambda: len(catalog.load_table("db.t").scan().to_arrow()),
    )
