"""The database that the scripts of this folder work on.

DATABASE_URL is its JDBC URL. Except for SQLite, DATABASE_USER is the user and DATABASE_PASSWORD_FILE holds the password.
"""

import os
from pathlib import Path
from urllib.parse import urlsplit

URL = os.environ["DATABASE_URL"]
KIND = {"postgresql": "postgresql", "mysql": "mariadb", "mariadb": "mariadb", "sqlite": "sqlite"}[URL.split(":")[1]]


def credentials():
    if KIND == "sqlite":
        return {}
    password = Path(os.environ["DATABASE_PASSWORD_FILE"]).read_text().rstrip("\n")
    return {"user": os.environ["DATABASE_USER"], "password": password}


def options(table=None, **more):
    """For `format("jdbc").options(**…)`."""
    return {"url": URL, **credentials(), **({"dbtable": table} if table else {}), **more}


def connect(url=URL):
    """A connection past Spark and Firesteel, which commits each statement."""
    if KIND == "sqlite":
        import sqlite3

        return sqlite3.connect(URL.removeprefix("jdbc:sqlite:"), isolation_level=None)
    address = urlsplit(url.removeprefix("jdbc:"))
    common = {"host": address.hostname, "port": address.port, "autocommit": True, **credentials()}
    if KIND == "postgresql":
        import psycopg

        return psycopg.connect(dbname=address.path[1:], **common)
    import pymysql

    return pymysql.connect(database=address.path[1:], charset="utf8mb4", **common)


def execute(connection, statement):
    """The statement's rows as tuples; none if it is no query."""
    cursor = connection.cursor()
    try:
        cursor.execute(statement)
        return [tuple(row) for row in cursor.fetchall()] if cursor.description else []
    finally:
        cursor.close()
