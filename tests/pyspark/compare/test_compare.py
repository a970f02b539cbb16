"""`firesteel.compare` on the engine. `tests/tests/cluster/compare.rs` has the command."""

import json
import math
import random
from collections import Counter

import pytest
from firesteel.compare import report
from firesteel.compare.comparison import CompareOptions, compare_tables
from firesteel.compare.results import Tolerance
from firesteel.own_command import CommandError
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

ORDERS = "SELECT id, id % 7 AS shop, concat('item-', id % 50) AS item, id / 7D AS amount FROM range(2000)"


@pytest.fixture(scope="module")
def spark():
    return SparkSession.builder.getOrCreate()


@pytest.fixture
def compare(spark):
    """Takes queries or DataFrames."""

    def run(a, b, **options):
        for name, table in [("a", a), ("b", b)]:
            (spark.sql(table) if isinstance(table, str) else table).createOrReplaceTempView(name)
        return compare_tables(spark, "a", "b", CompareOptions(**options))

    return run


@pytest.fixture
def compare_files(spark, tmp_path):
    """Takes the files of each side by name."""

    def run(a, b, **options):
        for side, files in [("a", a), ("b", b)]:
            for name, text in files.items():
                (tmp_path / side / name).parent.mkdir(parents=True, exist_ok=True)
                (tmp_path / side / name).write_text(text)
        return compare_tables(spark, f"{tmp_path}/a", f"{tmp_path}/b", CompareOptions(**options))

    return run


def counts(comparison):
    rows = comparison.rows
    return rows.equal, rows.changed, rows.only_in_a.rows, rows.only_in_b.rows


@pytest.mark.parametrize("key", [[], ["ID"]])
def test_a_changed_a_missing_and_a_doubled_row(compare, key):
    changed = f"""
        SELECT id, shop, if(id = 5, 'other', item) AS item, amount * (1 + 1e-14) AS amount FROM ({ORDERS})
        WHERE id NOT IN (6, 7)"""
    changed += f" UNION ALL SELECT * FROM ({ORDERS}) WHERE id = 7" * 2
    found = compare(ORDERS, changed, key=key)

    assert (found.verdict, counts(found)) == ("different", (1998, 1, 1, 1))
    [column] = found.rows.columns
    [example] = column.examples
    assert (column.name, example.key["id"], example.a, example.b) == ("item", "5", "item-5", "other")
    assert found.rows.only_in_a.examples[0]["id"] == "6"
    assert (found.rows.only_in_b.examples[0]["id"], found.rows.only_in_b.duplicates) == ("7", 1)


@pytest.mark.parametrize("seed", range(3))
def test_random_multisets_are_counted_as_python_counts_them(spark, compare, seed):
    chance = random.Random(seed)
    values = [[None, 1, 2], [None, "", "a"], [None, 0.0, 0.5, 1.0, 1.000001, -3e8, math.inf]]
    a, b = ([tuple(map(chance.choice, values)) for _ in range(chance.randrange(150))] for _ in "ab")
    noisy = [(n, s, x and x * (1 + chance.uniform(-1e-11, 1e-11))) for n, s, x in b]
    found = compare(*[spark.createDataFrame(rows, "n int, s string, x double") for rows in (a, noisy)])

    equal, changed, only_in_a, only_in_b = counts(found)
    assert equal == (Counter(a) & Counter(b)).total()
    assert (equal + changed + only_in_a, equal + changed + only_in_b) == (len(a), len(b))


def test_a_column_is_named_although_rows_are_duplicates(compare):
    rows = "SELECT id % 9 AS shop, id % 3 AS kind, {} AS loaded FROM range(90)"
    found = compare(rows.format(1), rows.format(2))

    assert (counts(found), [column.name for column in found.rows.columns]) == ((0, 90, 0, 0), ["loaded"])


def test_very_many_copies_of_a_row_are_counted(compare):
    assert counts(compare("SELECT 1 AS n FROM range(25003)", "SELECT 1 AS n FROM range(2)")) == (2, 0, 25001, 0)


