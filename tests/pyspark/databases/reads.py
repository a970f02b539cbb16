"""Reading, in each way that Spark's users write it."""

import database
from checks import KIND, fails, plan, read, rows, run, same, server, spark, sql, stored, write

server("CREATE TABLE people (id int PRIMARY KEY, name varchar(20), born date, score bigint)")
PEOPLE = [(1, "Ada"), (2, "ada"), (3, None), (40, "O'Neil"), (-5, "")]
server(
    "INSERT INTO people VALUES (1, 'Ada', '1990-01-01', 10), (2, 'ada', '1995-06-01', 20), (3, NULL, NULL, NULL),"
    " (40, 'O''Neil', '2001-01-01', 5), (-5, '', '1980-01-01', 1)"
)


def names(frame):
    same(rows(frame.select("id", "name")), sorted(PEOPLE, key=repr))


def test_tables_queries_and_partitions():
    login = database.credentials()
    names(read("PEOPLE" if KIND == "postgresql" else "people", driver="any.Driver", fetchsize=10))
    names(read(query="SELECT * FROM people -- all of them"))
    names(read("(SELECT id, name FROM people) p"))
    names(read(query="SELECT * FROM p", prepareQuery="WITH p AS (SELECT * FROM people)"))
    names(spark.read.jdbc(database.URL, "people", properties=login))
    names(spark.read.jdbc(database.URL, "people", "score", 2, 12, 4, properties=login))
    names(spark.read.jdbc(database.URL, "people", predicates=["id < 2", "id >= 2 OR id IS NULL"], properties=login))
    dates = read("people", partitionColumn="born", lowerBound="1985-01-01", upperBound="2000-01-01", numPartitions=3)
    names(dates)
    assert "splits=3" in plan(dates), plan(dates)
    same(spark.read.jdbc(database.URL, "people", predicates=["id < 3", "id < 2"], properties=login).count(), 5)


def test_the_database_filters_limits_and_aggregates():
    people = read("people")
    for frame, sent, expected in [
        (people.filter("id > 1 AND name = 'ada'").select("id"), "> (1)", [(2,)]),
        (people.filter("name <> 'ada'").select("id"), "!=", [(-5,), *[(1,)] * (KIND != "mariadb"), (40,)]),
        (people.filter("id = 2").select("score").limit(1), "LIMIT 1", [(20,)]),
        (people.filter("id > 0").selectExpr("count(*)", "max(id)", "sum(id)"), "count(*)", [(4, 40, 46)]),
        (people.filter("id < 3").groupBy("id").count(), "GROUP BY", [(-5, 1), (1, 1), (2, 1)]),
        (people.filter("score < 15").selectExpr("count(score)", "min(id)"), "min(", [(3, -5)]),
        (people.selectExpr("sum(score)"), "score" if KIND == "sqlite" else "sum(", [(36,)]),
        (people.filter("id > 99").selectExpr("count(name)", "sum(id)"), "sum(", [(0, None)]),
    ]:
        assert sent in plan(frame).partition("query=")[2], plan(frame)
        same(rows(frame), expected)
    assert "WHERE" not in plan(read("people", pushDownPredicate=False).filter("id > 1"))


def test_a_large_table_is_split_by_itself_and_read_in_one_snapshot():
    count = 40_000
    write(
        spark.range(count).selectExpr("id", "repeat(md5(string(id)), 20) AS text", "0 AS version"), "large", keys="id"
    )
    server({"postgresql": "ANALYZE large", "mariadb": "ANALYZE TABLE large", "sqlite": "ANALYZE"}[KIND])
    large = read("large", pushDownAggregate=False)
    # Only PostgreSQL's splits share a snapshot.
    for frame in [large, read("large", numPartitions=4)]:
        assert ("splits=1," in plan(frame)) == (KIND != "postgresql"), plan(frame)
    same(rows(large.selectExpr("count(DISTINCT id)", "count(*)", "sum(length(text))")), [(count, count, count * 640)])
    if KIND != "postgresql":
        return

    def change_all(batches):
        for batch in batches:
            import psycopg

            with psycopg.connect(url, **login) as other:
                other.execute("LOCK large IN SHARE ROW EXCLUSIVE MODE; UPDATE large SET version = 1 WHERE version = 0")
            yield batch

    url, login = database.URL.removeprefix("jdbc:"), database.credentials()
    both = large.select("version").union(read("large").select("version"))
    same(rows(both.mapInArrow(change_all, "version int").groupBy("version").count()), [(0, 2 * count)])
    same(stored("large", "DISTINCT version"), [(1,)])


