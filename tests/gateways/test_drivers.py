"""Databases through their JDBC drivers."""

import os
import signal
from pathlib import Path

import pytest
from bed import CLIENTS, JOBS, SPARK_4, ended, expected, wait_until
from reaper import process_tree

JARS = {
    "derby": ",".join(map(str, sorted(SPARK_4.glob("jars/derby*.jar")))),
    "h2": CLIENTS / "h2.jar",
    "postgresql": CLIENTS / "postgresql.jar",
}


def url(site, name):
    of_files = {"derby": f"jdbc:derby:{site.home}/data;create=true", "h2": f"jdbc:h2:{site.home}/data"}
    return of_files.get(name) or os.environ["DATABASE_URL"]


@pytest.mark.parametrize("name", [pytest.param("derby", marks=pytest.mark.long), "h2"])
def test_an_embedded_database_has_sparks_rows_and_types(site, name):
    job = [JOBS / "drivers.py", name, url(site, name)]
    assert site.output("spark-submit", "--master=local[2]", "--jars", JARS[name], *job) == expected(f"{name}.txt")


def test_the_jvm_compiles_no_source_from_the_temporary_directory(site):
    shared = site.home / "tmp"
    shared.mkdir()
    (shared / "Math.java").write_text("class Math {}")
    site.env["TMPDIR"] = str(shared)

    view = f"CREATE TEMPORARY VIEW t USING jdbc OPTIONS (url '{url(site, 'h2')}', query 'SELECT 7 AS n')"
    assert site.output("spark-sql", "--master=local", "--jars", JARS["h2"], "-e", f"{view}; SELECT * FROM t") == "7\n"


@pytest.mark.long
def test_the_jvms_zone_and_properties_count_as_in_spark(site):
    flags = ["--driver-java-options", "-Duser.timezone=America/New_York -Dteam='big data'"]
    job = ["--driver-class-path", JARS["h2"], JOBS / "zones.py", url(site, "h2")]
    assert site.output("spark-submit", "--master=local[2]", *flags, *job) == expected("zones.txt")
    assert site.output("spark-sql", "--master=local", *flags, "-e", "SELECT current_timezone()") == "America/New_York\n"


@pytest.mark.long
def test_stored_times_are_in_the_zone_of_the_jvm_that_would_run_the_tasks(site):
    job = JOBS / "wall_clock.py"
    of_driver = "--driver-java-options=-Duser.timezone=America/New_York"
    of_executors = "--conf=spark.executor.extraJavaOptions=-Duser.timezone=Asia/Tokyo"
    assert site.output("spark-submit", "--master=local[2]", job, "write") == "UTC 12 12\n"
    assert site.output("spark-submit", "--master=local[2]", of_driver, of_executors, job) == "America/New_York 16 16\n"

    site.start_cluster()
    master = f"--master={site.url}"
    assert site.output("spark-submit", master, of_driver, job) == "America/New_York 12 12\n"
    assert site.output("spark-submit", master, of_driver, of_executors, job) == "America/New_York 3 3\n"


@pytest.mark.long
def test_a_jar_with_no_predicate_reads_no_row(site):
    site.output("javac", "-proc:none", "-cp", f"{SPARK_4}/jars/*", "-d", "classes", JOBS / "Predicates.java")
    site.output("jar", "--create", "--file=job.jar", "--main-class=Predicates", "-C", "classes", ".")
    flags = ["--master=local[2]", f"--conf=firesteel.jvm.clientJars={SPARK_4}/jars", "--jars", JARS["h2"]]
    assert site.output("spark-submit", *flags, "job.jar", url(site, "h2")) == "4\n0\n"


@pytest.mark.long
def test_executors_read_postgresql_through_its_jar(site):
    site.start_cluster()
    site.env |= {name: os.environ[name] for name in ("DATABASE_USER", "DATABASE_PASSWORD_FILE")}
    job = [JOBS / "drivers.py", "postgresql", url(site, "postgresql")]
    flags = [f"--master={site.url}", "--num-executors=2", "--jars", JARS["postgresql"]]
    assert site.output("spark-submit", *flags, *job) == expected("postgresql.txt")


