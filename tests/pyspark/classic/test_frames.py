"""Calls that Spark Connect's clients refuse or answer otherwise, and the defaults of each release."""

import datetime
import json
import math
import queue
from decimal import Decimal

import numpy as np
import pandas as pd
import pyspark
import pytest
from pyspark.sql import Observation, Row
from pyspark.sql import functions as F
from pyspark.sql.streaming import StreamingQueryListener
from pyspark.sql.types import ArrayType, IntegerType

IS_3 = pyspark.__version__ < "4"
USES_ARROW = pyspark.__version__ >= "4.2"


def test_the_release_has_its_defaults(spark):
    assert spark.version == pyspark.__version__
    spark.conf.set("spark.sql.ansi.enabled", IS_3)
    spark.conf.unset("spark.sql.ansi.enabled")
    assert spark.conf.get("spark.sql.ansi.enabled") == ("false" if IS_3 else "true")
    assert spark.range(1).select(F.udf(lambda _: "7", "int")("id")).first()[0] == (7 if USES_ARROW else None)
    if IS_3:
        assert spark.sql("SELECT 1 / 0, int('x'), 'it''s', 1 ! IN (2)").first() == (None, None, "its", True)


def test_an_edit_of_the_schema_stays(spark):
    frame = spark.createDataFrame([(1,)], "a int")
    frame.schema["a"].nullable = False
    assert not spark.createDataFrame(frame.collect(), frame.schema).schema["a"].nullable


def test_local_rows_follow_the_classic_rules(spark):
    assert spark.createDataFrame([(Decimal("1.005"),)], "d decimal(5,2)").first().d == Decimal("1.01")
    assert spark.createDataFrame([([1, 2],), (True,)], "s string").collect() == [("[1, 2]",), ("true",)]
    assert spark.createDataFrame([[1], []], ArrayType(IntegerType())).collect() == [([1],), ([],)]
    assert spark.createDataFrame(iter([{"b": 1, "a": "x"}])).collect() == [Row(a="x", b=1)]
    assert spark.createDataFrame([(1,)], "d double", verifySchema=False).first().d is None
    assert spark.createDataFrame([(), ()]).count() == 2
    assert spark.createDataFrame(zip([]), "a int").count() == 0
    with pytest.raises(TypeError):
        spark.createDataFrame([("x",)], "a int")
    with pytest.raises(Exception, match="(?i)precision|range|fit"):
        spark.createDataFrame([(Decimal(1000),)], "d decimal(3,1)").collect()


def test_many_local_rows_arrive(spark):
    moment = datetime.datetime(2024, 1, 2, 3)
    frame = spark.createDataFrame([("x" * (1 << 20), moment)] * 20, "s string, t timestamp")
    assert frame.agg(F.sum(F.length("s")), F.max("t")).first() == (20 << 20, moment)


def test_pandas_uses_arrow_where_the_release_does(spark):
    value = spark.createDataFrame(pd.DataFrame({"x": [math.nan, 1]})).first().x
    assert value is None if USES_ARROW else math.isnan(value)

    items, pair = spark.sql("SELECT array(1), named_struct('a', 1)").toPandas().iloc[0]
    assert (type(items), type(pair)) == ((np.ndarray, dict) if USES_ARROW else (list, Row))


def test_arguments_and_results_are_the_classic_ones(spark):
    frame = spark.range(3).withColumn("x", F.col("id") * np.int64(2))
    assert json.dumps(frame.withColumns({}).limit(num=2).count()) == "2"
    assert type(frame.corr("id", "x")) is float
    assert frame.repartition(2, ["id"]).rollup(["id"]).count().count() == 4
    assert frame.select(F.array("x")[F.lit(0)]).localCheckpoint().tail(1) == [(4,)]
    assert spark.sql("SELECT max({x}), {text} FROM {rows}", x=frame.x, text="it's", rows=frame).first() == (4, "it's")

    other = spark.range(2).toDF("k")
    assert frame.join(other, frame.id == other.k).select(frame["*"]).columns == ["id", "x"]
    noise = F.rand()
    assert len(set(frame.select(noise, noise).first())) == 1


