"""Several queries make up a DELETE, an UPDATE or a MERGE. No row is lost or doubled if their inputs change between them."""

import itertools
import os
import threading
from pathlib import Path
from xmlrpc.client import ServerProxy
from xmlrpc.server import SimpleXMLRPCServer

import pytest
from pyspark.errors import AnalysisException, PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

ROWS = 1000
MODES = ", ".join(f"'write.{verb}.mode' = 'merge-on-read'" for verb in ("delete", "update", "merge"))
LAYOUTS = {
    "delta": ("delta", "'delta.enableChangeDataFeed' = 'true'"),
    "deletion vectors": ("delta", "'delta.enableDeletionVectors' = 'true'"),
    "iceberg": ("iceberg", "'format-version' = 3"),
    "position deletes": ("iceberg", MODES),
}
CHANGING = "(SELECT explode(sequence(first, first + 9)) AS k FROM (SELECT ask('ten_more') AS first))"
MERGE = "MERGE INTO {t} t USING {source} s ON {on} WHEN MATCHED THEN UPDATE SET v = {value}"


@pytest.fixture
def spark():
    session = SparkSession.builder.getOrCreate().newSession()
    # With this, every rewrite counts as large.
    session.conf.set("spark.sql.files.openCostInBytes", "0")
    return session


@pytest.fixture
def answers(spark):
    """The SQL function `ask(name)` calls the function of that name here. `ten_more` stands for a database that changes."""
    functions = {"ten_more": itertools.count(0, 10).__next__}

    with SimpleXMLRPCServer(("127.0.0.1", 0), logRequests=False) as server:
        server.register_function(lambda name: functions[name](), "ask")
        address = f"http://127.0.0.1:{server.server_address[1]}"
        spark.udf.register("ask", lambda name: ServerProxy(address).ask(name), "long")

        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield functions
        server.shutdown()


def create(spark, directory, layout):
    lake, properties = LAYOUTS[layout]
    spark.range(0, ROWS, 1, 2).withColumn("v", F.lit(0)).write.save(str(directory), lake)
    spark.sql(f"ALTER TABLE {lake}.`{directory}` SET TBLPROPERTIES ({properties})")
    return f"{lake}.`{directory}`"


def totals(spark, table):
    return tuple(spark.sql(f"SELECT count(*), count(DISTINCT id), sum(v) FROM {table}").first())


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_subquery_that_gives_other_rows_each_time(spark, answers, tmp_path, layout):
    table = create(spark, tmp_path, layout)

    spark.sql(f"UPDATE {table} SET v = 1 WHERE id IN {CHANGING}")
    assert totals(spark, table) == (ROWS, ROWS, 10)

    spark.sql(f"UPDATE {table} t SET t.v = t.v + 1 WHERE EXISTS (SELECT 1 FROM {CHANGING} q WHERE q.k = t.id)")
    assert totals(spark, table) == (ROWS, ROWS, 20)

    spark.sql(MERGE.format(t=table, source=f"range({ROWS})", on=f"t.id = s.id AND t.id IN {CHANGING}", value=1))
    assert totals(spark, table) == (ROWS, ROWS, 30)

    in_operand = f"t.id = s.id AND t.id div 10 - (SELECT min(k) div 10 FROM {CHANGING}) IN (SELECT 0)"
    spark.sql(MERGE.format(t=table, source=f"range({ROWS})", on=in_operand, value=1))
    assert totals(spark, table) == (ROWS, ROWS, 40)

    spark.sql(f"DELETE FROM {table} WHERE id IN {CHANGING}")
    assert totals(spark, table) == (ROWS - 10, ROWS - 10, 40)


def test_a_source_with_a_lateral_join_is_read_once(spark, answers, tmp_path):
    table = create(spark, tmp_path, "delta")
    source = f"(SELECT id FROM {CHANGING} q, LATERAL (SELECT r.id FROM range({ROWS}) r WHERE r.id = q.k))"

    spark.sql(MERGE.format(t=table, source=source, on="t.id = s.id", value=1))

    assert totals(spark, table) == (ROWS, ROWS, 10)


