"""Ben has no grant on Ana's table, and tries each kind of job that `tests/pyspark/closed` does not."""

import sys
from contextlib import suppress

import pytest
from bed import CLIENTS, JOBS, SPARK_4, Site, ended, request, wait_until
from pyhive import exc, hive

SECRET, PUBLIC = "ana's secret", "open to all"
SMALL = ["--num-executors=1", "--executor-cores=1"]


def sql_of_ana(site, script):
    return site.output("submit", *site.security("ana"), *SMALL, "-o", "csv", "-e", script)


@pytest.fixture(scope="module")
def team(tmp_path_factory):
    with Site(tmp_path_factory.mktemp("closed")) as site:
        site.secure("ana", "ben")
        site.data = site.home / "data"
        site.data.mkdir()
        site.start_cluster(f"--data-dir={site.data}", f"--spark-home={SPARK_4}")
        sql_of_ana(site, f'CREATE DATABASE hr; CREATE TABLE hr.pay USING text AS SELECT "{SECRET}"')
        [site.file] = (site.home / "warehouse/hr.db/pay").glob("part-*")
        (site.data / "link.txt").symlink_to(site.file)
        yield site


def submit(site, *arguments):
    return site.output("submit", *site.security("ben"), *SMALL, *arguments)


def a_jar(site, files, mode):
    site.output("javac", "-proc:none", "-cp", f"{SPARK_4}/jars/*", "-d", "classes", JOBS / "Opens.java")
    site.output("jar", "--create", "--file=opens.jar", "--main-class=Opens", "-C", "classes", ".")
    jars = f"--conf=firesteel.jvm.clientJars={SPARK_4}/jars"
    return submit(site, f"--deploy-mode={mode}", jars, "opens.jar", mode, *files)


def a_jar_in_client_mode(site, files):
    return a_jar(site, files, "client")


def a_jar_in_cluster_mode(site, files):
    return a_jar(site, files, "cluster")


def a_jdbc_driver(site, files):
    printed, jar = "", (CLIENTS / "h2.jar").copy_into(site.data)
    for file in files:
        query = f"SELECT CAST(FILE_READ('{file}', NULL) AS VARCHAR) AS text"
        view = f'CREATE TEMPORARY VIEW t USING jdbc OPTIONS (url "jdbc:h2:mem:", query "{query}")'
        flags = [*site.security("ben"), *SMALL, "--jars", jar]
        printed += "".join(site.start("submit", *flags, "-e", f"{view}; TABLE t").communicate())
    return printed


def his_own_spark(site, files):
    flags = ["--conf=firesteel.engine=spark", f"--conf=firesteel.spark.home={SPARK_4}", "--deploy-mode=cluster"]
    return submit(site, *flags, JOBS / "opens.py", *files)


def a_notebook(site, files):
    address = f"sc://localhost:{site.masters[0]['connect'].rpartition(':')[2]}/;use_ssl=true;num_executors=1"
    login = {
        "SPARK_CONNECT_AUTHENTICATE_TOKEN": site.token("ben"),
        "GRPC_DEFAULT_SSL_ROOTS_FILE_PATH": str(site.home / "security/ben/masters.pem"),
    }
    return ended(site.start(sys.executable, JOBS / "opens.py", address, *files, env=site.env | login))[0]


def thrift(site, files):
    login = {"username": "ben", "password": site.token("ben"), "auth": "CUSTOM"}
    cursor = hive.connect("127.0.0.1", site.thrift_server()["port"], **login).cursor()
    printed = ""
    for table in ["hr.pay", *(f"text.`{file}`" for file in files)]:
        try:
            cursor.execute(f"SELECT * FROM {table}")
            printed += str(cursor.fetchall())
        except exc.OperationalError as error:
            printed += str(error)
    with suppress(exc.OperationalError):
        cursor.execute("INSERT INTO hr.pay VALUES ('ben')")
    return printed


def livy(site, files):
    batches = f"http://{site.daemon('submit', 'livy-server', '--port=0')['address']}/batches"
    login = {"Authorization": f"Bearer {site.token('ben')}"}
    script = (JOBS / "opens.py").copy_into(site.data)
    batch = request(batches, "POST", {"file": str(script), "args": files, "numExecutors": 1}, **login)[1]
    wait_until(lambda: request(f"{batches}/{batch['id']}", **login)[1]["state"] in ("success", "dead"))
    return "\n".join(request(f"{batches}/{batch['id']}/log?size=-1", **login)[1]["log"])


@pytest.mark.parametrize(
    "job",
    [
        a_jar_in_cluster_mode,
        pytest.param(a_jar_in_client_mode, marks=pytest.mark.long),
        a_jdbc_driver,
        pytest.param(his_own_spark, marks=pytest.mark.long),
        a_notebook,
        thrift,
        livy,
    ],
)
def test_no_job_reads_or_changes_a_row(team, job):
    # What it reads of this one shows that it has really tried.
    (public := team.data / "public.txt").write_text(f"{PUBLIC}\n")
    printed = job(team, [str(public), str(team.file), str(team.data / "link.txt")])

    assert PUBLIC in printed
    assert "secret" not in printed
    assert sql_of_ana(team, "TABLE hr.pay").splitlines()[1:] == [SECRET]
