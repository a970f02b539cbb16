"""An encrypted master at feature level 16 and its backup, grants, row-level deletes, and state of format 2."""

import time

import checkpoints
import pytest
from deployment import HERE, PROGRAMS, ROOT, SHOP

SECURITY = ROOT / "security"
MASTER_KEYS = f"--security-dir={SECURITY}/master"


def rows(spark, sql):
    return sorted(map(tuple, spark.sql(sql).collect()))


@pytest.mark.parametrize("table", ["vectors", "positions", "third"])
def test_deleted_rows_stay_deleted(spark, table):
    """Delta's deletion vectors, Iceberg's position deletes, and Iceberg 3."""
    spark.sql(f"DELETE FROM {table} WHERE id = 20")
    assert rows(spark, f"SELECT count(*), sum(v) FROM {table}") == [(81, 15443)]


def test_an_identity_column_goes_on_counting(spark):
    spark.sql("INSERT INTO tickets (at) VALUES (now())")
    assert rows(spark, "SELECT min(id), count(DISTINCT id) FROM tickets") == [(10, 2)]


def test_a_table_of_hives_text_is_overwritten_by_partition(spark):
    spark.sql("INSERT OVERWRITE hive VALUES (3, NULL, 'y')")
    assert rows(spark, "SELECT id, p FROM hive") == [(1, "x"), (3, "y")]


def test_a_string_that_is_not_utf_8_keeps_its_bytes(spark):
    assert rows(spark, "SELECT hex(CAST(s AS BINARY)) FROM bytes_parquet") == [("41C8FF",)]


@pytest.mark.parametrize("query", checkpoints.QUERIES, ids=str)
def test_a_stream_goes_on(spark, new_events, query):
    assert query.resume(spark) == query.expected


@pytest.fixture(scope="module")
def secured(deployment):
    deployment.printed(HERE / "make-keys.sh", PROGRAMS, SECURITY)
    deployment.variables["FIRESTEEL_SECURITY_DIR"] = str(SECURITY / "ana")
    return deployment


def assert_has_its_state(cluster):
    (sync,) = cluster.ask("sync", "status", "orders")
    assert sync["definition"]["every_ms"] == 2000
    assert sync["definition"]["columns"][0]["other_paths"] == ["$.Amount"]
    assert "ben" in cluster.submit("-e", "SHOW GRANTS ON SOURCE shop")

    jar = cluster.ask("status", "0002")
    assert (jar["type"], jar["state"]) == ("jar", "WAITING")
    assert "4950" in cluster.submit("result", "0001")


def test_the_backup_is_restored(secured):
    flags = ["--resume", f"--data-dir={ROOT}/restored", MASTER_KEYS]
    secured.printed("firesteel-master", "restore", ROOT / "masters.backup", *flags)
    secured.start_master(MASTER_KEYS, directory="restored")
    assert_has_its_state(secured)


@pytest.fixture(scope="module")
def cluster(secured):
    secured.start_master(MASTER_KEYS)
    (SHOP / "on-worker.py").write_text('import os, pyspark\nprint(os.environ["SITE"])\n')
    secured.variables["SITE"] = "north"
    # The upgrade step for a job's own files. The warehouse lies in that directory, too.
    secured.start_worker(f"--security-dir={SECURITY}/worker", f"--data-dir={SHOP}", "--label=zone=a", "--pass-env=SITE")
    return secured


def test_the_encrypted_log_opens(cluster):
    assert_has_its_state(cluster)


def test_a_waiting_script_at_a_local_address_runs(cluster):
    assert cluster.submit("result", "0003") == "north\n"


def sql_as(cluster, user, text):
    return cluster.run("submit", f"--security-dir={SECURITY / user}", "-q", "--dialect=spark", "-o", "csv", "-e", text)


def test_a_grant_allows_what_it_did_and_no_more(cluster):
    assert sql_as(cluster, "ben", "TABLE hr.pay").stdout == "id,pay\n1,100\n"
    assert "INSUFFICIENT_PERMISSIONS" in sql_as(cluster, "ben", "DELETE FROM hr.pay").stderr


def test_a_dropped_table_comes_back(cluster):
    # UNDROP lasts for seven days, and the time of the drop begins the names.
    now_ms = int(time.time() * 1000)
    for path in list((SHOP / "shared/hr.db/.dropped").iterdir()):
        path.rename(path.with_name(f"{now_ms}-{path.name.partition('-')[2]}"))

    assert sql_as(cluster, "ana", "UNDROP TABLE hr.gone; SELECT sum(n) AS total FROM hr.gone").stdout == "total\n3\n"


def test_its_example(deployment):
    deployment.assert_example_prints("orders.py")
