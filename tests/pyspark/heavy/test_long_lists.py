"""A copy of a list for each of its elements, or for each row of its window, would be gigabytes here."""

import pytest
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()


@pytest.mark.parametrize(
    ("call", "expected"),
    [
        ("transform(a, x -> x - a[0])", lambda a: [x - a[0] for x in a]),
        ("filter(a, (x, i) -> if(i < size(a) - 1, a[i + 1] % 2 = 0, false))", lambda a: [x for x in a[:-1] if x % 2]),
        ("transform(a, (x, i) -> slice(a, i + 1, 2))", lambda a: [a[i : i + 2] for i in range(len(a))]),
        ("aggregate(array(1, -1), 0L, (s, i) -> s + element_at(a, i), s -> s - get(a, 0))", lambda a: a[-1]),
        ("transform(a, x -> x + size(array(a)))", lambda a: [x + 1 for x in a]),
    ],
)
def test_a_lambda_reads_a_column_of_arrays(call, expected):
    arrays = spark.range(3).selectExpr("if(id = 1, NULL, sequence(id, 5000 * id + 3)) AS a")
    found = [row[0] for row in arrays.selectExpr(call).collect()]
    assert found == [expected([0, 1, 2, 3]), None, expected(list(range(2, 10004)))]


def test_percentiles_and_sets_of_a_partition():
    found = spark.sql("""SELECT DISTINCT id % 2, median(id) OVER w, percentile_approx(id, array(0, 1)) OVER w,
        size(collect_set(id) OVER w), collect_set(nullif(id % 2, 1)) OVER w, mode(least(id, 9)) OVER w
        FROM range(80000) WINDOW w AS (PARTITION BY id % 2)""")
    assert sorted(found.collect()) == [(0, 39999, [0, 79998], 40000, [0], 9), (1, 40000, [1, 79999], 40000, [], 9)]


def test_a_lambda_over_many_elements_finds_their_rows():
    found = spark.range(6).selectExpr("filter(sequence(-id, 100000), x -> x = id)")
    assert [row[0] for row in found.collect()] == [[row] for row in range(6)]


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("SELECT transform(array(1), i -> i + max(a[0])) FROM t", [[3]]),
        ("SELECT transform(array(1), i -> i + a[0]) FROM t GROUP BY a[0]", [[1], [2], [3]]),
        ("SELECT transform(a, (x, i) -> x + a[i]) FROM (SELECT a FROM t LIMIT 2)", [[0], [2]]),
        ("SELECT t.id FROM t JOIN t u ON transform(t.a, x -> x + 1) = u.a", [0, 1]),
        ("SELECT collect_list(id) OVER (ORDER BY id DESC) FROM (FROM t ORDER BY id LIMIT 2)", [[1], [1, 0]]),
    ],
)
def test_lambdas_and_lists_above_other_operators(query, expected):
    found = spark.sql(f"WITH t AS (SELECT id, sequence(id, id) AS a FROM range(3)) {query}")
    assert sorted(row[0] for row in found.collect()) == expected