def test_a_column_has_the_text_of_its_release(spark):
    a = F.col("a")
    assert str(F.sum(a).cast("long").alias("b")) == "Column<'CAST(sum(a) AS BIGINT) AS b'>"
    assert a.desc()._jc.toString() == "a DESC NULLS LAST"
    assert ((a + 1 != "x") & a.isNull())._jc.toString() == (
        "((NOT ((a + 1) = x)) AND (a IS NULL))" if IS_3 else "and(!(=(+(a, 1), 'x')), isNull(a))"
    )


def test_a_dropped_column_is_seen_behind_distinct(spark):
    frame = spark.createDataFrame([(1, "y"), (1, "y"), (2, "n")], "id int, active string")
    ids = frame.select("id").distinct()
    assert ids.where(F.col("active") == "y").collect() == [(1,)]
    assert ids.where((frame.active == "n") & (ids.id > 0)).collect() == [(2,)]
    assert ids.orderBy("active").collect() == [(2,), (1,)]


def test_a_frame_joins_itself_by_a_key(spark):
    frame = spark.range(3)
    assert frame.join(frame, frame.id == frame.id).count() == 3


def test_each_row_of_a_union_knows_its_file(spark, tmp_path):
    for name in "ab":
        (tmp_path / name).write_text(name)
    both = spark.read.text(f"{tmp_path}/a").union(spark.read.text(f"{tmp_path}/b"))
    assert both.select("value", F.substring(F.input_file_name(), -1, 1)).collect() == [("a", "a"), ("b", "b")]


def test_an_observation_has_its_values(spark):
    observation = Observation()
    spark.range(3).observe(observation, F.count("*").alias("n"), F.max("id")).collect()
    assert observation.get == {"n": 3, "max(id)": 2}


def test_a_stream_calls_back_into_the_script(spark, path):
    events = queue.Queue()

    class Listener(StreamingQueryListener):
        onQueryStarted = onQueryProgress = onQueryTerminated = events.put

        def onQueryIdle(self, event):
            pass

    spark.range(3).write.parquet(path)
    spark.streams.addListener(listener := Listener())
    counts = []
    writer = spark.readStream.schema("id long").parquet(path).writeStream.trigger(availableNow=True)
    writer.foreachBatch(lambda batch, _: counts.append(batch.count())).start().awaitTermination()

    seen = {type(events.get(timeout=120)).__name__ for _ in range(3)}
    spark.streams.removeListener(listener)
    assert (counts, seen) == ([3], {"QueryStartedEvent", "QueryProgressEvent", "QueryTerminatedEvent"})


def test_errors_have_the_words_that_scripts_look_for(spark, path):
    with pytest.raises(Exception, match="Path does not exist"):
        spark.read.parquet(path)
    with pytest.raises(Exception, match="`nothing` cannot be resolved"):
        spark.range(1).select("nothing")
    with pytest.raises(Exception, match="table or view `nothing` cannot be found"):
        spark.table("nothing")

    spark.range(1).write.parquet(path)
    with pytest.raises(Exception, match="already exists"):
        spark.range(1).write.parquet(path)


if pyspark.__version__ < "4":

    def test_a_relative_path_of_a_table_starts_from_its_database(spark):
        spark.sql("CREATE DATABASE shop")
        spark.range(4).write.saveAsTable("shop.numbers", path="some/where")

        database = spark.catalog.getDatabase("shop").locationUri
        assert spark.read.parquet(f"{database}/some/where").count() == 4


def test_local_values_are_converted_as_in_java(spark):
    rows = spark.createDataFrame([("x", 1), (float("nan"), 2**63), (1e10, 2), (1.25e-5, 3)]).collect()
    # From 4.1 on, Python makes the texts.
    texts = ["NaN", "1.0E10", "1.25E-5"] if pyspark.__version__ < "4.1" else ["nan", "10000000000.0", "1.25e-05"]
    assert rows == [("x", 1), *zip(texts, [None, 2, 3])]


def test_pandas_gets_nanoseconds(spark):
    assert spark.sql("SELECT TIMESTAMP '2020-01-01' AS t").toPandas().t.dtype == "datetime64[ns]"


def test_a_command_of_the_catalog_runs_once(spark):
    spark.range(1).createTempView("once")
    assert [spark.catalog.dropTempView("once") for _ in range(2)] == [True, False]
    assert spark.catalog.createTable("once", schema=spark.range(1).schema).count() == 0