def test_tables_and_views_using_jdbc():
    options = ", ".join(f"{name} '{value}'" for name, value in database.options("people").items())
    spark.sql(f"CREATE TEMPORARY VIEW viewed USING org.apache.spark.sql.jdbc OPTIONS ({options})")
    spark.sql(f"CREATE TABLE declared USING jdbc OPTIONS ({options})")
    spark.sql("CREATE TABLE some (name STRING, id BIGINT) USING jdbc OPTIONS (connection 'db', dbtable 'people')")
    for table in ["viewed", "declared", "some"]:
        names(spark.table(table))
    same(spark.table("some").schema.simpleString(), "struct<name:string,id:bigint>")
    spark.sql("INSERT INTO viewed (id, name) VALUES (7, 'new')")
    spark.sql("INSERT INTO declared VALUES (8, 'new', NULL, 1)")
    same(sql("DELETE FROM declared WHERE name = 'new'"), [(2,)])
    spark.sql("DROP TABLE declared")
    names(read("people"))


def test_a_database_is_a_catalog():
    spark.conf.set("spark.sql.catalog.bank", "org.apache.spark.sql.execution.datasources.v2.jdbc.JDBCTableCatalog")
    for option, value in database.options().items():
        spark.conf.set(f"spark.sql.catalog.bank.{option}", value)
    schema = {"postgresql": "public", "mariadb": "test", "sqlite": "main"}[KIND]
    names(spark.table(f"bank.{schema}.People"))
    names(spark.table("db.people"))
    assert (schema,) in sql("SHOW NAMESPACES IN bank")
    assert "people" in [name for _, name, _ in sql(f"SHOW TABLES IN bank.{schema}")]
    spark.sql(f"CREATE TABLE bank.{schema}.made (id INT, note VARCHAR(5)) TBLPROPERTIES (keys = 'id')")
    spark.sql("INSERT INTO db.made VALUES (1, 'a')")
    fails(lambda: spark.sql("INSERT INTO db.made VALUES (1, 'b')"), "onConflict")
    spark.sql("ALTER TABLE db.made ADD COLUMN more INT")
    spark.sql("ALTER TABLE db.made RENAME COLUMN note TO remark")
    spark.sql("CREATE TABLE db.copied AS SELECT id + 1 AS id, remark FROM db.made")
    spark.table("db.copied").writeTo("db.made").append()
    same(stored("made"), [(1, "a", None), (2, "a", None)])
    spark.sql("USE db")
    spark.sql("TRUNCATE TABLE made")
    same(stored("made"), [])
    spark.sql("DROP TABLE made")
    fails(lambda: spark.table("made").collect(), "TABLE_OR_VIEW_NOT_FOUND")
    spark.sql("USE spark_catalog.default")


def test_mistakes_are_named():
    fails(lambda: read("peopel").collect(), "peopel", "did you mean", "people")
    fails(lambda: read("people; DROP TABLE people").collect(), "no table's name")
    fails(lambda: read(query="SELECT 1) a; DROP TABLE people; SELECT * FROM (SELECT 1").collect())
    fails(lambda: read("people", partitionColumn="id").collect(), "go together")
    fails(lambda: read("people", numPartition=2).collect(), "did you mean numPartitions")
    fails(lambda: read("people", customSchema="name INT").collect(), "column name", "INT")
    fails(lambda: read("people", url="jdbc:oracle:thin:@h").collect(), "JDBC driver")
    names(read("people"))


run(globals())
