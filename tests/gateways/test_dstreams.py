"""DStreams: Spark's answers, and restarts."""

import json
import socket

import pytest
from bed import JOBS, SPARK_4, ended, expected

EXAMPLES = SPARK_4 / "examples/src/main/python/streaming"


def start(site, *arguments):
    return site.start("spark-submit", "--master=local[2]", *arguments)


def read_until(process, is_wanted):
    lines = []
    for line in process.stdout:
        lines.append(line.rstrip("\n"))
        if is_wanted(lines[-1]):
            return lines
    raise AssertionError(f"{lines}\n{process.stderr.read()}")


@pytest.mark.long
def test_windows_and_state_give_sparks_batches(site):
    assert ended(start(site, JOBS / "dstreams.py", "checkpoint"))[0] == expected("dstreams.txt")


def test_state_survives_a_kill_and_each_file_counts_once(site):
    (site.home / "in").mkdir()

    def arrive(name, text):
        (site.home / name).write_text(text)
        (site.home / name).rename(site.home / "in" / name)

    def totals(line):
        return line.startswith("{") and {word: total for word, (total, _) in json.loads(line).items()}

    with start(site, JOBS / "recoverable.py", "in", "checkpoint") as process:
        assert "created" in read_until(process, lambda line: line == "{}")
        arrive("first", "a\nb\na\n")
        read_until(process, lambda line: line == '{"a": [2, 2], "b": [1, 1]}')
        process.kill()
    arrive("second, with a comma", "a\nc\n")

    with start(site, JOBS / "recoverable.py", "in", "checkpoint") as process:
        lines = read_until(process, lambda line: "c" in (totals(line) or ()))
        process.kill()
    assert "created" not in lines
    assert totals(lines[-1]) == {"a": 3, "b": 1, "c": 1}


def test_a_restart_that_would_lose_state_is_refused(site):
    with start(site, JOBS / "recoverable.py", "in", "checkpoint", "queue") as process:
        # The first batch is committed before the second begins.
        for _ in range(2):
            read_until(process, lambda line: line.startswith("{"))
        process.kill()
    assert "queueStream doesn't" in ended(start(site, JOBS / "recoverable.py", "in", "checkpoint", "queue"), 1)[1]

    (site.home / "checkpoint/checkpoint-1700000000000").touch()
    assert "Spark has written it" in ended(start(site, JOBS / "recoverable.py", "in", "checkpoint"), 1)[1]


@pytest.mark.long
def test_a_restart_needs_the_settings_that_a_checkpoint_must_not_keep(site):
    job = [JOBS / "recoverable.py", "in", "checkpoint", "store"]
    with start(site, *job) as process:
        for _ in range(2):
            read_until(process, lambda line: line.startswith("{"))
        process.kill()
    assert not any(b"hunter2" in path.read_bytes() for path in site.home.glob("checkpoint/firesteel-*"))
    assert "were not saved: spark.sql.catalog.lake.token\n" in ended(start(site, *job), 1)[1]

    with start(site, "--conf=spark.sql.catalog.lake.token=dummy", *job) as process:
        lines = read_until(process, lambda line: line.startswith("{"))
        process.kill()
    assert lines[0] == "endpoint http://127.0.0.1:1"


@pytest.mark.long
@pytest.mark.parametrize(
    ("name", "arguments", "line"),
    [
        ("network_wordcount", [], "('hello', 2)"),
        ("stateful_network_wordcount", [], "('hello', 3)"),
        ("sql_network_wordcount", [], "|hello|    2|"),
        ("network_wordjoinsentiments", [], "hello (6 happiness)"),
        ("recoverable_network_wordcount", ["checkpoint", "counts"], "Dropped 1 word(s) totally"),
    ],
)
def test_sparks_examples_count_what_a_socket_sends(site, name, arguments, line):
    # Spark's own file has tabs, and its example splits at blanks.
    (site.home / "data/streaming").mkdir(parents=True)
    (site.home / "data/streaming/AFINN-111.txt").write_text("hello 3\nsad -2\n")
    with (
        socket.create_server(("127.0.0.1", 0)) as server,
        start(site, EXAMPLES / f"{name}.py", *server.getsockname(), *arguments) as process,
        server.accept()[0] as connection,
    ):
        connection.sendall(b"hello a hello\n")
        try:
            read_until(process, lambda printed: printed == line)
        finally:
            process.kill()


@pytest.mark.long
def test_sparks_example_with_files(site):
    (site.home / "in").mkdir()
    with start(site, EXAMPLES / "hdfs_wordcount.py", "in") as process:
        try:
            read_until(process, lambda printed: printed.startswith("Time: "))
            (site.home / "words").write_text("hello a hello\n")
            (site.home / "words").rename(site.home / "in/words")
            read_until(process, lambda printed: printed == "('hello', 2)")
        finally:
            process.kill()


@pytest.mark.long
def test_sparks_example_with_a_queue(site):
    assert ended(start(site, EXAMPLES / "queue_stream.py"))[0].count("(7, 100)\n") == 5


@pytest.mark.long
def test_memory_is_level_over_a_thousand_batches(site):
    printed, _ = start(site, JOBS / "long_stream.py", "checkpoint").communicate()
    print(printed)
    early, late = ([int(mib) for mib in line.split()] for line in printed.splitlines())
    assert all(after <= before * 1.1 + 10 for before, after in zip(early, late, strict=True))
    assert len(list(site.home.glob("checkpoint/*/*"))) == 1


@pytest.mark.long
def test_dataframes_and_destroyed_broadcasts_of_old_batches_are_freed(site):
    early, late, sums = ended(start(site, JOBS / "stream_of_frames.py"))[0].splitlines()
    # Forty batches have 200 MB of rows, and 800 MiB of broadcasts.
    assert int(late) < int(early) + 150
    assert sums == "1000 60000"
