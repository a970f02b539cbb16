"""What has no answer of GraphFrames to compare with. With PLAIN_CLIENT_OF, it is a plain client of that address."""

import os
import threading

import pytest
from graphframes import GraphFrame
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession
from pyspark.sql import functions as F

REMOTE = os.environ.get("PLAIN_CLIENT_OF")
spark = (SparkSession.builder.remote(REMOTE) if REMOTE else SparkSession.builder).getOrCreate()
vertices = spark.range(50)
ring = GraphFrame(vertices, vertices.selectExpr("id AS src", "(id + 1) % 50 AS dst"))


@pytest.fixture(scope="module", autouse=True)
def stop_session():
    yield
    spark.stop()


def fails(words, work):
    try:
        work()
    except PySparkException as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"no error with {words}")


def test_a_call_is_lazy():
    # Columns are known although the edges cannot be read.
    broken = GraphFrame(
        vertices, vertices.select(F.col("id").alias("src"), F.raise_error("read").cast("long").alias("dst"))
    )
    assert broken.pageRank(maxIter=3).edges.columns == ["src", "dst", "weight"]
    assert broken.connectedComponents().schema.simpleString() == "struct<id:bigint,component:bigint>"
    fails("read", broken.connectedComponents().collect)


def test_a_call_runs_once():
    # One call has one result, although the edges differ each time that they are read. A second call reads them again.
    drawn = F.udf(lambda _: __import__("random").randrange(50), "long").asNondeterministic()
    shifting = GraphFrame(vertices, vertices.select(F.col("id").alias("src"), drawn("id").alias("dst")))
    ranks = shifting.pageRank(maxIter=3).vertices
    first = sorted(ranks.collect())
    assert sorted(ranks.filter("id >= 0").collect()) == first
    assert ranks.alias("a").join(ranks.alias("b"), "id").filter("a.pagerank = b.pagerank").count() == 50
    assert sorted(shifting.pageRank(maxIter=3).vertices.collect()) != first


def test_pivot():
    # A pivot asks for rows while it is analysed.
    assert ring.connectedComponents().groupBy().pivot("component").count().columns == ["0"]


def test_long_pregel_loop():
    # More iterations than stay cached, with a type that widens.
    loop = ring.pregel
    loop = loop.setMaxIter(18).withVertexColumn("sum", F.lit(0), loop.msg() + 0.5).sendMsgToDst(loop.src("sum"))
    assert loop.aggMsgs(F.max(loop.msg())).run().select("sum").distinct().collect() == [(9.0,)]


def test_cancelling():
    # A loop without an end is cancelled, and the session goes on.
    errors = []
    endless = threading.Thread(
        target=lambda: errors.append(fails("OPERATION_CANCELED", ring.pageRank(0.0, 0, tol=0.1).vertices.count))
    )
    endless.start()
    while endless.is_alive():
        spark.interruptAll()
        endless.join(0.5)
    assert errors == [None]
    assert ring.stronglyConnectedComponents(2).select("component").distinct().collect() == [(0,)]


def test_mistakes_are_named():
    fails("svdPlusPlus is not supported", lambda: ring.svdPlusPlus()[0].collect())
    fails(
        "weight is negative",
        lambda: (
            GraphFrame(vertices, ring.edges.withColumn("w", F.lit(-1))).powerIterationClustering(2, 2, "w").collect()
        ),
    )
    fails("lacks '[' before '>(b)'", lambda: ring.find("(a)->(b)").collect())
    fails("maxIter is 0, and has to be at least 1", lambda: ring.labelPropagation(0).collect())
    fails("no vertex has the id 'x'", lambda: ring.shortestPaths(["x"]).collect())
