"""Plans grow evenly: twice the depth gives about twice the nodes, for each construct that can hold itself and each loop."""

import re
from functools import reduce

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession, Window
from pyspark.sql import functions as F

spark = SparkSession.builder.getOrCreate().newSession()
rows = spark.range(6).selectExpr("id", "nullif(id, 0) AS x", "struct(id AS a, 1 AS b) AS r")
rows.createTempView("t")
DEPTH = 10
# DataFusion's checks of subqueries and the types of its lambdas take twice the time for each further level.
SHALLOW = {"subquery", "body of a lambda", "in", "not in", "in under or", "exists", "scalar"}
# Each filter gets a copy of the expressions below it, and each outer join adds to the keys that fix the order of rows.
QUADRATIC = {"derived", "filter", "full join", "outer join"}

# Each holds `$` once, where the same goes on. It leaves a number that is not NULL as it is.
EXPRESSIONS = {
    "then": "CASE WHEN id <> -{i} THEN $ ELSE 0 END",
    "else": "CASE WHEN id = -{i} THEN 0 ELSE $ END",
    "when": "CASE WHEN $ >= 0 THEN x END",
    "case of": "CASE $ WHEN -1 THEN 0 WHEN -2 THEN 1 ELSE x END",
    "if": "if(id <> -{i}, $, {i})",
    "coalesce": "coalesce($, -{i})",
    "nvl": "nvl($, -{i})",
    "nvl2": "nvl2($, x, NULL)",
    "nullif": "nullif($, -{i})",
    "nullifzero": "nullifzero($)",
    "zeroifnull": "zeroifnull($)",
    "nanvl": "bigint(nanvl($, 0))",
    "decode": "decode($, -1, 0, -2, 1, x)",
    "between": "if($ BETWEEN -{i} AND 9, x, 0)",
    "in a list": "if($ IN (id, id + 1, -{i}), x, 0)",
    "null-safe": "if($ <=> x, x, 0)",
    "and": "if(id >= 0 AND $ > -{i}, x, 0)",
    "greatest": "greatest($, -{i})",
    "sum": "(x + $ - x)",
    "division": "($ div 1)",
    "remainder": "pmod($, 99) % 98",
    "try": "try_add(try_cast($ AS INT), 0)",
    "text": "bigint(concat_ws('', trim(lpad(string($), 2, ' ')), NULL))",
    "substring": "bigint(left(right(string($), 1), 1))",
    "array": "element_at(array_append(array($), {i}), 1)",
    "map": "map({i}, $)[{i}]",
    "struct": "named_struct('a', $, 'b', {i}).a",
    "cast of a struct": "CAST(struct($, {i}) AS STRUCT<a: BIGINT, b: INT>).a",
    "lambda": "transform(array($), v -> v + 0)[0]",
    "body of a lambda": "transform(array({i}), v{i} -> $ + v{i} - {i})[0]",
    "date": "day(date_add(DATE '2023-12-31', int($)))",
    "json": "bigint(get_json_object(to_json(named_struct('a', $)), '$.a'))",
    "subquery": "(SELECT max($) FROM t WHERE id = 5)",
}
PLACES = {
    "select": "SELECT $ AS v FROM t WHERE id = 5",
    "filter": "SELECT id AS v FROM t WHERE $ = 5",
    "lambda": "SELECT transform(array(0), zero -> zero + $)[0] AS v FROM t WHERE id = 5",
    "join": "SELECT k AS v FROM t JOIN (SELECT id AS k FROM range(5, 7)) ON $ >= k",
    "aggregate": "SELECT max($) AS v FROM t",
}
QUERIES = {
    "derived": "SELECT id, coalesce(x, x + {i}) AS x FROM ($) WHERE x > -{i}",
    "cte": "WITH c AS ($) SELECT * FROM c",
    "union": "SELECT id, x FROM t WHERE id = -{i} UNION SELECT id, x FROM ($)",
    "intersect": "SELECT id, x FROM t INTERSECT SELECT id, x FROM ($)",
    "except all": "SELECT id, x FROM ($) EXCEPT ALL SELECT -{i}, x FROM t",
    "in": "SELECT id, x FROM t WHERE id IN (SELECT id FROM ($))",
    "not in": "SELECT id, x FROM t WHERE id NOT IN (SELECT -x FROM ($) WHERE x > 0)",
    "in under or": "SELECT id, x FROM t WHERE id = -{i} OR x IN (SELECT x FROM ($))",
    "exists": "SELECT id, x FROM t o{i} WHERE EXISTS (SELECT 1 FROM ($) s WHERE s.id = o{i}.id)",
    "scalar": "SELECT id, (SELECT max(s.x) FROM ($) s WHERE s.id = o{i}.id) AS x FROM t o{i}",
    "full join": "SELECT id, coalesce(l.x, t.x) AS x FROM ($) l FULL JOIN t USING (id)",
    "rollup": "SELECT id, max(x) AS x FROM ($) GROUP BY ROLLUP (id) HAVING id IS NOT NULL",
    "distinct sums": "SELECT id, sum(DISTINCT x) + count(DISTINCT id) - 1 AS x FROM ($) GROUP BY id",
    "limit": "SELECT id, x FROM ($) ORDER BY id LIMIT 9",
}
LOOPS = {
    "withColumn": lambda df, i: df.withColumn("x", F.when(F.col("x") > -i, F.col("x")).otherwise(F.col("x") + 1)),
    "withField": lambda df, i: df.withColumn("r", F.col("r").withField("b", F.col("r.b") + 1)),
    "filter": lambda df, i: df.withColumn("x", F.col("x") * 2 - F.col("x")).where(F.col("x") > -i),
    "fillna": lambda df, i: df.fillna(-i).replace(-9, -8),
    "join": lambda df, i: df.join(rows.select("id"), "id", "left"),
    "outer join": lambda df, i: df.join(rows.select("id"), "id", "outer"),
    "union": lambda df, i: df.unionByName(rows.where(F.col("id") == -i)),
    "distinct": lambda df, i: df.dropDuplicates(["id"]),
    "groups": lambda df, i: df.groupBy("id").agg(F.first("x").alias("x"), F.first("r").alias("r")),
    "window": lambda df, i: df.withColumn("x", F.max("x").over(Window.orderBy("id"))),
    "explode": lambda df, i: df.withColumn("x", F.explode_outer(F.array("x"))),
    "sort and limit": lambda df, i: df.orderBy(F.desc("x")).limit(9),
    "repartition": lambda df, i: df.repartition(2, "id").sortWithinPartitions("x").coalesce(1),
    "row ids": lambda df, i: df.withColumn("n", F.monotonically_increasing_id()).where("n >= 0").drop("n"),
    "sample": lambda df, i: df.sample(1.0, seed=i),
    "python": lambda df, i: df.withColumn("x", F.udf(lambda x: x, "long")("x")),
    "checkpoint": lambda df, i: df.join(df.groupBy("id").count(), "id").select(*df.columns).localCheckpoint(),
    "cache": lambda df, i: df.where(F.col("id") > -i).cache(),
}


