"""What a SQL or REST catalog adds to a table. Each case has a new catalog `lake`, with the tables `a` and `b`."""

import contextlib
import datetime
import os
import uuid
from types import SimpleNamespace

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
import rest_server
from pyiceberg.manifest import DataFile, DataFileContent, FileFormat
from pyiceberg.typedef import Record
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from session import connect

spark = SparkSession.builder.getOrCreate()
only_sql = pytest.mark.parametrize("lake", ["sql"], indirect=True)
only_rest = pytest.mark.parametrize("lake", ["rest"], indirect=True)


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


def files(directory):
    return set(directory.rglob("*.parquet"))


def catalog_settings():
    return {key: value for key, value in spark.conf.getAll.items() if key.startswith("spark.sql.catalog.lake")}


@pytest.fixture(params=["sql", "rest"])
def lake(request, tmp_path):
    _, catalog, server = connect(request.param, str(tmp_path))
    rows("CREATE NAMESPACE lake.db")
    rows("CREATE NAMESPACE lake.db.Inner COMMENT 'nested'")
    rows("CREATE TABLE lake.db.a PARTITIONED BY (truncate(10, n)) AS SELECT 1 AS n")
    rows("CREATE TABLE lake.db.Inner.first (n INT)")
    rows("ALTER TABLE lake.db.Inner.first RENAME TO lake.db.b")
    yield SimpleNamespace(catalog=catalog, server=server)
    # A case that fails may leave its transaction open.
    with contextlib.suppress(PySparkException):
        rows("ROLLBACK")
    for key in catalog_settings():
        spark.conf.unset(key)


@pytest.fixture
def other(lake):
    other = spark.newSession()
    for key, value in catalog_settings().items():
        other.conf.set(key, value)
    return other


def test_namespaces_and_renaming(lake):
    assert [name for _, name, _ in rows("SHOW TABLES IN lake.db")] == ["a", "b"]
    assert lake.catalog.load_namespace_properties("db.Inner")["comment"] == "nested"
    assert rows("SHOW NAMESPACES IN lake.db") == [("db.Inner",)]
    assert rows("SHOW NAMESPACES IN lake.db.Inner") == []
    assert "SCHEMA_NOT_EMPTY" in refusal("DROP NAMESPACE lake.db")
    rows("DROP NAMESPACE lake.db.Inner")


def test_a_table_and_its_first_rows_are_one_commit(lake, tmp_path):
    before = files(tmp_path)
    assert "DIVIDE_BY_ZERO" in refusal("CREATE TABLE lake.db.half AS SELECT 1 / (id - 5) AS n FROM range(9)")
    assert not spark.catalog.tableExists("lake.db.half")
    assert files(tmp_path) == before


def test_a_transaction_commits_two_tables(other, tmp_path):
    rows("START TRANSACTION")
    rows("UPDATE lake.db.a SET n = 2")
    spark.range(10, 11).selectExpr("int(id) AS n").writeTo("lake.db.b").append()
    rows("INSERT INTO lake.db.b VALUES (20)")
    assert "LAKE_TABLE_WRITTEN_IN_TRANSACTION" in refusal("SELECT * FROM lake.db.b")
    assert "LAKE_TABLE_WRITTEN_IN_TRANSACTION" in refusal("DELETE FROM lake.db.b")
    assert "ACTIVE_TRANSACTION" in refusal(f"INSERT OVERWRITE DIRECTORY '{tmp_path}/plain' USING csv SELECT 1")
    assert "ACTIVE_TRANSACTION" in refusal("DROP TABLE lake.db.a")
    rows("INSERT INTO lake.db.b VALUES (100)", other)
    assert both(other) == [(1, 100)]
    rows("COMMIT")
    assert both() == [(2, 130)]


