"""Calls that Spark Connect's clients refuse or answer otherwise, and the defaults of each release."""

import datetime
import enum
import gc
import json
import math
import queue
import time
from decimal import Decimal
from pathlib import Path
from unittest import mock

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


if (Path(pyspark.__file__).parent / "jars").exists():

    def test_errors_have_the_wording_of_a_full_pyspark(spark):
        with pytest.raises(Exception, match="parameter with name `nothing`"):
            spark.range(1).select("nothing")


if pyspark.__version__ < "4":

    def test_a_small_set_has_the_order_of_its_hashes(spark):
        rows = spark.createDataFrame([(10, "a", 0.5), (20, "b", 1.5), (30, "c", 2.5)])
        sets = [F.collect_set(name) for name in rows.columns]
        assert rows.agg(*sets).first() == ([30, 20, 10], ["c", "b", "a"], [2.5, 0.5, 1.5])
        assert rows.selectExpr("collect_set(_1) OVER ()").first()[0] == [30, 20, 10]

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


@pytest.mark.parametrize("zone", ["UTC0", "CET-1CEST,M3.5.0,M10.5.0/3"])
def test_many_rows_are_collected_as_few_are(spark, monkeypatch, zone):
    columns = [
        "timestamp_micros(1729980000000000 + id * 61000001) AS around_a_change_of_clocks",
        "timestamp_seconds(nullif(id % 50, 7) * 9999999 + 999999) AS with_nulls",
        "timestamp_seconds(-id * 999999) AS old",
        "CAST(NULL AS TIMESTAMP) AS nothing",
        "timestampadd(MICROSECOND, int(nullif(id, 9)), TIMESTAMP_NTZ '1600-02-03 04:05:06') AS local",
        "date_add(DATE '1700-01-01', int(nullif(id, 2)) * 400) AS day",
        "CAST(nullif(id - 300, 5) / 8 AS DECIMAL(20, 4)) AS amount",
        "array(id, NULL) AS same",
        "named_struct('a', id, 'b', map('k', id)) AS same",
        "binary(string(id))",
        "string(nullif(id, 3))",
        "id % 2 = 0",
        "id / 4",
    ]
    with monkeypatch.context() as patch:
        patch.setenv("TZ", zone)
        time.tzset()
        many = spark.range(600).selectExpr(*columns).collect()
        halves = [spark.range(first, first + 300).selectExpr(*columns).collect() for first in (0, 300)]
    time.tzset()
    assert list(map(repr, many)) == list(map(repr, halves[0] + halves[1]))
    assert many[1].amount == Decimal("-37.375")


@pytest.mark.filterwarnings("error::pandas.errors.PerformanceWarning")
@pytest.mark.parametrize("more_columns", [0, 100])
def test_many_rows_come_to_pandas_as_few_do(spark, more_columns):
    columns = [
        "id",
        "concat('row ', id) AS same",
        "string(nullif(id % 7, 3)) AS same",
        "CAST(NULL AS STRING) AS nothing",
        "nullif(id % 5, 1) AS with_nulls",
        "timestamp_seconds(id * 9999) AS moment",
        "date_add(DATE '2020-01-01', int(id)) AS day",
        "CAST(id / 8 AS DECIMAL(20, 4)) AS amount",
        *[f"id + {at} AS more_{at}" for at in range(more_columns)],
    ]
    many = spark.range(10_000).selectExpr(*columns).toPandas()
    halves = [spark.range(first, first + 5000).selectExpr(*columns).toPandas() for first in (0, 5000)]
    pd.testing.assert_frame_equal(many, pd.concat(halves, ignore_index=True))

    many["added"] = 1
    many.loc[0, "id"] = -1
    many.iloc[0, 1] = "changed"
    assert many.iloc[0, :2].tolist() == [-1, "changed"]


def test_pandas_gets_nanoseconds(spark):
    unit = "ns" if pd.__version__.startswith("2.") else "us"
    assert spark.sql("SELECT TIMESTAMP '2020-01-01' AS t").toPandas().t.dtype == f"datetime64[{unit}]"


def test_a_command_of_the_catalog_runs_once(spark):
    spark.range(1).createTempView("once")
    assert [spark.catalog.dropTempView("once") for _ in range(2)] == [True, False]
    assert spark.catalog.createTable("once", schema=spark.range(1).schema).count() == 0


