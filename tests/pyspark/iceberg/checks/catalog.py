"""What a SQL or REST catalog adds to a table: catalog.py (sql|rest) DIRECTORY"""

import datetime
import sys
import uuid
from pathlib import Path

import pyarrow as pa
import pyarrow.parquet as pq
from pyspark.errors import PySparkException
from session import connect

kind, directory = sys.argv[1:]
spark, catalog, server = connect(kind, directory)


def rows(statement, session=spark):
    return sorted(map(tuple, session.sql(statement).collect()), key=str)


def refusal(statement, session=spark):
    try:
        rows(statement, session)
    except PySparkException as error:
        return str(error)
    raise AssertionError(f"{statement} has succeeded")


def both(session=spark):
    return rows("SELECT (SELECT sum(n) FROM lake.db.a), (SELECT sum(n) FROM lake.db.b)", session)


def files():
    return set(Path(directory).rglob("*.parquet"))


rows("CREATE NAMESPACE lake.db")
rows("CREATE NAMESPACE lake.db.Inner COMMENT 'nested'")
rows("CREATE TABLE lake.db.a PARTITIONED BY (truncate(10, n)) AS SELECT 1 AS n")
rows("CREATE TABLE lake.db.Inner.first (n INT)")
rows("ALTER TABLE lake.db.Inner.first RENAME TO lake.db.b")
assert [name for _, name, _ in rows("SHOW TABLES IN lake.db")] == ["a", "b"]
assert catalog.load_namespace_properties("db.Inner")["comment"] == "nested"
assert "SCHEMA_NOT_EMPTY" in refusal("DROP NAMESPACE lake.db")
rows("DROP NAMESPACE lake.db.Inner")

# A table and its first rows are one commit.
assert "DIVIDE_BY_ZERO" in refusal("CREATE TABLE lake.db.half AS SELECT 1 / (id - 5) AS n FROM range(9)")
assert not spark.catalog.tableExists("lake.db.half")

# Transactions.
other = spark.newSession()
for key, value in spark.conf.getAll.items():
    if key.startswith("spark.sql.catalog.lake"):
        other.conf.set(key, value)
rows("START TRANSACTION")
rows("UPDATE lake.db.a SET n = 2")
spark.range(10, 11).selectExpr("int(id) AS n").writeTo("lake.db.b").append()
rows("INSERT INTO lake.db.b VALUES (20)")
assert "LAKE_TABLE_WRITTEN_IN_TRANSACTION" in refusal("SELECT * FROM lake.db.b")
assert "LAKE_TABLE_WRITTEN_IN_TRANSACTION" in refusal("DELETE FROM lake.db.b")
assert "ACTIVE_TRANSACTION" in refusal(f"INSERT OVERWRITE DIRECTORY '{directory}/plain' USING csv SELECT 1")
assert "ACTIVE_TRANSACTION" in refusal("DROP TABLE lake.db.a")
rows("INSERT INTO lake.db.b VALUES (100)", other)
assert both(other) == [(1, 100)]
rows("COMMIT")
assert both() == [(2, 130)]

before = files()
rows("START TRANSACTION")
rows("INSERT INTO lake.db.a VALUES (5)")
rows("ROLLBACK")
rows("START TRANSACTION")
rows("INSERT INTO lake.db.b VALUES (5)")
rows("UPDATE lake.db.a SET n = 3")
rows("DELETE FROM lake.db.a", other)
conflict = refusal("COMMIT")
assert "LAKE_COMMIT_CONFLICT" in conflict and "delete by firesteel app-" in conflict, conflict
assert (both(), files()) == ([(None, 130)], before)
assert "NO_ACTIVE_TRANSACTION" in refusal("COMMIT")

# An overwrite that has read its table neither loses another writer's rows nor brings deleted ones back.
for change in ["INSERT INTO lake.db.b VALUES (1)", "DELETE FROM lake.db.b WHERE n = 1"]:
    rows("START TRANSACTION")
    rows("INSERT OVERWRITE lake.db.b SELECT * FROM lake.db.b")
    rows(change, other)
    assert "LAKE_COMMIT_CONFLICT" in refusal("COMMIT")

# A repeated write counts once, also after its snapshot has expired.
for _ in range(2):
    spark.sql("SELECT 7 AS n").writeTo("lake.db.a").options(txnAppId="nightly", txnVersion=1).append()
    rows("INSERT INTO lake.db.a VALUES (0)")
    rows("CALL lake.system.expire_snapshots('db.a', TIMESTAMP '2200-01-01')")
assert both() == [(7, 130)]

# Files without field ids, and types that Spark's writer does not have.
schema = pa.schema([("id", pa.uuid()), ("name", pa.string()), ("at", pa.time64("us")), ("code", pa.binary(2))])
row = {"id": uuid.UUID(int=7).bytes, "name": "imported", "at": datetime.time(1, 2, 3), "code": b"ab"}
pq.write_table(pa.Table.from_pylist([row], schema), f"{directory}/imported.parquet")
imported = catalog.create_table("db.imported", schema)
imported.add_files([f"{directory}/imported.parquet"])
imported.update_schema().rename_column("name", "title").commit()
found = rows(f"SELECT id, title, string(at), hex(code) FROM lake.db.imported WHERE id = '{uuid.UUID(int=7)}'")
assert found == [(str(uuid.UUID(int=7)), "imported", "01:02:03", "6162")], found
assert "not supported" in refusal("DELETE FROM lake.db.imported")

if server:
    server.token = "second"
    for total, status in [(8, 500), (9, 409)]:
        server.next_answer = status
        rows("INSERT INTO lake.db.a VALUES (1)")
        assert both() == [(total, 130)]
    server.has_transactions = False
    for statement in ["START TRANSACTION", "INSERT INTO lake.db.a VALUES (1)", "INSERT INTO lake.db.b VALUES (1)"]:
        rows(statement)
    assert "several tables" in refusal("COMMIT")
    assert both() == [(9, 130)]
    spark.conf.set("spark.sql.catalog.lake.credential", "client:wrong-secret")
    denied = refusal("SELECT * FROM lake.db.a")
    assert "401" in denied and "wrong-secret" not in denied, denied
else:
    rows("DROP TABLE lake.db.b")
    rows("DROP TABLE lake.db.a PURGE")
    assert {file.parts[-3] for file in files() if "data" in file.parts} == {"first"}, files()
print("all holds")