def test_a_rollback_or_a_conflict_leaves_nothing(other, tmp_path):
    rows("INSERT INTO lake.db.b VALUES (130)")
    before = files(tmp_path)
    rows("START TRANSACTION")
    rows("INSERT INTO lake.db.a VALUES (5)")
    rows("ROLLBACK")
    rows("START TRANSACTION")
    rows("INSERT INTO lake.db.b VALUES (5)")
    rows("UPDATE lake.db.a SET n = 3")
    rows("DELETE FROM lake.db.a", other)
    conflict = refusal("COMMIT")
    assert "LAKE_COMMIT_CONFLICT" in conflict and "delete by firesteel app-" in conflict, conflict
    assert (both(), files(tmp_path)) == ([(None, 130)], before)
    assert "NO_ACTIVE_TRANSACTION" in refusal("COMMIT")


def test_an_overwrite_conflicts(other):
    rows("INSERT INTO lake.db.b VALUES (130)")
    # An overwrite that has read its table neither loses another writer's rows nor brings deleted ones back.
    for change in ["INSERT INTO lake.db.b VALUES (1)", "DELETE FROM lake.db.b WHERE n = 1"]:
        rows("START TRANSACTION")
        rows("INSERT OVERWRITE lake.db.b SELECT * FROM lake.db.b")
        rows(change, other)
        assert "LAKE_COMMIT_CONFLICT" in refusal("COMMIT")


def test_a_repeated_write(lake):
    # A repeated write counts once, also after its snapshot has expired.
    for _ in range(2):
        spark.sql("SELECT 7 AS n").writeTo("lake.db.a").options(txnAppId="nightly", txnVersion=1).append()
        rows("INSERT INTO lake.db.a VALUES (0)")
        rows("CALL lake.system.expire_snapshots('db.a', TIMESTAMP '2200-01-01')")
    assert both() == [(8, None)]


def test_imported_files(lake, tmp_path):
    # Files without field ids, and types that Spark's writer does not have.
    schema = pa.schema([("id", pa.uuid()), ("name", pa.string()), ("at", pa.time64("us")), ("code", pa.binary(2))])
    row = {"id": uuid.UUID(int=7).bytes, "name": "imported", "at": datetime.time(1, 2, 3), "code": b"ab"}
    pq.write_table(pa.Table.from_pylist([row], schema), f"{tmp_path}/imported.parquet")
    imported = lake.catalog.create_table("db.imported", schema)
    imported.add_files([f"{tmp_path}/imported.parquet"])
    imported.update_schema().rename_column("name", "title").commit()
    found = rows(f"SELECT id, title, string(at), hex(code) FROM lake.db.imported WHERE id = '{uuid.UUID(int=7)}'")
    assert found == [(str(uuid.UUID(int=7)), "imported", "01:02:03", "6162")], found
    assert "not supported" in refusal("DELETE FROM lake.db.imported")


@only_rest
def test_an_expired_token_and_lost_answers(lake):
    lake.server.token = "second"
    for total, status in [(2, 500), (3, 409)]:
        lake.server.next_answer = status
        rows("INSERT INTO lake.db.a VALUES (1)")
        assert both() == [(total, None)]


@only_rest
def test_a_server_without_transactions(lake):
    lake.server.has_transactions = False
    for statement in ["START TRANSACTION", "INSERT INTO lake.db.a VALUES (1)", "INSERT INTO lake.db.b VALUES (1)"]:
        rows(statement)
    assert "several tables" in refusal("COMMIT")
    assert both() == [(1, None)]


@only_rest
@pytest.mark.parametrize("is_expired", [False, True])
def test_a_credential_takes_over_from_a_token(lake, is_expired):
    spark.conf.set("spark.sql.catalog.lake.token", "expired" if is_expired else lake.server.token)
    try:
        before = rows("SELECT * FROM lake.db.a")
        lake.server.token = "second"
        assert rows("SELECT * FROM lake.db.a") == before
    finally:
        spark.conf.unset("spark.sql.catalog.lake.token")