def nested(form, depth, innermost):
    return reduce(lambda inner, i: form.format(i=i).replace("$", inner, 1), range(1, depth + 1), innermost)


def nodes(frame):
    """Of plans and expressions, before and after physical planning."""
    return len(re.findall(r"\w+[(:#]", frame._explain_string(extended=True)))


def assert_even(name, frame_of):
    depth = DEPTH // 2 if name in SHALLOW else DEPTH
    shallow, deep = frame_of(depth), frame_of(2 * depth)
    assert nodes(deep) <= (5 if name in QUADRATIC else 2.6) * nodes(shallow)
    return deep


@pytest.mark.parametrize("name", EXPRESSIONS)
def test_an_expression(name):
    deep = assert_even(name, lambda n: spark.sql(PLACES["select"].replace("$", nested(EXPRESSIONS[name], n, "x"))))
    assert deep.collect() == [(5,)]


@pytest.mark.parametrize("name", QUERIES)
def test_a_query(name):
    deep = assert_even(name, lambda n: spark.sql(nested(QUERIES[name], n, "SELECT id, x FROM t")))
    assert deep.where("id = 5").collect() == [(5, 5)]


@pytest.mark.parametrize("name", LOOPS)
def test_a_loop(name):
    deep = assert_even(name, lambda n: reduce(LOOPS[name], range(1, n + 1), rows))
    assert deep.where("id = 5").select("x").collect() == [(5,)]


@pytest.mark.parametrize("rounds", [6, 9, 18])
def test_a_filter_is_not_tripled_by_each_round_of_a_loop(rounds):
    filtered = reduce(LOOPS["withColumn"], range(1, rounds + 1), rows).where("x = 5")
    assert nodes(filtered) < 5000
    assert filtered.select("id").collect() == [(5,)]


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("name", ["then", "else", "if", "coalesce"])
def test_200_levels(name, place):
    assert spark.sql(PLACES[place].replace("$", nested(EXPRESSIONS[name], 200, "x"))).collect() == [(5,)]


def test_200_levels_of_with_field():
    def updated(struct):
        return reduce(lambda inner, i: inner.withField(f"f{i % 20}", F.lit(i)), range(200), struct)

    last = rows.where("id = 5")
    assert last.select(updated(F.col("r"))["f19"], F.transform(F.array("r"), updated)[0]["a"]).collect() == [(199, 5)]
    assert last.join(spark.range(4, 7).toDF("k"), updated(F.col("r"))["a"] >= F.col("k")).count() == 2


def test_beyond_the_limit_comes_a_refusal():
    with pytest.raises(PySparkException, match="deep"):
        spark.sql(f"SELECT {nested(EXPRESSIONS['coalesce'], 5000, 'x')} FROM t").collect()
