"""A master at feature level 12, lake tables, a model, and checkpoints with state of format 1."""

import json
import os

import checkpoints
import pytest
from deployment import ROOT, SHOP, wait_for_file
from pyspark.ml import PipelineModel


def rows(spark, sql):
    return sorted(map(tuple, spark.sql(sql).collect()))


def test_a_view_over_a_function(spark):
    assert rows(spark, "SELECT id, double(price) FROM shop.priced") == [(1, 12.6), (2, 24.0)]


@pytest.mark.parametrize("lake", ["delta", "iceberg", "paimon"])
def test_a_lake_table_skips_the_version_that_it_has(spark, lake):
    for number, version in [(6, 3), (7, 4)]:
        row = spark.sql(
            f"SELECT {number}L AS id, CAST(1 AS DECIMAL(9, 2)) AS amount, 'north' AS region, 'once' AS note"
        )
        writer = row.write.format(lake).options(txnAppId="loader", txnVersion=version)
        writer.mode("append").saveAsTable(f"shop.{lake}_sales")

    assert rows(spark, f"SELECT id FROM shop.{lake}_sales") == [(1,), (2,), (3,), (5,), (7,)]


def test_sqlite_skips_the_write_id_that_it_has(spark):
    for number, month in [(6, "january"), (7, "february")]:
        writer = spark.range(number, number + 1).write.option("writeId", month)
        writer.jdbc(f"jdbc:sqlite:{SHOP}/bank.db", "bookings", "append")

    assert rows(spark, "TABLE shop.bookings") == [(1,), (2,), (3,), (4,), (7,)]


def test_a_fitted_pipeline_scores_as_it_did(spark):
    columns = ["id", "elt(CAST(id % 3 AS INT) + 1, 'x', 'y', 'z') AS plan", "id * 7 % 11 AS calls"]
    scored = PipelineModel.load(f"{SHOP}/model").transform(spark.range(40).selectExpr(*columns)).orderBy("id")

    scores = [score for row in scored.collect() for score in (row.probability[1], row.votes[1], row.cluster)]
    stored = [score for row in json.loads((SHOP / "scores.json").read_text()) for score in row]
    assert scores == pytest.approx(stored, rel=0, abs=1e-9)


@pytest.mark.parametrize("query", checkpoints.QUERIES, ids=str)
def test_a_stream_goes_on(spark, new_events, query):
    assert query.resume(spark) == query.expected


@pytest.fixture(scope="module")
def cluster(deployment):
    deployment.start_master()
    return deployment


def test_sources_and_a_stopped_sync(cluster):
    sources = sorted((source["name"], source["type"]) for source in cluster.ask("source"))
    assert sources == [("changes", "kafka"), ("crm", "postgresql"), ("shop", "kafka")]

    sync = json.loads(cluster.get("/api/firesteel/v1/syncs/orders"))
    definition = sync["definition"]
    assert (sync["state"], definition["using"], definition["levels"]) == ("stopped", "iceberg", 2)
    assert definition["columns"][0]["name"] == "price"


def test_a_fit_a_stream_and_an_exception_in_the_history(cluster):
    status = cluster.ask("status", "0001")
    assert (status["type"], status["jobs"][0]["iterations"]["done"]) == ("pyspark", 3)
    assert status["streams"][0]["name"] == "three"
    assert "ValueError: no stock" in cluster.ask("status", "0002")["message"]


def test_the_application_that_always_runs_goes_on(cluster):
    inputs = SHOP / "always/in"
    (inputs / "2").write_text("2\n")
    modified = (inputs / "1").stat().st_mtime + 1
    os.utime(inputs / "2", (modified, modified))

    cluster.start_worker()
    wait_for_file(SHOP / "always/checkpoint/commits/1", cluster.daemons[-1])

    # Only the master remembers the warehouse.
    cluster.submit("spark-commands", ROOT / "home")
    assert cluster.printed(ROOT / "home/spark-sql", "-S", "-e", "TABLE ticks") == "3\t2\n"
    cluster.submit("standing", "stop", "ticks")


@pytest.mark.parametrize("name", ["loan-interest.py", "reward-points.py"])
def test_its_example(deployment, name):
    deployment.assert_example_prints(name, "2026-01")
