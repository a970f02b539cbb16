"""TLS, logins and rights: each failure names its cause and a way out, and none shows the password.

DATABASE_CA_FILE has the certificate that has signed the server's, and OTHER_CA_FILE one that has not.
"""

import os
import socket

import database
from checks import KIND, fails, plan, read, rows, run, same, server, spark, stored, write

server("CREATE TABLE guarded (n int)", "INSERT INTO guarded VALUES (1)")
ONE = spark.sql("SELECT 2 AS n")


def cipher(**options):
    query = {
        "postgresql": "SELECT coalesce(cipher, '') FROM pg_stat_ssl WHERE pid = pg_backend_pid()",
        "mariadb": "SELECT variable_value FROM information_schema.session_status WHERE variable_name = 'SSL_CIPHER'",
    }
    return rows(read(query=query[KIND], **options))[0][0]


def test_tls():
    assert cipher()
    assert not cipher(sslmode="disable")
    assert cipher(url=f"{database.URL}?sslmode=verify-full&sslrootcert={os.environ['DATABASE_CA_FILE']}")
    fails(lambda: cipher(sslmode="verify-ca", sslrootcert=os.environ["OTHER_CA_FILE"]), "certificate", "sslrootcert")
    fails(lambda: cipher(sslmode="verify-full"), "certificate", "sslrootcert")


def test_a_server_that_is_away_and_a_wrong_password():
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        away = f"{database.URL.partition('//')[0]}//127.0.0.1:{taken.getsockname()[1]}/test?password=hunter2"
        assert "hunter2" not in fails(lambda: read("guarded", url=away).collect(), "refused", "check the host")
    assert "hunter2" not in fails(
        lambda: write(ONE, "guarded", password="hunter2"), "FAILED_JDBC.CONNECTION", "password"
    )
    assert database.credentials()["password"] not in plan(read("guarded"))


def test_missing_rights():
    clerk = {"user": "clerk", "password": "clerk's"}
    if KIND == "postgresql":
        server("DROP ROLE IF EXISTS clerk", "CREATE ROLE clerk LOGIN PASSWORD 'clerk''s'")
    else:
        server("CREATE OR REPLACE USER clerk IDENTIFIED BY 'clerk''s'")
    server("GRANT INSERT ON guarded TO clerk")
    fails(lambda: read("guarded", **clerk).collect(), "denied", "guarded", "administrator")
    write(ONE, "guarded", **clerk)
    write(ONE, "guarded", atomic=False, **clerk)
    same(stored("guarded"), [(1,), (2,), (2,)])
    server("GRANT SELECT ON guarded TO clerk")
    write(spark.sql("SELECT 'other columns' AS text"), "guarded", "overwrite")
    same(rows(read("guarded", **clerk)), [("other columns",)])


run(globals())
