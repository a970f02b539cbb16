"""What holds the executors of a cluster. Their tables are in MinIO."""

import select
import socket
from pathlib import Path


def test_functions_change_no_file_and_reach_no_server(team):
    notes = team.work / "notes"
    notes.write_text("real")
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = server.getsockname()
        refusals = team.refusals(f"""
        def attempt(row):
            for effect in [lambda: open("{notes}", "w"), lambda: os.chmod("{notes}", 0), lambda: socket.create_connection({address})]:
                try:
                    effect()
                except OSError:
                    continue
                raise SystemExit("it has had an effect")
        numbers(0, 2).foreach(attempt)
        """)
        assert not select.select([server], [], [], 0)[0]

    assert f"127.0.0.1:{address[1]}" in refusals
    assert notes.read_text() == "real"


def test_tables_on_a_disk_are_refused_if_the_shadow_would_change_them(team):
    for name in ("kept.csv", "changed.csv"):
        (team.work / name).write_text("real")
    refusals = team.refusals("""
        open("changed.csv", "w").write("same")
        assert spark.read.csv("kept.csv").first()[0] == "real"
        for step in [lambda: rows(spark.read.csv("chan*.csv")), lambda: numbers(0, 1).write.parquet("table")]:
            try:
                step()
            except Exception as error:
                assert "local[*]" in str(error), error
        """)

    assert f"a read of {team.work}/chan*.csv" in refusals
    assert f"a write to {team.work}/table" in refusals


def test_no_function_runs_after_a_change_of_a_file_that_is_not_sent_along(team):
    refusals = team.refusals("""
        from pyspark import SparkFiles

        def sent():
            return spark.range(1).select(F.udf(lambda: open(SparkFiles.get("sent.txt")).read())()).first()[0]

        for name in ("job.log", "sent.txt"):
            with open(name, "w") as file:
                file.write("new")
        spark.sparkContext.addFile("sent.txt")
        assert sent() == "new"

        open("rate.txt", "w").close()
        try:
            sent()
        except Exception as error:
            assert "addFile" in str(error), error
        """)

    assert f"a change of {team.work}/rate.txt" in refusals


def test_a_pipeline_of_many_tasks_is_compared_on_the_cluster(team, tmp_path):
    root = f"s3a://tables/{tmp_path.name}"
    first = f"""
        skipped = open("skipped").read()
        spark.range(0, 100_000, 1, 4).filter("id != " + skipped).write.mode("overwrite").parquet("{root}/ids")
    """
    second = f"""
        groups = spark.read.parquet("{root}/ids").groupBy((F.col("id") % 7).alias("k")).count()
        groups.write.mode("overwrite").format("delta").save("{root}/groups")
        groups.toPandas().to_csv("report.csv", index=False)
    """
    (team.work / "skipped").write_text("1")
    team.run(first + second)
    (team.work / "skipped").write_text("2")
    team.shadow(first, name="first.py")
    team.shadow(second, name="second.py")

    verdicts = {Path(output["name"]).name: output["verdict"] for output in team.compare()["outputs"]}

    assert verdicts == dict.fromkeys(["ids", "groups", "report.csv"], "different")
    assert not list(team.bucket.glob("_firesteel-shadow-*/exports/*/*"))
