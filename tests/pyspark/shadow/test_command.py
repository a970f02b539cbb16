"""What holds a job's own code, and what `firesteel compare DIR` says."""

import socket

import pytest


@pytest.fixture
def server():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield listener


def was_reached(listener):
    listener.setblocking(False)
    try:
        listener.accept()
    except BlockingIOError:
        return False
    return True


def verdicts_of(report):
    return {output["name"].rpartition("/")[2]: output["verdict"] for output in report["outputs"]}


def test_files_of_scripts_functions_and_subprocesses(team):
    for name in ("notes", "doomed"):
        (team.work / name).write_text("real\n")
    job = """
        import subprocess
        here = os.getcwd()
        open("notes", "a").write("script ")
        numbers(0, 1).foreach(lambda row: open(here + "/notes", "a").write("task "))
        subprocess.run("rm doomed; chmod 600 notes; echo shell >> notes", shell=True, check=True)
        numbers(0, 3).toPandas().to_csv("report.csv")
        print(open("notes").read(), os.path.exists("doomed"))
        stalling(numbers(0, 1)).write.parquet("last")
    """
    team.prove(job, ["last", "report.csv"])


def test_own_code_reaches_no_server_and_each_attempt_is_reported(team, server):
    port = server.getsockname()[1]
    with socket.socket(socket.AF_UNIX) as local:
        local.bind(str(team.work / "db.sock"))
        local.listen()
        refusals = team.refusals(f"""
        import socket, subprocess
        def attempt(address, family=socket.AF_INET):
            try:
                socket.socket(family).connect(address)
            except OSError:
                return
            raise SystemExit("reached")
        attempt(("127.0.0.1", {port}))
        attempt("db.sock", socket.AF_UNIX)
        numbers(0, 1).foreach(lambda row: attempt(("127.0.0.2", {port})))
        subprocess.run(["bash", "-c", "echo > /dev/tcp/127.0.0.3/{port}"], capture_output=True)
        attempt(("hooks.invalid", 443))

        own = socket.create_server(("127.0.0.1", 0))
        socket.create_connection(own.getsockname())
        """)
        assert not was_reached(server) and not was_reached(local)

    peers = [line.rpartition(" ")[2] for line in refusals.splitlines() if line.lstrip().startswith("- ")]
    assert peers == [f"{team.work}/db.sock", *(f"127.0.0.{n}:{port}" for n in (1, 2, 3)), "hooks.invalid"]


def test_an_allowed_host_is_reached(team, server):
    port = server.getsockname()[1]
    job = f'import socket; socket.create_connection(("127.0.0.1", {port}), 30).sendall(b"hello")'
    team.shadow(job, f"--allow-host=127.0.0.1:{port}")
    assert server.accept()[0].recv(5) == b"hello"


def test_what_cannot_be_held_does_not_start(team, server):
    (team.work / "full").mkdir()
    (team.work / "full/file").touch()
    master = f"--master=firesteel://127.0.0.1:{server.getsockname()[1]}"
    for words, answer in [
        (team.line("", "--shadow=../s", master), "add --shadow-store"),
        (team.line("", "--shadow=../s", master, "--deploy-mode=cluster"), "--deploy-mode client"),
        (team.line("", "--shadow=../s", master, "--shadow-store=/tmp/trials"), "s3a://scratch/trials"),
        (team.line("", "--shadow=full"), "has other files"),
        (["run", "--shadow=../s", "/bin/true"], "a program is its own engine"),
        (["sql", "--shadow=../s", "-e", "SHOW SYNCS"], "statements of syncs"),
        (["run", "../job.py", "--shadow", "../s"], "stands behind the script"),
        (["compare", "full"], "not the directory of a shadow run"),
    ]:
        done = team.command(*words)
        assert done.returncode == 2 and answer in done.stderr, done.stderr


def test_one_report_for_a_pipeline(team):
    first = """
        varying = {"at": F.current_timestamp(), "token": F.expr("uuid()"), "seeded": F.rand(7)}
        numbers(0, 6).withColumns(varying).write.mode("overwrite").parquet("stamped")
        numbers(0, 100).filter("id != " + open("skipped").read()).write.mode("overwrite").parquet("filtered")
    """
    second = """
        ids = F.collect_list("id")
        groups = spark.read.parquet("stamped").groupBy("k")
        made = [F.max("at").alias("last"), F.collect_set("id").alias("set"), F.size(ids).alias("size")]
        groups.agg(*made, F.concat_ws(",", ids).alias("text")).write.mode("overwrite").parquet("groups")
        numbers(0, 2).write.mode("append").json("appended")
    """
    (team.work / "skipped").write_text("1")
    team.run(first + second)
    (team.work / "skipped").write_text("2")
    team.shadow(first, name="first.py")
    team.shadow(second, name="second.py")
    team.command(*team.line("numbers(0, 1).write.parquet('never'); 1 / 0", "--shadow=../shadow", name="third.py"))

    report = team.compare("--page=../report.html", "--ignore=text")
    assert [job["verdict"] for job in report["jobs"]] == ["different", "different", "failed"]
    outputs = {output["name"].rpartition("/")[2]: output["comparison"] for output in report["outputs"][:-1]}
    skipped = {name: [column["name"] for column in found["not_compared"]] for name, found in outputs.items()}
    assert skipped == {"stamped": ["at", "token"], "filtered": [], "groups": ["text", "last"], "appended": []}
    assert [output["verdict"] for output in report["outputs"]] == [
        "same",
        "different",
        "same",
        "different",
        "not compared",
    ]
    assert outputs["filtered"]["rows"]["only_in_a"]["examples"] == [{"id": "2", "k": "0"}]
    assert "or its rows are there twice" in (team.home / "report.html").read_text()


