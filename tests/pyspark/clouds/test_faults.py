"""Each request of a statement is spoilt in turn. Afterwards there is the old table or the new one."""

import itertools
import os
from concurrent.futures import ThreadPoolExecutor

import pytest
from engines import rows
from mocks.server import Fault
from pyspark.errors import PySparkException

OLD = [[1, "a"], [2, "b"]]
NEW = "VALUES (3, 'b'), (4, 'c') AS new(id, p)"


def replace(spark, name):
    other = spark.sql("VALUES ('x', 1.5D, 'q') AS other(text, amount, k)")
    other.write.mode("overwrite").partitionBy("k").saveAsTable(name)


def replace_plain(spark, name):
    spark.sql("VALUES ('x', 1.5D) AS other(text, amount)").write.mode("overwrite").saveAsTable(name)


def overwrite_dynamically(spark, name):
    spark.conf.set("spark.sql.sources.partitionOverwriteMode", "dynamic")
    spark.sql(f"INSERT OVERWRITE {name} SELECT * FROM {NEW}")


PARTITIONED = "USING parquet PARTITIONED BY (p)"
# How the old table is made, the statement, and the new rows. `None` stands for no table.
STATEMENTS = {
    "create": (None, "CREATE TABLE {} (id INT, p STRING) " + PARTITIONED, []),
    "create as": (None, f"CREATE TABLE {{}} {PARTITIONED} AS SELECT * FROM {NEW}", [[3, "b"], [4, "c"]]),
    "insert": (PARTITIONED, f"INSERT INTO {{}} SELECT * FROM {NEW}", [*OLD, [3, "b"], [4, "c"]]),
    "overwrite": (PARTITIONED, f"INSERT OVERWRITE {{}} SELECT * FROM {NEW}", [[3, "b"], [4, "c"]]),
    "dynamic overwrite": (PARTITIONED, overwrite_dynamically, [[1, "a"], [3, "b"], [4, "c"]]),
    "replace": (PARTITIONED, replace, [["x", 1.5, "q"]]),
    "replace unpartitioned": ("USING parquet", replace_plain, [["x", 1.5]]),
    "replace by empty": (PARTITIONED, "CREATE OR REPLACE TABLE {} (z INT) USING parquet", []),
    "drop": (PARTITIONED, "DROP TABLE {}", None),
    "delta insert": ("USING delta", f"INSERT INTO {{}} SELECT * FROM {NEW}", [*OLD, [3, "b"], [4, "c"]]),
}


def content(spark, name):
    return rows(spark, f"SELECT * FROM {name}") if spark.catalog.tableExists(name) else None


SHORT = [("drop", "UNANSWERED"), ("create", "FAILED_AFTERWARDS")]
ALL = [(case, fault.name) for case in STATEMENTS for fault in Fault]


@pytest.mark.parametrize(("case", "fault"), ALL if "FIRESTEEL_TEST_LONG" in os.environ else SHORT)
def test_a_spoilt_request_leaves_the_old_table_or_the_new_one(spark, database, glue, traffic, case, fault):
    kind, statement, new = STATEMENTS[case]
    old = OLD if kind else None

    for step in itertools.count():
        name = f"t{step}"
        if kind:
            spark.sql(f"CREATE TABLE {name} {kind} AS SELECT * FROM VALUES (1, 'a'), (2, 'b') AS old(id, p)")

        spoilt = len(traffic.requests) + step
        traffic.faults[spoilt] = Fault[fault]
        try:
            statement(spark, name) if callable(statement) else spark.sql(statement.format(name))
            error = None
        except PySparkException as failure:
            error = failure
        was_reached = traffic.faults.pop(spoilt, None) is None
        where = f"{traffic.requests[spoilt]}, request {step}: {error}" if was_reached else "without a fault"

        # What AWS's SDKs repeat is no reason to fail.
        assert error is None or (fault == "DENIED" and was_reached), where
        found = content(spark, name)
        # After a failure, a scheduler runs the statement again.
        is_unsure = error is not None and ("committed" in str(error) or case == "drop")
        assert found in ([old, new] if is_unsure else [old] if error else [new]), where
        if found is not None and "delta" not in case:
            columns = glue.tables[database, name].fields["StorageDescriptor"]["Columns"]
            assert columns[0]["Name"] != "col", where
        if not was_reached:
            assert step > 1
            break


@pytest.mark.parametrize("action", ["DeleteTable", "CreateTable", "BatchCreatePartition"])
def test_a_replacement_that_lacks_a_right_keeps_the_rows(spark, sql, database, glue, action):
    sql(f"CREATE TABLE t {PARTITIONED} AS SELECT * FROM VALUES (1, 'a'), (2, 'b') AS old(id, p)")
    glue.denied_actions.add(action)

    with pytest.raises(PySparkException, match="AccessDenied"):
        replace(spark, "t")
    assert sql("SELECT * FROM t") == OLD


def test_an_empty_replacement_that_may_not_delete_one_partition_leaves_no_part(sql, database, bucket):
    sql(f"CREATE TABLE t {PARTITIONED} AS SELECT * FROM VALUES (1, 'a'), (2, 'b') AS old(id, p)")
    bucket.allows = lambda action, key, _request: action != "DeleteObject" or "p=b" not in key

    with pytest.raises(PySparkException, match="committed"):
        sql("CREATE OR REPLACE TABLE t (z INT) USING parquet")
    assert sql("SELECT * FROM t") == []


def test_an_insert_that_may_not_add_partitions_leaves_no_file(sql, database, glue, bucket):
    sql(f"CREATE TABLE t {PARTITIONED} AS SELECT * FROM VALUES (1, 'a'), (2, 'b') AS old(id, p)")
    glue.denied_actions.add("BatchCreatePartition")

    with pytest.raises(PySparkException, match="AccessDenied"):
        sql(f"INSERT INTO t SELECT * FROM {NEW}")
    assert sql(f"SELECT * FROM parquet.`{bucket}/db/t`") == OLD


@pytest.mark.parametrize("action", ["UpdateTable", "BatchUpdatePartition", "GetTable"])
def test_an_insert_does_not_fail_behind_its_commit(sql, database, glue, bucket, action):
    sql(f"CREATE TABLE t {PARTITIONED} AS SELECT * FROM VALUES (1, 'a'), (2, 'b') AS old(id, p)")

    def deny_from_the_commit_on(in_store, key, _request):
        if in_store == "PutObject" and key.endswith("/decision"):
            glue.denied_actions.add(action)
        return True

    bucket.allows = deny_from_the_commit_on
    sql(f"INSERT INTO t SELECT * FROM {NEW}")
    glue.denied_actions.remove(action)

    assert sql("SELECT * FROM t") == [*OLD, [3, "b"], [4, "c"]]


def test_appends_to_delta_all_stay_on_a_store_that_ignores_conditions(spark, bucket):
    bucket.honours_conditions = False

    def append(number):
        spark.range(number, number + 1).write.format("delta").mode("append").save(f"{bucket}/t")

    append(0)
    with ThreadPoolExecutor(4) as threads:
        list(threads.map(append, range(1, 13)))
    assert sorted(row.id for row in spark.read.format("delta").load(f"{bucket}/t").collect()) == list(range(13))
