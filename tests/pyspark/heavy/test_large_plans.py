"""Large inputs get other plans than small ones, whose answers Spark has judged."""

import pyarrow.parquet as pq
import pytest
from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate()
SMALL_BYTES = "spark.sql.files.openCostInBytes"
COLUMNS = [
    "id",
    "nullif(least(id % 40, 5), 2) AS k",
    "nullif(int(id * id % 23), 4) AS n",
    "CASE id % 50 WHEN 0 THEN double('NaN') WHEN 1 THEN NULL WHEN 2 THEN -0d ELSE id * 37 % 101 - 50.5 END AS x",
    "nullif(string(id * 7 % 31), '3') AS s",
    "CAST(id * 13 % 47 - 20 AS DECIMAL(30, 10)) AS d",
]


def assert_same_as_small(query, step):
    def answer(small_bytes, condition):
        spark.conf.set(SMALL_BYTES, small_bytes)
        frame = query(spark.range(600).selectExpr(*COLUMNS).where(condition))
        assert (step in frame._explain_string(extended=True)) == (small_bytes == 1)
        return frame.schema, sorted(map(str, frame.collect()))

    for condition in ["id % 7 < 6", "id % 7 = 7"]:
        assert answer(1, condition) == answer(1 << 22, condition)


@pytest.mark.parametrize("keys", [[], ["k"]])
@pytest.mark.parametrize(
    ("step", "calls"),
    [
        ("Expand", "count(DISTINCT x); count(DISTINCT s, n); sum(DISTINCT d); avg(DISTINCT n); count(DISTINCT id)"),
        ("Expand", "count(DISTINCT n) FILTER (WHERE x > 0); count(*); last(s); collect_list(n); count(DISTINCT k)"),
        ("percentile_frequency", "median(x); percentile(x, array(0, 0.1, 0.33, 1)); first(s); median(d) + 1"),
        ("percentile_frequency", "percentile_disc(0.3) WITHIN GROUP (ORDER BY id DESC) FILTER (WHERE n > 9)"),
        ("Expand", "count(*); avg(n); " + "; ".join(f"percentile({c}, 0.3); median({c} * id)" for c in "ndxk")),
        ("counting", "mode(s); mode(x); mode() WITHIN GROUP (ORDER BY n DESC)"),
        ("quantile_sample", "percentile_approx(x, array(0, 0.3, 1)); percentile_approx(d, 0.2, 9)"),
        ("quantile_sample", "percentile_approx(float(x), 0.1); percentile_approx(-n, 0.5)"),
    ],
)
def test_aggregates(keys, step, calls):
    assert_same_as_small(lambda rows: rows.groupBy(*keys).agg(*map(F.expr, calls.split("; "))), step)


@pytest.mark.parametrize("keys", [[], ["k"]])
@pytest.mark.parametrize("calls", [["count(x)", "sum(d)"], ["first(s)"]])
def test_pivots(keys, calls):
    assert_same_as_small(
        lambda rows: rows.groupBy(*keys).pivot("n", [*range(20), 1]).agg(*map(F.expr, calls)), "pivot_cells"
    )


@pytest.mark.parametrize(
    "calls", ["count(DISTINCT k)", "count(DISTINCT x); sum(k); first(s); grouping_id()", "median(x); mode(n)"]
)
def test_grouping_sets(calls):
    totals = [F.grouping("s"), *map(F.expr, calls.split("; "))]
    sets = [["s"], ["k", "s"], ["s"], []]
    assert_same_as_small(lambda rows: rows.groupingSets(sets, "k", "s").agg(*totals), "Expand")
    assert_same_as_small(lambda rows: rows.cube("s", F.col("n") % 2).agg(*totals).where("s IS NULL"), "Expand")


def test_a_pivot_finds_null_among_its_values():
    assert_same_as_small(lambda _: spark.range(99).selectExpr(*COLUMNS).groupBy("k").pivot("s").count(), "pivot_cells")
    assert_same_as_small(lambda _: spark.range(99).selectExpr(*COLUMNS).crosstab("k", "s"), "pivot_cells")


@pytest.mark.parametrize("prepare", [lambda rows: rows, lambda rows: rows.groupBy("x", "s").count()])
def test_ranges(prepare):
    def query(rows):
        return prepare(rows).repartitionByRange(7, F.desc("x"), "s").withColumn("range", F.spark_partition_id())

    assert_same_as_small(query, "RangePartitioning")