@only_rest
def test_a_wrong_secret_is_not_shown(lake):
    spark.conf.set("spark.sql.catalog.lake.credential", "client:wrong-secret")
    denied = refusal("SELECT * FROM lake.db.a")
    assert "401" in denied and "wrong-secret" not in denied, denied


@only_sql
def test_only_a_purge_deletes_files(lake, tmp_path):
    rows("INSERT INTO lake.db.b VALUES (130)")
    # The files of expired and earlier snapshots have to go, too.
    rows("UPDATE lake.db.a SET n = 2")
    rows("CALL lake.system.expire_snapshots('db.a', TIMESTAMP '2200-01-01')")
    rows("UPDATE lake.db.a SET n = 3")
    rows("DROP TABLE lake.db.b")
    rows("DROP TABLE lake.db.a PURGE")
    assert {file.parts[-3] for file in files(tmp_path) if "data" in file.parts} == {"first"}, files(tmp_path)


@only_rest
def test_a_busy_catalog_at_another_address(lake, tmp_path):
    entrance = rest_server.Catalog(tmp_path)
    entrance.overrides["uri"] = lake.server.uri
    spark.conf.set("spark.sql.catalog.lake.uri", entrance.uri)
    lake.server.refusals = [503, 429]
    assert both() == [(1, None)]


def import_file(table, file, partition, authority=""):
    pq.write_table(pa.table({"n": [2]}, table.schema().select("n").as_arrow()), file)
    entry = DataFile.from_args(
        content=DataFileContent.DATA,
        file_path=f"file://{authority}{file}",
        file_format=FileFormat.PARQUET,
        partition=Record(*partition),
        record_count=1,
        file_size_in_bytes=file.stat().st_size,
    )
    entry.spec_id = table.spec().spec_id
    with table.transaction() as change, change.update_snapshot().fast_append() as append:
        append.append_data_file(entry)


@only_sql
def test_an_imported_file_has_its_partition_value_from_the_manifest(lake, tmp_path):
    rows("INSERT INTO lake.db.b VALUES (1)")
    rows("ALTER TABLE lake.db.b ADD COLUMN shop STRING")
    rows("ALTER TABLE lake.db.b ADD PARTITION FIELD shop")
    import_file(lake.catalog.load_table("db.b"), tmp_path / "imported.parquet", ["north"])

    rows("UPDATE lake.db.b SET n = n + 10")
    assert rows("SELECT * FROM lake.db.b") == [(11, None), (12, "north")]


@only_sql
def test_a_file_under_another_authority_is_no_orphan(lake, tmp_path):
    file = files(tmp_path).pop().with_name("imported.parquet")
    import_file(lake.catalog.load_table("db.a"), file, [0], "localhost")
    os.utime(file, (1e9, 1e9))

    with contextlib.suppress(PySparkException):
        rows("CALL lake.system.remove_orphan_files('db.a')")
    assert file.exists()


@only_sql
def test_the_name_mapping_follows_new_columns(lake, tmp_path):
    def add_file(name, **columns):
        pq.write_table(pa.table(columns), tmp_path / name)
        lake.catalog.load_table("db.b").add_files([str(tmp_path / name)])

    add_file("before.parquet", n=pa.array([1], pa.int32()))
    rows("ALTER TABLE lake.db.b ADD COLUMN note STRING")
    add_file("after.parquet", note=["x"])
    assert rows("SELECT * FROM lake.db.b") == [(1, None), (None, "x")]


@only_sql
def test_a_merge_beside_a_compaction_of_another_partition(other):
    rows("INSERT INTO lake.db.a VALUES (2), (50)")
    rows("START TRANSACTION")
    rows("MERGE INTO lake.db.a t USING (SELECT 50 AS n) s ON t.n = s.n WHEN MATCHED THEN UPDATE SET n = 51")
    [(rewritten, *_)] = rows(
        "CALL lake.system.rewrite_data_files('db.a', options => map('min-input-files', '2'))", other
    )
    rows("COMMIT")
    assert (rewritten, both()) == (2, [(54, None)])
