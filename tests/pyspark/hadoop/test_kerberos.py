"""An application logs in to HDFS and the metastore with the ticket of the shell that starts it."""

import subprocess

import pytest
from engines import clean_environment, firesteel, real_spark, spark_submit
from kerberos import USER, secure_cluster

pytestmark = pytest.mark.long


@pytest.fixture(scope="module", params=["authentication", "privacy"])
def cluster(request, tmp_path_factory):
    with secure_cluster(tmp_path_factory.mktemp("kerberos"), request.param) as cluster:
        yield cluster


@pytest.fixture(params=["ours", "theirs"])
def sql(request, cluster, tmp_path):
    if request.param == "ours":
        engine = firesteel(tmp_path, cluster.login())
    else:
        engine = real_spark(tmp_path, {"spark.driver.extraJavaOptions": cluster.kdc.java_option}, cluster.login())
    with engine as sql:
        yield sql


def test_a_table_belongs_to_the_user_of_the_ticket(cluster, sql, t):
    sql(f"CREATE TABLE {t} (n INT, p STRING) USING parquet PARTITIONED BY (p)")
    sql(f"INSERT INTO {t} VALUES (1, 'a'), (2, 'b')")
    assert sql(f"SELECT * FROM {t}") == [[1, "a"], [2, "b"]]
    assert sql(f"SHOW PARTITIONS {t}") == [["p=a"], ["p=b"]]

    entries = [line.split() for line in cluster.dfs("-ls", "-R", "/warehouse").splitlines() if t in line]
    assert sum(entry[-1].endswith(".parquet") for entry in entries) == 2
    assert {entry[2] for entry in entries} == {USER}


@pytest.mark.parametrize(
    "action", ["sql('SHOW TABLES').collect()", "range(1).write.save('/tmp/t')"], ids=["metastore", "files"]
)
def test_without_a_ticket_the_error_says_how_to_get_one(cluster, action, tmp_path):
    script = tmp_path / "job.py"
    script.write_text(f"from pyspark.sql import SparkSession\nSparkSession.builder.getOrCreate().{action}\n")
    env = clean_environment({**cluster.login(), "KRB5CCNAME": f"FILE:{tmp_path}/missing"})

    command = [*spark_submit(tmp_path), script]
    job = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=30, check=False)
    assert job.returncode != 0
    assert "kinit" in job.stderr, job.stderr


def test_a_keytab_needs_no_ticket(cluster, t, tmp_path):
    env = clean_environment({**cluster.login(), "KRB5CCNAME": f"FILE:{tmp_path}/missing"})
    script = tmp_path / "job.py"
    script.write_text(f"""
from pyspark.sql import SparkSession
spark = SparkSession.builder.enableHiveSupport().getOrCreate()
spark.range(3).write.saveAsTable("{t}")
print(spark.table("{t}").count())
""")

    command = [*spark_submit(tmp_path), f"--principal={USER}", f"--keytab={cluster.kdc.keytab(USER)}", script]
    job = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True, timeout=60, check=False)
    assert job.stdout == "3\n", job.stderr
    assert {line.split()[2] for line in cluster.dfs("-ls", "-R", "/warehouse").splitlines() if t in line} == {USER}