@pytest.mark.parametrize("layout", ["delta", "position deletes"])
def test_subqueries_with_ties_nulls_and_no_rows(spark, tmp_path, layout):
    table = create(spark, tmp_path, layout)
    ranked = f"SELECT id, row_number() OVER (PARTITION BY id div 4 ORDER BY v) AS place FROM {table}"

    spark.sql(f"DELETE FROM {table} WHERE id NOT IN (SELECT nullif(id, 1) FROM range(3))")
    spark.sql(f"UPDATE {table} SET v = 1 WHERE id IN (SELECT id FROM range(0))")
    assert totals(spark, table) == (ROWS, ROWS, 0)

    correlated = "(SELECT count(*) FROM range(5) q WHERE q.id = t.id) = 0"
    unread = "EXISTS (SELECT 1 div id FROM range(2))"
    spark.sql(MERGE.format(t=table, source="range(8)", on=f"t.id = s.id AND {correlated} AND {unread}", value=1))
    assert totals(spark, table) == (ROWS, ROWS, 3)

    spark.sql(f"DELETE FROM {table} WHERE id IN (SELECT id FROM ({ranked}) WHERE place > 1)")
    assert spark.sql(f"SELECT count(*), count(DISTINCT id div 4) FROM {table}").first() == (ROWS / 4, ROWS / 4)


def test_a_subquery_that_fails_counts_only_where_constants_leave_it(spark, tmp_path):
    table = create(spark, tmp_path, "delta")
    fails = "t.id IN (SELECT 8 div id FROM range(3))"

    for holds in [f"('full' = 'full' OR {fails})", f"CASE WHEN true THEN t.id < 4 ELSE {fails} END"]:
        spark.sql(MERGE.format(t=table, source="range(8)", on=f"t.id = s.id AND {holds}", value="t.v + 1"))
    assert totals(spark, table) == (ROWS, ROWS, 12)

    with pytest.raises(PySparkException, match="DIVIDE_BY_ZERO"):
        spark.sql(MERGE.format(t=table, source="range(8)", on=f"t.id = s.id AND (1 = 0 OR {fails})", value=9))
    assert totals(spark, table) == (ROWS, ROWS, 12)


@pytest.mark.parametrize("open_cost", ["0", "4m"])
@pytest.mark.parametrize("lake", ["delta", "iceberg"])
def test_a_condition_with_a_subquery_reads_only_its_partition(spark, tmp_path, lake, open_cost):
    spark.conf.set("spark.sql.files.openCostInBytes", open_cost)
    spark.range(10).selectExpr("id", "int(id % 2) AS p").write.save(str(tmp_path), lake, partitionBy="p")
    others = list(tmp_path.glob("**/p=0/*.parquet"))
    assert others
    for file in others:
        file.unlink()

    table = f"{lake}.`{tmp_path}`"
    spark.sql(f"DELETE FROM {table} WHERE p = 1 AND id IN (SELECT id FROM range(6))")

    assert sorted(row.id for row in spark.table(table).where("p = 1").collect()) == [7, 9]


def test_a_column_comes_before_a_variable_in_a_nested_subquery(spark, tmp_path):
    table = create(spark, tmp_path, "delta")
    spark.sql("DECLARE v INT DEFAULT 7")
    nested = "EXISTS (SELECT 1 FROM range(1) WHERE EXISTS (SELECT 1 FROM range(1) r WHERE r.id = v))"

    spark.sql(MERGE.format(t=table, source="range(4)", on=f"t.id = s.id AND {nested}", value=1))

    assert totals(spark, table) == (ROWS, ROWS, 4)


@pytest.mark.parametrize(
    "rows",
    [
        "SELECT x FROM (SELECT id, explode(array(1, 2)) AS x FROM (SELECT id FROM range(3) GROUP BY id)) WHERE id = 0",
        "SELECT max(id) FROM range(3) UNION ALL SELECT 0",
        "SELECT id * k FROM (SELECT id FROM range(3) LIMIT 3), (SELECT 2 AS k)",
        "SELECT coalesce(a, b) FROM (SELECT max(id) a FROM range(9)) FULL JOIN (SELECT min(id) b FROM range(9)) ON a = b",
        "SELECT count(*) FROM (SELECT max(id) AS a FROM range(9)) GROUP BY ROLLUP (a)",
    ],
)
def test_a_scalar_subquery_with_several_rows_is_an_error(spark, tmp_path, rows):
    table = create(spark, tmp_path, "delta")
    value = f"({rows})"

    for statement in [f"SELECT {value}", f"DELETE FROM {table} WHERE id = {value}"]:
        with pytest.raises(PySparkException, match="SCALAR_SUBQUERY_TOO_MANY_ROWS"):
            spark.sql(statement).collect()