def test_no_difference_is_missed_and_none_is_made_up(team):
    (team.work / "disk").mkdir()
    (team.work / "link").symlink_to("disk")
    job = """
        import glob, shutil
        from pyspark.ml.feature import StringIndexer
        n = int(open("../number").read())
        stamped = numbers(0, 3).withColumn("at", F.current_timestamp())

        stamped.write.mode("append").csv("link//linked")
        stamped.write.parquet("tmp")
        os.rename("tmp", "renamed")
        stamped.createTempView("changes")
        sql("MERGE INTO merged t USING changes c ON t.id = c.id WHEN NOT MATCHED THEN INSERT *")
        StringIndexer(inputCol="k", outputCol="index").fit(numbers(0, 3)).save("model")

        sql(f"SELECT IF(date'2000-01-01' < current_timestamp(), {n}L, 0) AS amount").write.parquet("chosen")
        sql(f"SELECT 1 AS id, IF({n} = 1, '', NULL) AS text").write.csv("empty")
        sql(f"SELECT 1 AS id, IF({n} = 1, '1', '01') AS month").write.partitionBy("month").parquet("months")
        open("metrics.json", "w").write('{\\n  "n": %d\\n}' % n)
        open("log_returns.bin", "w").write(str(n))
        open("job.log", "w").write(str(n))
        os.mkdir("moved")
        for format, target in [("parquet", "moved"), ("json", "report.json")]:
            numbers(0, 2).withColumn("k", F.lit(n)).coalesce(1).write.save("staged", format)
            shutil.move(glob.glob("staged/part-*")[0], target)
            shutil.rmtree("staged")
    """
    team.run("""sql("CREATE TABLE merged (id long, k int, at timestamp) USING delta")
numbers(0, 2).write.parquet("old")""")
    (team.home / "number").write_text("1")
    team.shadow(job + """    numbers(0, 0).write.mode("append").parquet("old")""")
    (team.home / "number").write_text("2")
    team.run(job)

    report = team.compare()
    undecided = [file["path"].rpartition("/")[2] for file in report["other_files"] if file["is_undecided"]]
    assert undecided == ["model", "log_returns.bin", "metrics.json"]
    assert verdicts_of(report) == {
        "linked": "same",
        # A MERGE mixes the clock with the times that the table had.
        **dict.fromkeys(["merged", "renamed"], "incomplete"),
        **dict.fromkeys(["chosen", "empty", "months", "moved", "report.json"], "different"),
        "old": "not compared",
    }


def test_a_change_of_any_one_column_is_seen(team):
    job = """
        columns = {
            "amount": ("id * 1.5D", "id * 150D"),
            "large_id": ("4000000001D + id * 10", "4000000004D + id * 10"),
            "payload": ("to_json(struct(id, now() AS at))", "to_json(struct(id * 100 AS id, now() AS at))"),
            "nested": ("struct(id, now() AS at)", "struct(id * 100 AS id, now() AS at)"),
            "age": ("unix_timestamp() - id", "unix_timestamp() - id * 1000"),
            "stamp": ("date_format(now(), 'yyyy')", "date_format(now(), 'yy')"),
            "jitter": ("id + rand()", "id * 100 + rand()"),
            "token": ("uuid()", "upper(uuid())"),
            "loaded": ("now()", "now() + INTERVAL 1 HOUR"),
            "filled": ("if(id = 0, now(), TIMESTAMP '2020-01-01')", "if(id = 0, now(), TIMESTAMP '2021-01-01')"),
        }
        is_changed = os.path.exists("../changed")
        for name, forms in columns.items():
            spark.range(3).selectExpr("id", f"{forms[is_changed]} AS v").write.mode("overwrite").parquet(name)

        sql("CREATE OR REPLACE TABLE twice (id long, at timestamp) USING delta")
        sql(f"INSERT INTO twice SELECT 1, TIMESTAMP '202{int(is_changed)}-01-01'")
        sql("INSERT INTO twice SELECT 2, now()")
        sql("CREATE OR REPLACE TABLE unchanged (id long, at timestamp, token string) USING delta")
        for number in (1, 2):
            sql(f"INSERT INTO unchanged SELECT {number}, now(), uuid()")
    """
    (team.home / "changed").touch()
    team.shadow(job)
    (team.home / "changed").unlink()
    team.run(job)

    assert verdicts_of(team.compare()) == {
        **dict.fromkeys(["amount", "large_id"], "different"),
        **dict.fromkeys(["payload", "nested", "age", "stamp", "jitter", "token", "loaded", "filled"], "incomplete"),
        "twice": "incomplete",
        "unchanged": "same",
    }