def test_a_sketch_keeps_its_error():
    spark.conf.set(SMALL_BYTES, 1)
    count = 600_000
    shares = [step / 200 for step in range(201)]
    rows = spark.range(count).selectExpr("id", f"id * 7919 % {count} AS scattered")

    for found in rows.approxQuantile(rows.columns, shares, 1e-4):
        assert (found[0], found[-1]) == (0, count - 1)
        assert 1 < max(abs(value - share * count) for value, share in zip(found, shares, strict=True)) <= count * 1e-4
    assert spark.range(90_000).approxQuantile("id", [0.3], 0) == [26_999]


@pytest.mark.parametrize(("groups", "files"), [(45_000, 4), (50, 1)])
def test_the_files_of_a_sorted_write_ascend(groups, files, tmp_path):
    spark.conf.set(SMALL_BYTES, 1)
    spark.range(45_000).groupBy((F.col("id") % groups).alias("k")).count().orderBy(F.desc("k")).write.parquet(
        f"{tmp_path}/t"
    )

    parts = [pq.read_table(path)["k"].to_pylist() for path in sorted(tmp_path.glob("t/*.parquet"))]
    assert [key for part in parts for key in part] == list(reversed(range(groups)))
    assert len(parts) == files and max(map(len, parts)) < 1.2 * groups / files


def test_hints_and_the_sizes_of_text_files_choose_the_build_side(tmp_path):
    spark.conf.set(SMALL_BYTES, 1)
    for name, count in [("many", 9000), ("few", 30)]:
        (tmp_path / name).write_text("".join(f"{number}\n" for number in range(count)))
        spark.read.csv(str(tmp_path / name), "k int").createOrReplaceTempView(name)
    many = spark.table("many")
    few = spark.table("few")

    for joined, plan, count in [
        (many.join(few, "k"), "build=right, broadcast", 30),
        (F.broadcast(many).where("k > 9").join(few, "k"), "Hint: build=left, broadcast", 20),
        (F.broadcast(many).join(few, "k", "left"), "build=right, broadcast", 9000),
        (many.join(few.hint("shuffle_hash"), "k"), "Hint: build=right, shuffled", 30),
        (spark.sql("SELECT /*+ BROADCAST(M) */ m.k FROM many m JOIN few USING (k)"), "Hint: build=left", 30),
        (spark.sql("SELECT /*+ MERGE(few) */ k FROM many JOIN few USING (k) ORDER BY k"), "right, shuffled", 30),
    ]:
        assert plan in joined._explain_string(extended=True)
        assert len(joined.collect()) == count


def test_one_partition_stays_one_file_through_a_sort(tmp_path):
    spark.conf.set(SMALL_BYTES, 1)
    rows = spark.range(30_000)
    numbered = rows.withColumn("n", F.row_number().over(Window.orderBy("id")))

    for at, frame in enumerate([rows.coalesce(1).orderBy("id"), rows.orderBy("id").coalesce(1), numbered]):
        frame.write.parquet(f"{tmp_path}/{at}")
        assert len(list(tmp_path.glob(f"{at}/*.parquet"))) == 1, at


def test_what_large_plans_must_not_break():
    spark.conf.set(SMALL_BYTES, 1)
    rows = spark.range(40)
    totals = rows.where("id % 7 = 7").selectExpr("count(DISTINCT id)", "hll_sketch_estimate(hll_sketch_agg(id))")
    assert tuple(totals.first()) == (0, 0)
    assert rows.groupBy().pivot("id", list(range(1, 20))).agg(F.expr("max(8 DIV id)")).first()[:2] == (8, 4)

    rows.join(spark.range(30), "id").repartitionByRange(3, "id").createOrReplaceTempView("ranged")
    assert spark.sql("SELECT (SELECT max(id) FROM ranged)").first()[0] == 29


def test_the_last_window_orders_the_rows():
    ranks = ", ".join(f"rank() OVER (ORDER BY {order})" for order in ["id", "o", "id, k"])
    assert spark.sql(f"SELECT id, {ranks} FROM VALUES (1, 0, 2), (2, 0, 1) t(id, k, o)").first() == (1, 1, 2, 1)


def test_a_window_keeps_a_single_partition(tmp_path):
    spark.conf.set(SMALL_BYTES, 1)
    rows = spark.range(600).selectExpr(*COLUMNS).coalesce(1)
    rows.selectExpr("rank() OVER (PARTITION BY n ORDER BY id) AS r").write.parquet(f"{tmp_path}/t")
    assert [pq.read_table(path).num_rows for path in tmp_path.glob("t/*.parquet")] == [600]


def test_a_summary_of_many_columns():
    columns = [f"{name} AS {name}{copy}" for name in "nxsd" for copy in range(9)]
    assert_same_as_small(lambda rows: rows.selectExpr(*columns).summary("count", "min", "30%"), "Expand")
