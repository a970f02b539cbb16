"""Statements that Spark lets go wrong or answers otherwise, so that it cannot be their judge."""

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

first_session = SparkSession.builder.getOrCreate()


def refused(words):
    return pytest.raises(PySparkException, match=words)


def test_xml_that_nobody_could_read_is_not_written(tmp_path):
    with refused("control character"):
        first_session.sql("SELECT char(1) AS text").write.xml(str(tmp_path / "out"), rowTag="row")


def test_cache_table_as_outlasts_the_view_that_it_has_read():
    spark = first_session.newSession()
    spark.range(2).createTempView("source")
    spark.sql("CACHE TABLE kept AS SELECT id, uuid() FROM source")
    spark.range(3).createOrReplaceTempView("source")
    before = spark.table("kept").collect()

    spark.catalog.dropTempView("source")
    assert spark.table("kept").collect() == before


def test_column_arguments_are_not_compared_as_one_column():
    one = first_session.range(1)
    other = first_session.range(2)
    with pytest.raises(ValueError, match="name their tables"):
        first_session.sql("FROM {a} SELECT * WHERE EXISTS (SELECT 1 FROM {b} WHERE {a.id} = {b.id})", a=one, b=other)


@pytest.mark.parametrize(
    ("query", "named"),
    [
        ("SELECT 'a' COLLATE UNICODE_CI", "the collation UNICODE_CI"),
        ("SELECT replace(c, 'a', 'b') FROM $t", "`replace` of a string with a collation"),
        ("SELECT collect_set(c) FROM $t", "`collect_set` of a string with a collation"),
        ("SELECT transform(array(1), x -> c) FROM $t", "`transform` of a string with a collation"),
        ("SELECT c FROM $t GROUP BY ROLLUP (c)", "rollup"),
        ("SELECT CAST(NULL AS ARRAY<STRING COLLATE UTF8_LCASE>)", "inside an array"),
        ("CREATE TABLE collated (c STRING COLLATE UTF8_LCASE) USING delta", "in a table of delta"),
    ],
)
def test_what_would_not_follow_a_collation_is_refused(query, named):
    with refused(named):
        first_session.sql(query.replace("$t", "(SELECT 'A' COLLATE UTF8_LCASE AS c)")).collect()