@pytest.mark.long
@pytest.mark.parametrize("name", ["derby", "h2"])
def test_a_killed_write_leaves_the_old_table(site, name):
    def start(step):
        job = [JOBS / "interrupted_write.py", url(site, name), step]
        return site.start("spark-submit", "--master=local[2]", "--jars", JARS[name], *job)

    def size():
        return sum(path.stat().st_size for path in Path(site.home).rglob("*") if path.suffix in (".db", ".dat"))

    ended(start("make"))
    before = size()
    with start("replace") as process:
        wait_until(lambda: process.poll() is not None or size() > before + (3 << 20))
        for member in process_tree(process.pid):
            os.kill(member.pid, signal.SIGKILL)
        assert process.wait() == -signal.SIGKILL, process.stderr.read()
    assert ended(start("count"))[0] == "3\n"


def test_a_missing_driver_is_named_and_its_password_is_not(site):
    job = [JOBS / "interrupted_write.py", "jdbc:oracle:thin:scott/dummy@127.0.0.1:1/x", "count"]
    _, said = ended(site.start("spark-submit", "--master=local[2]", *job), 1)
    assert "jdbc:oracle without its JDBC driver" in said and "--jars" in said and "dummy" not in said, said


@pytest.mark.long
def test_a_table_that_others_refer_to_is_not_replaced(site):
    (site.home / "job.py").write_text(f"""
import contextlib
from pyspark.sql import SparkSession

spark, url = SparkSession.builder.getOrCreate(), "{url(site, "h2")}"
tables = "CREATE TABLE parents (id SMALLINT PRIMARY KEY) AS SELECT 7; CREATE TABLE children (id SMALLINT REFERENCES parents)"
spark.read.jdbc(url, "parents", properties={{"sessionInitStatement": tables}})
with contextlib.suppress(Exception):
    spark.range(3).write.jdbc(url, "parents", "overwrite")
    print("replaced")
print(spark.read.jdbc(url, "parents").where("id < 100000").collect())
""")
    assert site.output("spark-submit", "--master=local[2]", "--jars", JARS["h2"], "job.py") == "[Row(ID=7)]\n"


def test_truncate_changes_no_other_table(site):
    (site.home / "job.py").write_text(
        f"""
from pyspark.sql import SparkSession

spark, url = SparkSession.builder.getOrCreate(), "{url(site, "h2")}"
tables = """
        + '''"""
    CREATE SCHEMA shop;
    CREATE TABLE customers (id BIGINT PRIMARY KEY) AS VALUES 1, 2;
    CREATE TABLE shop."Clerks" (id BIGINT PRIMARY KEY) AS VALUES 1, 2;
    CREATE TABLE shop.customers (id BIGINT PRIMARY KEY) AS VALUES 1, 2;
    CREATE TABLE orders (customer BIGINT REFERENCES customers ON DELETE CASCADE,
        clerk BIGINT REFERENCES shop."Clerks" ON DELETE SET NULL) AS VALUES (1, 1), (2, 2)"""
spark.read.jdbc(url, "orders", properties={"sessionInitStatement": tables})
for table in ["customers", 'shop."Clerks"', "shop.customers"]:
    try:
        spark.range(1, 4).write.jdbc(url, table, "overwrite", {"truncate": "true"})
    except Exception as error:
        assert "cannot be truncated" in str(error), error
    print(spark.read.jdbc(url, table).count(), end=" ")
print(list(map(tuple, spark.read.jdbc(url, "orders").collect())))
'''
    )
    printed = site.output("spark-submit", "--master=local[2]", "--jars", JARS["h2"], "job.py")
    assert printed == "2 2 3 [(1, 1), (2, 2)]\n"