@pytest.mark.parametrize(
    ("a", "b", "verdict"),
    [
        ("map(1, 'a', 2, 'b')", "map(2, 'b', 1, 'a')", "same"),
        ("array(map(1, 0.3D, 2, 1D))", "array(map(2, 1D, 1, 0.1D + 0.2D))", "same"),
        ("named_struct('a.b', array(0.3D, NULL))", "named_struct('a.b', array(0.1D + 0.2D, NULL))", "same"),
        ("array(double('NaN'), -0D, 0.3D)", "array(double('NaN'), 1e-15D, 0.1D + 0.2D)", "same"),
        ("1F", "1.0000001F", "same"),
        ("""parse_json('{"a": 1, "b": 2}')""", """parse_json('{"b": 2, "a": 1}')""", "same"),
        ("4000000001D", "4000000001.000001D", "same"),
        ("1e17D", "1.00000000000001e17D", "same"),
        ("1D", "1.00000001D", "different"),
        ("4000000001D", "4000000004D", "different"),
        ("array(-9007199254740990D)", "array(-9007199254740991D)", "different"),
        ("16000001F", "16000002F", "different"),
        ("123456789.01D", "123456789.02D", "different"),
        ("12345678905.23D", "12345678909.23D", "different"),
        ("1700000001.123D", "1700000002.123D", "different"),
        ("12345678905.23D", "12345678905.230001D", "same"),
        ("double('NaN')", "1D", "different"),
        ("double('Infinity')", "1e308D", "different"),
        ("array(1D)", "array(1D, NULL)", "different"),
        ("array(1, 2)", "array(2, 1)", "different"),
        ("array(array(1), array(2))", "array(array(1, 2), array())", "different"),
        ("named_struct('x', double(NULL))", "CAST(NULL AS STRUCT<x: DOUBLE>)", "different"),
        ("12345678901234.56", "12345678901234.57", "different"),
        ("string(NULL)", "''", "different"),
        ("X'00'", "X'0000'", "different"),
    ],
)
def test_values(compare, a, b, verdict):
    found = compare(f"SELECT 1 AS id, {a} AS v", f"SELECT 1 AS id, {b} AS v")
    assert (found.schema, found.verdict) == ([], verdict)
    assert [column.name for column in found.rows.columns] == ([] if verdict == "same" else ["v"])


def test_the_tolerance_is_the_users(compare):
    a = "SELECT id / 7D AS x, id % 3 / 3D AS y FROM range(500)"
    b = f"SELECT x * (1 + 1e-5) AS x, y * (1 - 1e-5) AS y FROM ({a})"
    assert compare(a, b, tolerance=Tolerance(1e-4, 0)).rows.within_tolerance == 499
    assert compare("SELECT 0.3D AS x", "SELECT 0.1D + 0.2D AS x", tolerance=Tolerance(0, 0)).verdict == "different"


@pytest.mark.parametrize(
    ("variation", "a", "b", "verdict"),
    [
        ("only_clock", "now()", "now() - INTERVAL 3 HOURS", "same"),
        ("only_clock", "if(id = 1, NULL, now())", "now()", "different"),
        ("only_clock", "now() - INTERVAL 1 YEAR", "now()", "incomplete"),
        ("only_random", "rand()", "rand()", "same"),
        ("only_random", "uuid()", "uuid()", "same"),
        ("only_random", "rand() + 1", "rand()", "different"),
        ("clock", "concat(id, ' at noon')", "concat(id, ' at noon')", "same"),
        ("clock", "concat(id, ' at noon')", "concat(id * 100, ' at night')", "incomplete"),
        ("random", "id + rand()", "id + rand()", "incomplete"),
        ("element_order", "array(id, 7)", "array(7, id)", "same"),
        ("element_order", "array(id, 7)", "array(8, id)", "different"),
    ],
)
def test_a_column_that_varies_is_left_out_only_if_it_holds_nothing_else(compare, variation, a, b, verdict):
    rows = "SELECT id, {} AS v FROM range(3)"
    found = compare(rows.format(a), rows.format(b), variations={"v": variation})

    assert found.verdict == verdict
    assert ("pass --ignore v." in report.as_text(found)) == (verdict == "incomplete")
    assert compare(rows.format(a), rows.format(b), variations={"v": variation}, ignore=["v"]).verdict == "same"


def test_a_column_that_varies_hides_no_difference_of_another(compare):
    rows = "SELECT id * {} AS id, id + rand() AS v FROM range(3)"
    assert compare(rows.format(1), rows.format(2), variations={"v": "random"}).verdict == "different"
    assert (
        compare("SELECT rand() v", "SELECT rand() v FROM range(2)", variations={"v": "random"}).verdict == "different"
    )