def test_a_branch_draws_other_numbers_than_its_condition(spark):
    drawn = spark.range(2000).selectExpr("CASE WHEN rand(7) < 0.5 THEN rand(7) END AS x")
    assert drawn.agg(F.avg("x")).first()[0] == pytest.approx(0.5, abs=0.05)

    named = spark.range(100).withColumn("r", F.rand(7)).selectExpr("if(r < 0.5, r, NULL) AS x")
    assert named.agg(F.max("x")).first()[0] < 0.5


def test_an_element_is_not_null_where_a_missing_one_is_an_error(spark):
    rows = spark.range(2).selectExpr(
        "element_at(array(4, 5), CAST(id % 2 AS INT) + 1)", "array(4, 5)[id]", "array(4, NULL)[id]"
    )
    assert [field.nullable for field in rows.schema] == [IS_3, IS_3, True]


def test_queries_of_a_temporary_view_share_its_columns(spark):
    spark.range(3).createTempView("shared")
    first = spark.sql("SELECT id FROM shared")
    assert spark.sql("SELECT id FROM shared WHERE id > 1").select(first.id).collect() == [(2,)]

    with pytest.raises(Exception, match="id"):
        spark.sql("SELECT -id AS id FROM shared").select(first.id)


def test_an_empty_list_names_nothing(spark):
    rows = spark.createDataFrame([(1, "a", 1.5), (2, "b", None), (3, None, 2.5)], "i int, s string, d double")
    for same in (rows.dropna(subset=[]), rows.na.fill(0, []), rows.replace(1, 9, subset=[])):
        assert same.collect() == rows.collect()

    assert rows.dropna("all", subset=[]).count() == 0
    assert rows.dropDuplicates([]).count() == 1
    assert rows.groupBy("s").pivot("i", []).sum("d").columns == ["s"]
    assert rows.where(~F.col("s").isin([])).count() == (2 if IS_3 else 3)
    assert spark.createDataFrame([], "").columns == []
    assert rows.select().subtract(rows.select()).count() == 0


def test_a_writer_forgets_its_last_target(spark, path):
    writer = spark.range(3).write.mode("append")
    writer.saveAsTable("first_target")
    writer.parquet(path)

    assert spark.table("first_target").count() == spark.read.parquet(path).count() == 3
    assert spark.catalog.tableExists("first_target") is True


def test_a_reader_is_patched_where_pyspark_looks_it_up(spark):
    with mock.patch("pyspark.sql.session.DataFrameReader") as reader:
        assert spark.read is reader.return_value
    assert not isinstance(spark.read, mock.Mock)


def test_a_decimal_literal_has_its_own_digits(spark):
    literals = spark.range(1).select(F.lit(Decimal("1.50")), F.lit(Decimal("0.001")))
    assert [kind for _, kind in literals.dtypes] == ["decimal(3,2)", "decimal(3,3)"]


def test_many_aggregates_by_name_have_the_order_of_scala(spark):
    names = ["price", "qty", "tax", "total", "amount", "age", "id"]
    sums = spark.createDataFrame([list(range(7))], names).agg(dict.fromkeys(names, "sum"))
    assert sums.first() == ((2, 0, 3, 5, 4, 6, 1) if IS_3 else (2, 0, 4, 6, 1, 3, 5))


def test_a_lazy_checkpoint_keeps_the_one_that_it_reads(spark, path):
    spark.range(3).write.parquet(path)
    rows = spark.read.parquet(path).localCheckpoint().where("id > 0").localCheckpoint(eager=False)
    gc.collect()

    spark.range(9).write.mode("overwrite").parquet(path)
    assert rows.count() == 2


def test_a_nondeterministic_function_keeps_its_state_within_a_partition(spark):
    counter = iter(range(10**6))
    number = F.udf(lambda _: next(counter), "long").asNondeterministic()
    rows = spark.range(0, 60_000, 1, 2).select(F.expr("id < 30000"), number("id"))
    assert len(set(rows.collect())) == 60_000

    numbers = spark.range(0, 700_000, 1, 1).select(number("id").alias("n"))
    assert numbers.mapInPandas(lambda frames: frames, "n long").agg(F.max("n")).first()[0] == 699_999


def test_the_last_value_of_an_option_counts(spark, path):
    rows = spark.createDataFrame([(1, None), (2, "None")], "n int, s string").coalesce(1)
    rows.write.mode("default").option("nullvalue", "A").csv(path, nullValue="B")
    reader = spark.read.option("inferschema", False).option("nullValue", None)
    assert reader.csv(path, inferSchema=True).collect() == [(1, "B"), (2, "None")]

    rows.write.option("compression", "gzip").parquet(path, "overwrite")
    assert spark.read.parquet(path).inputFiles()[0].endswith(".gz.parquet")
    for kind in ("csv", "json", "parquet"):
        assert spark.read.schema("n int").load([], kind).collect() == []