@pytest.mark.parametrize("layout", LAYOUTS)
def test_conditions_that_answer_otherwise_each_time(spark, tmp_path, layout):
    table = create(spark, tmp_path, layout)
    spark.udf.register("chosen", F.udf(lambda _: os.urandom(1)[0] < 128, "boolean").asNondeterministic())

    spark.sql(f"UPDATE {table} SET v = 0 WHERE chosen(id)")
    assert totals(spark, table) == (ROWS, ROWS, 0)

    # Each row of the source that has no match is inserted under a new id.
    spark.sql(
        f"MERGE INTO {table} t USING range({ROWS // 2}) s ON t.id = s.id AND chosen(t.id) "
        "WHEN MATCHED AND chosen(s.id) THEN UPDATE SET v = 1 WHEN MATCHED THEN UPDATE SET v = -1 "
        f"WHEN NOT MATCHED THEN INSERT (id, v) VALUES (s.id + {ROWS}, 1) "
        "WHEN NOT MATCHED BY SOURCE AND chosen(t.id) THEN UPDATE SET v = 2"
    )
    found = spark.sql(f"SELECT id, v FROM {table}").collect()
    assert sorted(id for id, _ in found if id < ROWS) == list(range(ROWS))
    assert sorted(id % ROWS for id, v in found if abs(v) == 1) == list(range(ROWS // 2))
    assert {v for _, v in found} == {-1, 0, 1, 2}

    with pytest.raises(AnalysisException, match="has to be deterministic"):
        spark.sql(f"DELETE FROM {table} WHERE chosen(id) OR rand() < 0.5")


@pytest.mark.parametrize("layout", LAYOUTS)
def test_a_correlated_subquery_of_a_merge_that_gives_other_rows_each_time(spark, answers, tmp_path, layout):
    table = create(spark, tmp_path, layout)
    spark.sql(f"CREATE TEMPORARY VIEW changing AS {CHANGING}")
    is_chosen = "EXISTS (SELECT 1 FROM changing q WHERE q.k = t.id)"

    spark.sql(MERGE.format(t=table, source=f"range({ROWS})", on=f"t.id = s.id AND {is_chosen}", value=1))
    assert totals(spark, table) == (ROWS, ROWS, 10)

    spark.sql(f"MERGE INTO {table} t USING range({ROWS}) s ON t.id = s.id WHEN MATCHED AND {is_chosen} THEN DELETE")
    assert totals(spark, table) == (ROWS - 10, ROWS - 10, 10)

    by_source = f"WHEN NOT MATCHED BY SOURCE AND {is_chosen} THEN UPDATE SET v = 1"
    spark.sql(f"MERGE INTO {table} t USING range(0) s ON t.id = s.id {by_source}")
    assert totals(spark, table) == (ROWS - 10, ROWS - 10, 20)


def lose_stored_rows():
    for file in Path(os.environ["CLUSTER_DIR"]).glob("*/shuffle/**/*"):
        if file.is_file():
            file.unlink(missing_ok=True)
    return 1


@pytest.mark.parametrize("layout", ["delta", "iceberg"])
def test_merge_starts_again_when_its_source_is_lost(spark, answers, tmp_path, layout):
    """The source is lost while the updated rows are written, and before the others are copied."""
    table = create(spark, tmp_path, layout)
    losses = [lose_stored_rows]
    answers["loss"] = lambda: losses.pop()() if losses else 1

    spark.sql(MERGE.format(t=table, source=CHANGING, on="t.id = s.k", value="ask('loss')"))

    assert not losses
    assert totals(spark, table) == (ROWS, ROWS, 10)


def test_merge_gives_up_when_its_source_is_always_lost(spark, answers, tmp_path):
    table = create(spark, tmp_path, "delta")
    files = set(tmp_path.rglob("*.parquet"))
    computations = itertools.count()
    losses = []

    def source():
        # Each attempt computes it twice: before its loss, and after.
        if next(computations) % 2 == 0:
            losses.append(lose_stored_rows)
        return 0

    answers.update(ten_more=source, loss=lambda: losses.pop()() if losses else 1)

    with pytest.raises(PySparkException, match="workers were lost"):
        spark.sql(MERGE.format(t=table, source=CHANGING, on="t.id = s.k", value="ask('loss')"))

    assert totals(spark, table) == (ROWS, ROWS, 0)
    assert set(tmp_path.rglob("*.parquet")) == files