def test_schemas_differ_and_the_rest_is_compared(compare):
    a = "SELECT 1 AS `n.1`, 2 AS Id, array(1) AS list, 4 AS old, now() AS loaded"
    b = "SELECT 2 AS id, 1L AS `n.1`, array('1') AS list, 5 AS new, DATE'2020-01-01' AS loaded"
    found = compare(a, b, ignore=["LOADED"])

    assert found.schema == [
        "The column n.1 is int in A and bigint in B.",
        "The column Id is spelt id in B.",
        "The column list is array<int> in A and array<string> in B.",
        "Only A has the column old.",
        "Only B has the column new.",
        "B has its columns in another order: Id, n.1.",
    ]
    assert [column.name for column in found.not_compared] == ["list", "loaded"]
    assert (found.verdict, counts(found)) == ("different", (1, 0, 0, 0))


@pytest.mark.parametrize("format_name", ["parquet", "csv", "json", "delta"])
def test_files_are_read_in_their_format(spark, tmp_path, format_name):
    noisy = spark.sql(f"SELECT id, shop, item, amount * (1 + 1e-14) AS amount FROM ({ORDERS})")
    options = {"header": "true"} if format_name == "csv" else {}
    for name, frame in [("a", spark.sql(ORDERS)), ("b", noisy.repartition(2))]:
        frame.write.save(f"{tmp_path}/{name}", format_name, partitionBy=["shop"], **options)
    found = compare_tables(spark, f"{tmp_path}/a", f"{tmp_path}/b", CompareOptions())

    assert (found.verdict, found.a.format, counts(found)) == ("same", format_name, (2000, 0, 0, 0))


def test_partition_columns_are_compared(spark, tmp_path):
    rows = spark.sql("SELECT 1 AS id, 2 AS day")
    rows.write.partitionBy("day").save(f"{tmp_path}/a", "delta")
    rows.write.parquet(f"{tmp_path}/b")

    found = compare_tables(spark, f"{tmp_path}/a", f"{tmp_path}/b", CompareOptions())
    assert found.schema == ["A is partitioned by day, and B is not partitioned."]


@pytest.mark.parametrize(
    ("a", "b", "verdict"),
    [
        ({"0.csv": "id;n\n1;a,b\n2;c\n"}, {"0.csv": "id;n\n2;c\n", "1.csv": "id;n\n1;a,b\n", "2.csv": ""}, "same"),
        ({"0.csv": '1,"two\nlines"\n'}, {"0.csv": '1,"two\nlines"\n'}, "same"),
        ({"_SUCCESS": ""}, {"0.json": ""}, "same"),
        ({"_SUCCESS": ""}, {"0.json": '{"a": 1}'}, "different"),
        ({"0.csv": "zip\n007\n"}, {"0.csv": "zip\n7\n"}, "different"),
        ({"0.csv": "12345678901234.56\n"}, {"0.csv": "12345678901234.57\n"}, "different"),
        ({"0.csv": "1\n"}, {"0.csv": "1\n", "1.csv": "1\n"}, "different"),
        ({"0.json": '{"n": 123456789012345678901}'}, {"0.json": '{"n": 123456789012345678902}'}, "different"),
    ],
)
def test_text_files(compare_files, a, b, verdict):
    assert compare_files(a, b).verdict == verdict


@pytest.mark.parametrize(
    ("a", "options", "words"),
    [
        ({"0.csv": "1,a\n2,b,hidden\n"}, {}, "does not fit its columns"),
        ({"0.csv": "1,a\n", "more/1.csv": "2,b\n"}, {}, "no partition"),
        ({"000000_0": "1,a\n"}, {}, "does not tell its format"),
        ({}, {}, "neither a path nor a table"),
        ({"0.csv": "1,a\n"}, {"key": ["c0"]}, "--key names c0"),
        ({"0.csv": "1,a\n"}, {"ignore": ["_c0", "_c1"]}, "no column is left"),
    ],
)
def test_what_cannot_be_read_whole_gets_no_verdict(compare_files, a, options, words):
    with pytest.raises((CommandError, PySparkException), match=words):
        compare_files(a, {"0.csv": "1,a\n"}, **options)


def test_the_reports_keep_text_as_text_and_show_the_difference(spark, compare):
    long = "x" * 100
    rows = [[(1, f"{long}<b>\x1b[2J")], [(1, f"{long}<b>\u00a0")]]
    found = compare(*[spark.createDataFrame(side, "id int, `<i>` string") for side in rows])

    assert report.as_text(found).endswith("  1   …xxxxxxx<b>\\x1b[2J  …xxxxxxx<b>\\xa0\n")
    assert "&lt;i&gt; differs in 1 row" in report.as_page(found)
    assert "<b>" not in report.as_page(found)
    assert (
        json.loads(report.as_json(found))["comparisons"][0]["rows"]["columns"][0]["examples"][0]["a"] == rows[0][0][1]
    )