def test_names_and_values_are_taken_as_a_classic_session_takes_them(spark):
    kind = enum.Enum("Kind", {"A": "a"}, type=str)
    day = datetime.date(2020, 1, 2)
    rows = spark.createDataFrame([(1, "a", day), (2, "b", None)], "i int, k string, t date")
    other = spark.createDataFrame([(2,)], "i int")

    assert rows.where(rows.k == kind.A).count() == rows.where(rows.k.cast("binary") == b"a").count() == 1
    assert rows.groupBy().sum("I").first().asDict() == {"sum(I)": 3}
    assert rows.groupBy().pivot("t", (day, None)).sum("i").first().asDict() == {"2020-01-02": 1, "null": 2}
    assert rows.fillna({}).join(other, rows[0] == other[0]).drop(other[0]).collect() == [(2, "b", None)]


def test_a_registered_function_hides_a_built_in_one_only_from_4_on(spark):
    session = spark.newSession()
    session.udf.register("soundex", lambda _: "own")
    calls = [F.soundex(F.lit("a")), F.call_udf("soundex", F.lit("a")), F.expr("soundex('a')")]
    assert session.range(1).select(calls).first() == ("A000" if IS_3 else "own", "own", "own")


@pytest.mark.parametrize(
    ("value", "kind"),
    [
        (1.9, "int"),
        ([2.5], "array<long>"),
        (20200101, "date"),
        (Decimal("1.5"), "int"),
        ({"k": 1.5}, "map<string,int>"),
    ],
)
def test_a_local_value_is_not_cut_to_fit(spark, value, kind):
    with pytest.raises(TypeError):
        spark.createDataFrame([(value,)], f"a {kind}")


def test_none_is_no_option_of_a_function(spark):
    rows = spark.sql("SELECT struct(2, string(NULL)) AS s")
    assert rows.select(F.to_csv("s", {"nullValue": None})).first()[0] == "2,"
    assert rows.select(F.to_csv(F.expr("struct(0, '')"), {"emptyValue": None})).first()[0] == "0,"


def test_a_counter_goes_on_behind_a_broadcast_join_and_beside_many_functions(spark):
    counter = iter(range(10**6))
    number = F.udf(lambda _: next(counter), "long").asNondeterministic()
    few = spark.range(0, 600_000, 1, 2).coalesce(1).where("id % 30 = 0")
    joined = few.join(F.broadcast(spark.range(3)), "id", "left")
    for one_partition in (joined, F.broadcast(spark.sql("SELECT 1")).crossJoin(few), few.distinct()):
        assert len(set(one_partition.select(number("id")).collect())) == 20_000

    others = [F.udf(lambda _, at=at: at, "long")("id") for at in range(34)]
    rows = spark.range(0, 20_000, 1, 1).select(number("id"), *others).toPandas()
    assert rows.iloc[:, 0].nunique() == 20_000


def test_names_and_defaults_are_those_of_a_classic_session(spark):
    same = spark.udf.register("same", F.udf(lambda value: value, "long"))
    negative = "(- id)" if pyspark.__version__ < "4" else "negative(id)"
    assert spark.range(1).select(same("id"), -F.col("id")).columns == ["same(id)", negative]
    assert spark.conf.get("spark.sql.caseSensitive", "true") == "true"
    assert spark.conf.get("spark.sql.caseSensitive", None) is None


def test_a_second_session_has_checkpoints_and_rdds(spark):
    other = spark.newSession()
    spark.builder.getOrCreate()
    rows = other.range(3)
    assert rows.localCheckpoint().join(rows, "id").count() == rows.rdd.count() == 3


def test_case_takes_a_literal_as_its_subject(spark):
    assert spark.sql("SELECT CASE 'a' WHEN 'a' THEN 1 END, CASE -abs(:n) WHEN -5 THEN 2 END", {"n": 5}).first() == (
        1,
        2,
    )


