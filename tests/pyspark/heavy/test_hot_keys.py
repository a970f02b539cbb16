"""On six cores, hot keys are split. The judge is the plan for small inputs, which runs in one task."""

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark.sql import SparkSession
from pyspark.sql.functions import expr

spark = SparkSession.builder.getOrCreate()
BY_TIME = "PARTITION BY k ORDER BY at"


@pytest.fixture(scope="module", autouse=True)
def events(tmp_path_factory):
    path = str(tmp_path_factory.mktemp("hot") / "events")
    spark.range(4000).selectExpr(
        "id",
        "CASE WHEN id % 10 < 5 THEN '7' WHEN id % 10 = 9 THEN string(id % 300) END AS k",
        "timestamp_seconds(nullif(id * 7919 % 1500, 3) * 3600) AS at",
        "nullif(id * 37 % 101, 9) / 4 AS x",
        "CAST(id % 47 AS DECIMAL(9, 2)) AS d",
        "if(id % 400 = 0, md5(string(id)), NULL) AS rare",
        "md5(string(id)) AS token",
    ).write.option("maxRecordsPerFile", 1000).parquet(path)
    spark.read.parquet(path).createOrReplaceTempView("events")


def over(window, calls, rows="events"):
    return f"SELECT id, {', '.join(f'{call} OVER ({window})' for call in calls.split('; '))} FROM {rows}"


@pytest.mark.parametrize(
    "query",
    [
        over("", "avg(d); count(*)"),
        over("PARTITION BY k", "sum(x); max(x); approx_count_distinct(id); median(x); mode(rare); first(token)"),
        over(BY_TIME, "sum(id); sum(d); min(x); dense_rank(); cume_dist(); lag(token); ntile(3)"),
        over(f"{BY_TIME} RANGE INTERVAL 1 DAY PRECEDING", "sum(x); count(rare)"),
        over(f"{BY_TIME} ROWS UNBOUNDED PRECEDING", "last(rare, true)"),
        over("ORDER BY x DESC", "row_number()", "events JOIN range(3000) USING (id)"),
        "SELECT k, median(x) FROM events GROUP BY k",
        "SELECT a.id, b.token FROM events a FULL JOIN events b ON a.k = string(b.id)",
    ],
)
def test_rows_stay_the_same(query):
    def rows(small_bytes):
        spark.conf.set("spark.sql.files.openCostInBytes", small_bytes)
        return sorted(map(str, spark.sql(query).collect()))

    assert rows(1) == rows(1 << 22)


def test_a_key_stays_whole_where_that_shows(tmp_path):
    def count(batches):
        yield pa.record_batch({"n": [sum(batch["k"].to_pylist().count("7") for batch in batches)]})

    spark.conf.set("spark.sql.files.openCostInBytes", 1)
    ranked = spark.sql(f"SELECT k, rank() OVER ({BY_TIME}) AS r FROM events")
    assert [row.n for row in ranked.mapInArrow(count, "n long").where("n > 0").collect()] == [2000]

    ranked.write.partitionBy("k").parquet(f"{tmp_path}/t")
    assert len(list(tmp_path.glob("t/k=7/*.parquet"))) == 1


@pytest.mark.parametrize("kind, order", [("parquet", None), ("parquet", "id"), ("delta", None)])
def test_a_write_of_a_table_splits_keys(tmp_path, kind, order):
    spark.conf.set("spark.sql.files.openCostInBytes", 1)
    ranked = spark.sql(f"SELECT id, rank() OVER ({BY_TIME}) AS r FROM events")
    (ranked.orderBy(order) if order else ranked).write.save(f"{tmp_path}/t", kind)

    spark.conf.set("spark.sql.files.openCostInBytes", 1 << 22)
    assert sorted(spark.read.load(f"{tmp_path}/t", kind).collect()) == sorted(ranked.collect())


def test_a_running_sum_of_doubles_ends_at_its_total():
    spark.conf.set("spark.sql.files.openCostInBytes", 1)
    until = "sum(sqrt(id)) OVER (ORDER BY id ROWS BETWEEN UNBOUNDED PRECEDING AND {})".format
    ends = spark.sql(f"SELECT {until('CURRENT ROW')} = {until('UNBOUNDED FOLLOWING')} AS is_end FROM events")
    assert ends.where("is_end").count() == 1


@pytest.mark.parametrize(("count", "key"), [([], "k"), ([4], "k"), ([4], "upper(k)")])
def test_a_repartition_holds_through_a_split_window(tmp_path, count, key):
    spark.conf.set("spark.sql.files.openCostInBytes", 1)
    spark.table("events").repartition(*count, expr(key)).createOrReplaceTempView("by_key")
    window = BY_TIME.replace("PARTITION BY k", f"PARTITION BY {key}")
    spark.sql(f"SELECT k, row_number() OVER ({window}) AS r FROM by_key").write.parquet(f"{tmp_path}/t")

    files = [pq.read_table(path, filters=[("k", "=", "7")]) for path in tmp_path.glob("t/*.parquet")]
    assert [rows["r"].to_pylist() for rows in files if len(rows)] == [list(range(1, 2001))]
    assert count in ([], [len(files)])