@pytest.mark.parametrize(
    ("expression", "value"),
    [
        ("CASE WHEN true THEN 2 * case - 1 WHEN false THEN 0 END", 5),
        ("CASE WHEN true THEN CASE -a WHEN -4 THEN case + 1 WHEN 0 THEN 0 END END", 4),
        ("CASE -1 * CASE WHEN true THEN a END WHEN -4 THEN 7 END", 7),
        ("CASE -named_struct('end', a).end WHEN -4 THEN t.case END AS end", 3),
        ("CASE WHEN case IN (3) AND case IS NOT NULL THEN case ELSE cast(case AS int) END", 3),
        ("CASE NOT case > end WHEN true THEN 1 END", 1),
        ("CASE end - a WHEN 1 THEN end END", 5),
        ("CASE -a WHEN -4 THEN or END", 6),
    ],
)
def test_a_column_may_be_called_case(spark, expression, value):
    assert spark.sql(f"SELECT {expression} FROM VALUES (3, 4, 5, 6) t(case, a, end, or)").first() == (value,)


def test_any_statement_takes_a_frame_as_an_argument(spark):
    rows = spark.range(2)
    spark.sql("CREATE TABLE formatted USING parquet AS SELECT * FROM {rows}", rows=rows)
    spark.sql("INSERT INTO formatted SELECT {rows.id} FROM {rows} WHERE id > :low", {"low": 0}, rows=rows)

    joined = spark.sql("SELECT id FROM formatted JOIN {rows} USING (id) ORDER BY id", rows=rows)
    assert joined.collect() == [(0,), (1,), (1,)]
    assert not spark.catalog.listTables(pattern="_pyspark*")


def test_a_column_as_an_argument_keeps_its_quotes_and_its_alias(spark):
    years = spark.sql("SELECT 5 AS `2020`")
    assert spark.sql("SELECT {year} FROM {years}", years=years, year=years["2020"]).first() == (5,)

    text = "SELECT * FROM {one} l WHERE EXISTS (SELECT 1 FROM {other} r WHERE {one.id} = {other.id})"
    assert spark.sql(text, one=spark.range(2).alias("l"), other=spark.range(1, 3).alias("r")).collect() == [(1,)]


@pytest.mark.parametrize("statement", ["SELECT * FROM observed WHERE id > 0", "CACHE TABLE observed"])
def test_an_observation_below_a_view_is_reported(spark, statement):
    observation = Observation()
    spark.range(3).observe(observation, F.count("*").alias("rows")).createOrReplaceTempView("observed")

    spark.sql(statement).count()
    assert observation.get == {"rows": 3}


@pytest.mark.parametrize("action", ["write", "checkpoint"])
def test_an_observed_function_runs_once_for_each_row(spark, path, action):
    calls = spark.sparkContext.accumulator(0)
    counted = F.udf(lambda value: calls.add(1) or value, "long")
    observation = Observation()
    source = spark.range(3).withColumn("dropped", F.raise_error("never computed"))
    rows = source.select(counted("id").alias("n")).observe(observation, F.sum("n").alias("total"))

    if action == "checkpoint":
        rows = rows.localCheckpoint()
    rows.write.parquet(path)
    assert (observation.get, calls.value) == ({"total": 3}, 3)


def test_an_observed_function_in_a_subquery_runs_once(spark):
    calls = spark.sparkContext.accumulator(0)
    picked = spark.range(3).where(F.udf(lambda _: calls.add(1) or True, "boolean").asNondeterministic()("id"))
    rows = spark.sql("SELECT * FROM range(5) WHERE id IN (SELECT id FROM {picked})", picked=picked)

    assert len(rows.observe(Observation(), F.sum("id")).collect()) == calls.value == 3


def test_an_observation_runs_no_function_that_nobody_reads(spark):
    failing = F.udf(lambda value: value // 0, "long")
    observation = Observation()
    rows = spark.range(3).withColumn("a", failing("id")).withColumn("b", failing(F.col("a") + 1))

    assert rows.observe(observation, F.sum("id").alias("total")).count() == 3
    assert observation.get == {"total": 3}


def test_an_observed_frame_keeps_its_hidden_columns_and_can_be_cached(spark, path):
    spark.range(4).write.parquet(path)
    calls = spark.sparkContext.accumulator(0)
    counted = F.udf(lambda value: calls.add(1) or value, "long").asNondeterministic()
    source = spark.read.parquet(path).select(counted("id").alias("n"))

    rows = source.observe(Observation(), F.sum("n")).cache()
    assert [len(rows.collect()), len(rows.union(rows).collect()), calls.value] == [4, 8, 4]
    rows.unpersist()

    (row,) = source.observe(Observation(), F.sum("n")).where("id = 2").select("n", F.input_file_name()).collect()
    assert row.n == 2 and row[1].endswith(".parquet")
