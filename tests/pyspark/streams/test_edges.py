"""What Spark's recorded answers do not cover.

With RECORD_CHECKPOINT=1, it records an archive that is missing. Add one for each new version of the state's format.
"""

import contextlib
import io
import os
import queue
import re
import shutil
import socket
import tarfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pandas as pd
import pytest
from pyspark.sql import Row
from pyspark.sql import functions as F
from pyspark.sql.streaming import StatefulProcessor, StreamingQueryListener
from stream_steps import batches, finish, refused, rows, same, spark, ticks

ARCHIVE = Path(__file__).with_name("checkpoint.tar.gz")


@pytest.mark.parametrize("count", [7, 200_000])
def test_a_batch_is_read_once(home, count):
    def passed(ids):
        calls.add(len(ids))
        return ids

    def consume(batch, _):
        batch.head()
        batch.collect()
        batch.count()
        shutil.rmtree(f"{home}/in")
        os.mkdir(f"{home}/in")

    calls = spark.sparkContext.accumulator(0)
    spark.range(count).selectExpr("id", "md5(string(id)) AS filler").write.json(f"{home}/in")
    stream = spark.readStream.json(f"{home}/in", "id long")

    timed = stream.select(F.timestamp_millis(F.pandas_udf(passed, "long")("id") % 7).alias("at"))
    counts = timed.withWatermark("at", "0 seconds").groupBy(F.window("at", "1 hour")).count()
    progress = finish(counts.writeStream, f"{home}/a", format="noop", outputMode="update").recentProgress[0]
    spark.range(1).collect()
    assert (calls.value, progress["numInputRows"]) == (count, count)
    assert progress["eventTime"]["max"] == "1970-01-01T00:00:00.006Z"

    for name, frame in {"none": stream.where("false"), "join": stream.join(spark.range(0), "id")}.items():
        assert finish(frame.writeStream, f"{home}/{name}", format="noop").recentProgress[0]["numInputRows"] == count
    query = finish(stream.where("id < 3").writeStream.foreachBatch(consume), home)
    assert query.recentProgress[0]["numInputRows"] == count


def test_no_action_of_foreach_batch_changes_what_is_read(home):
    def look(batch, _):
        batch.take(1)
        found.append(batch.where("_corrupt_record IS NOT NULL").join(spark.range(1)).count())

    found = []
    spark.createDataFrame([("1,1",), ("x,2",), ("3,3",)]).coalesce(1).write.text(f"{home}/in")
    stream = spark.readStream.csv(f"{home}/in", "k long, t long, _corrupt_record string")
    query = finish(stream.writeStream.foreachBatch(look), home)
    assert (found, query.recentProgress[0]["numInputRows"]) == ([1], 3)


@pytest.mark.parametrize(
    "query",
    [
        "a JOIN b ON a.at = b.at AND a.n = b.n",
        "a JOIN b ON a.at = b.at AND a.n <= b.n",
        "a JOIN b ON a.at = b.at AND a.k = b.k AND b.k < 5",
        "a WHERE NOT (at IS NULL OR k > 5) GROUP BY at",
    ],
)
def test_rows_that_give_no_output_move_no_watermark(home, query):
    schema = "k long, n long, t long"
    spark.createDataFrame([(1, 1, 10), (9, None, 950)], schema).write.json(f"{home}/in")
    for name in "ab":
        stream = spark.readStream.json(f"{home}/in", schema).withColumn("at", F.timestamp_seconds("t"))
        stream.withWatermark("at", "0 seconds").createOrReplaceTempView(name)

    progress = finish(spark.sql(f"SELECT a.at FROM {query}").writeStream, home, format="noop").recentProgress[0]
    assert progress["eventTime"]["max"] == "1970-01-01T00:00:10.000Z"


def test_lines_of_a_socket_on_the_console(home):
    with socket.create_server(("127.0.0.1", 0)) as server, contextlib.redirect_stdout(io.StringIO()) as printed:
        lines = spark.readStream.format("socket").load(host="127.0.0.1", port=server.getsockname()[1])
        query = lines.writeStream.format("console").start(numRows=1)
        query.processAllAvailable()
        with server.accept()[0] as connection:
            connection.sendall(b"one\r\ntwo\n")
            while "Batch: 1" not in printed.getvalue():
                query.processAllAvailable()
        query.stop()
    rule, edge = "-" * 43, "+-----+"
    assert (
        f"{rule}\nBatch: 1\n{rule}\n{edge}\n|value|\n{edge}\n|  one|\n{edge}\nonly showing top 1 row"
        in printed.getvalue()
    )


def test_foreach_runs_in_executors(home):
    class Writer:
        def open(self, partition, batch):
            return batch == 0

        def process(self, row):
            if row.value == 3:
                raise ValueError("the fourth row")

    finish(ticks(3).writeStream.foreach(Writer()), f"{home}/3")
    with refused("the fourth row"):
        finish(ticks(4).writeStream.foreach(Writer()), f"{home}/4")


def test_chance_differs_and_the_time_is_the_batchs(home):
    frame = ticks(1).select(F.expr("uuid()"), F.current_timestamp())
    [[first]], [[second]] = batches(frame, home), batches(frame, home)
    os.remove(f"{home}/checkpoint/commits/1")
    [[again], _] = batches(frame, home)
    assert first[0] != second[0] and first[1] != second[1] == again[1], (first, second, again)


def stateful(frame):
    marked = frame.withWatermark("timestamp", "1 hour").dropDuplicates(["value"])
    calls = "count(*), sum(value), avg(value), max(string(value)), var_pop(value), first(value), approx_count_distinct(value)"
    return marked.groupBy(F.col("value") < 0).agg(*map(F.expr, calls.split(", ")), F.size(F.collect_set("value")))


@pytest.mark.parametrize("path", [ARCHIVE, ARCHIVE.with_name("checkpoint-2.tar.gz")])
def test_an_earlier_releases_state_goes_on(home, path):
    if os.environ.get("RECORD_CHECKPOINT") == "1" and not path.exists():
        for _ in range(2):
            batches(stateful(ticks()), f"{home}/new", "update")
        with tarfile.open(path, "w:gz") as archive:
            archive.add(f"{home}/new/checkpoint", "checkpoint")
    with tarfile.open(path) as archive:
        archive.extractall(home)
    same(batches(stateful(ticks()), home, "update")[0], [(False, 12, 66, 5.5, "9", 143 / 12, 0, 12, 12)])


@pytest.fixture
def three_batches_retained():
    spark.conf.set("spark.sql.streaming.minBatchesToRetain", 3)
    yield
    spark.conf.unset("spark.sql.streaming.minBatchesToRetain")


def test_old_state_is_deleted_and_retained_batches_run_again(home, three_batches_retained):
    frame = ticks(1).agg(F.sum("value"))
    for number in range(16):
        same(batches(frame, home, "complete"), [[(number * (number + 1) // 2,)]])
    files = Path(home, "checkpoint/state/firesteel-2/0").glob("*-*")
    assert min(int(file.name.split("-")[0]) for file in files) >= 10

    for name in ("offsets/15", "commits/15", "offsets/14", "commits/14"):
        Path(home, "checkpoint", name).unlink()
    same(batches(frame, home, "complete"), [[(105,)]])


def test_state_of_format_1_goes_with_its_last_retained_batch(home, three_batches_retained):
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(home)
    newest = max(Path(home, "checkpoint/commits").iterdir())
    newest.unlink()

    counts = []
    while Path(home, "checkpoint/state/firesteel").exists():
        assert len(counts) < 4
        counts += [row[1] for batch in batches(stateful(ticks()), home, "update") for row in batch]
    same(batches(stateful(ticks()), home, "update")[0][0][1], counts[-1] + 4)
    assert 12 in counts


def test_state_stays_in_the_driver_if_executors_see_another_directory(home):
    def note(batch, _):
        found.extend(rows(batch))

    found = []
    os.mkdir(f"{home}/in")
    lines = spark.readStream.text(f"{home}/in").groupBy("value").count()
    query = lines.writeStream.foreachBatch(note).start(outputMode="update", checkpointLocation=f"{home}/checkpoint")
    for number in range(6):
        Path(home, "new").write_text("a")
        Path(home, "new").rename(f"{home}/in/{number}")
        query.processAllAvailable()
        Path(home, "checkpoint/state/firesteel-2/0/token").write_text("of another driver")
    same(found, [("a", count) for count in range(1, 7)])


def test_many_keys_with_a_python_state(home):
    def add(key, rows, state):
        state.update((sum(frame.value.sum() for frame in rows) + (state.get[0] if state.exists else 0),))
        yield pd.DataFrame([(key[0], state.get[0])])

    def totals(state):
        groups = ticks(3000).groupBy((F.col("value") % 7).alias("key"))
        return groups.applyInPandasWithState(add, "key long, total long", state, "update", "NoTimeout")

    batches(totals("total long"), home, "update")
    os.remove(f"{home}/checkpoint/commits/0")
    batches(totals("total long"), home, "update")
    same(batches(totals("renamed long"), home, "update")[-1], [(key, sum(range(key, 9000, 7))) for key in range(7)])
    with refused("other keys, aggregates or types"):
        batches(totals("total double"), home, "update")


def test_python_states_expire_without_rows(home):
    def wait(key, _, state):
        if state.hasTimedOut:
            yield pd.DataFrame({"note": [f"timed out with {state.get}"]})
            state.remove()
        else:
            state.update(([1, 2], {"a": b"b"}))
            state.setTimeoutDuration(1)

    class Waiting(StatefulProcessor):
        def init(self, handle):
            self.handle = handle
            self.brief, self.lasting = (handle.getListState(f"for {ms}", "n int", ms) for ms in (1, 10**9))

        def handleInputRows(self, key, rows, timerValues):
            self.brief.appendValue((1,))
            self.lasting.appendValue((2,))
            self.handle.registerTimer(timerValues.getCurrentProcessingTimeInMs() + 1)
            return iter([])

        def handleExpiredTimer(self, key, timerValues, expiredTimerInfo):
            yield Row(note=f"{list(self.brief.get())} {list(self.lasting.get())}")
            self.lasting.clear()

    os.mkdir(f"{home}/in")
    Path(home, "in/1").write_text("line")
    groups, state = (
        spark.readStream.text(f"{home}/in").groupBy("value"),
        "numbers array<int>, parts map<string, binary>",
    )
    for frame, note in [
        (
            groups.applyInPandasWithState(wait, "note string", state, "append", "ProcessingTimeTimeout"),
            "timed out with ([1, 2], {'a': b'b'})",
        ),
        (groups.transformWithState(Waiting(), "note string", "append", "ProcessingTime"), "[] [(2,)]"),
    ]:
        found = queue.Queue()
        query = frame.writeStream.foreachBatch(lambda batch, _, found=found: found.put(rows(batch))).start()
        same([found.get(timeout=600), found.get(timeout=600)], [[], [(note,)]])
        query.processAllAvailable()
        same(query.lastProgress.stateOperators[0].numRowsTotal, 0)
        query.stop()


def test_a_listener_is_removed_with_events_on_their_way(home):
    ended, removed = threading.Event(), threading.Event()

    def remove():
        spark.streams.removeListener(listener)
        removed.set()

    class Listener(StreamingQueryListener):
        def onQueryProgress(self, event):
            if event.progress.batchId == 0:
                ended.wait()
                threading.Thread(target=remove, daemon=True).start()

        def onQueryStarted(self, event):
            pass

        def onQueryTerminated(self, event):
            pass

    os.mkdir(f"{home}/in")
    for number in range(8):
        Path(home, f"in/{number}").write_text("line")
    spark.streams.addListener(listener := Listener())
    finish(spark.readStream.option("maxFilesPerTrigger", 1).text(f"{home}/in").writeStream.format("noop"), home)
    ended.set()
    assert removed.wait(120), "removeListener hangs"


def test_another_query_or_a_damaged_checkpoint(home):
    counts = ticks().groupBy("value").count()
    batches(counts, home, "update")
    for words, other in [
        ("other keys, aggregates or types", ticks().groupBy("value").max("value")),
        ("other keys, aggregates or types", ticks().groupBy("timestamp").count()),
        ("other aggregations", ticks()),
        ("offsets of 1 sources", ticks().union(ticks()).groupBy("value").count()),
    ]:
        with refused(words):
            batches(other, home, "update")
    run = next(Path(home).glob("checkpoint/state/firesteel-2/0/0-*"))
    for name in ("metadata", "offsets/0", "commits/0", run):
        file = Path(home, "checkpoint", name)
        whole = file.read_bytes()
        file.write_bytes(whole[: len(whole) // 2])
        with refused("cannot go on from"):
            batches(counts, home, "update")
        file.write_bytes(whole)
    os.makedirs(f"{home}/checkpoint/state/0")
    with refused("Spark has written its state"):
        batches(counts, home, "update")


def test_two_queries_on_one_checkpoint(home):
    def overtaken(batch, number):
        Path(home, "checkpoint/commits").mkdir()
        Path(home, "checkpoint/commits/0").write_text('v1\n{"nextBatchWatermarkMs":0}')

    with refused("CONCURRENT_STREAM_LOG_UPDATE"):
        finish(ticks().writeStream.foreachBatch(overtaken), home)


def test_a_file_sink_loses_no_rows(home):
    finish(ticks().writeStream, home, path=f"{home}/out")
    with refused("begin together"):
        finish(ticks().writeStream, f"{home}/other", path=f"{home}/out")
    spark.range(1).write.parquet(f"{home}/plain")
    with refused("would hide them"):
        finish(ticks().writeStream, f"{home}/third", path=f"{home}/plain")


def test_the_log_of_a_file_sink_forgets_files_beyond_its_retention(home):
    def write_batch():
        finish(ticks(1).writeStream.option("retention", "1h"), home, path=f"{home}/out")

    write_batch()
    entry = Path(home, "out/_spark_metadata/0")
    entry.write_text(re.sub(r'"modificationTime":\d+', '"modificationTime":1', entry.read_text()))
    for _ in range(9):
        write_batch()

    same(rows(spark.read.parquet(f"{home}/out").select("value")), [(n,) for n in range(1, 10)])
    same(len(list(Path(home, "out").glob("*.parquet"))), 10)


@pytest.mark.parametrize("mode", ["delete", "archive"])
def test_clean_source(home, mode):
    reader = spark.readStream.options(cleanSource=mode, sourceArchiveDir=f"{home}/archive")
    incoming = Path(home, "in")
    incoming.mkdir()
    for name in ("a b", "changed", "last"):
        Path(incoming, name).write_text(name)
        same(batches(reader.text(str(incoming)), home), [[(name,)]])
        if name == "changed":
            os.utime(incoming / name, (1, 1))

    same(sorted(os.listdir(incoming)), ["changed", "last"])
    same(Path(f"{home}/archive{incoming}/a b").exists(), mode == "archive")
    with refused("outside of its path"):
        reader.option("cleanSource", "archive").text(f"{home}/*")


def test_what_is_missing_is_named(home):
    frame = ticks()
    for words, attempt in [
        ("format kinesis", lambda: spark.readStream.format("kinesis").load()),
        ("format kinesis", lambda: frame.writeStream.format("kinesis").start()),
        ("cleanSource", lambda: spark.readStream.option("cleanSource", "remove").text(home)),
        ("rowsPerSecond", lambda: spark.readStream.format("rate").load(rowsPerSecond="many")),
        ("no delay", lambda: frame.withWatermark("timestamp", "soon")),
        ("no interval", lambda: frame.writeStream.format("noop").trigger(processingTime="often").start()),
        ("writeStream.start()", lambda: frame.write.parquet(f"{home}/out")),
        ("a rollup", lambda: batches(frame.rollup("value").count(), home, "complete")),
        ("a limit", lambda: batches(frame.limit(1), home, "update")),
        ("a subquery", lambda: batches(spark.sql("SELECT 1 WHERE 1 IN (SELECT value FROM {f})", f=frame), home)),
        ("monotonically", lambda: batches(frame.select(F.monotonically_increasing_id()), home)),
        ("cache()", lambda: batches(frame.select("value").cache(), home)),
    ]:
        with refused(words):
            attempt()


def test_each_query_has_its_own_views_and_settings(home):
    both = threading.Barrier(2, timeout=100)
    names = spark.range(1).selectExpr("id AS value", "'zero' AS name").cache()
    found = {}
    executor = ThreadPoolExecutor(1)

    def start(owner):
        def upsert(batch, _):
            session = batch.sparkSession
            batch.join(names, "value").withColumn("owner", F.lit(owner)).createOrReplaceTempView("updates")
            session.catalog.cacheTable("updates")
            session.conf.set("job.owner", owner)
            both.wait()

            def owner_in(session):
                return session.sql("SELECT owner FROM updates").first().owner

            with refused("TABLE_OR_VIEW_NOT_FOUND"):
                owner_in(spark)
            found[owner] = {
                executor.submit(owner_in, session).result(),
                owner_in(batch._jdf.sparkSession()),
                session.conf.get("job.owner"),
            }

        return ticks().writeStream.foreachBatch(upsert).trigger(once=True).start()

    for query in [start("orders"), start("refunds")]:
        query.awaitTermination()
    assert found == {"orders": {"orders"}, "refunds": {"refunds"}}
    assert spark.conf.get("job.owner", None) is None
    assert not spark.catalog.tableExists("updates")


@pytest.mark.parametrize(("condition", "newest"), [("value < 2", 1), ("value < 3 AND at < timestamp_seconds(1)", 2)])
@pytest.mark.parametrize("is_grouped", [False, True])
def test_a_later_filter_counts_for_the_watermark_unless_it_reads_the_time(home, condition, newest, is_grouped):
    frame = ticks().withColumn("at", F.timestamp_seconds("value")).withWatermark("at", "1 second")
    frame = frame.select("at", "value").where(condition)
    if is_grouped:
        frame = frame.groupBy(F.window("at", "1 hour")).count()

    query = finish(frame.writeStream.format("noop"), home, outputMode="update")
    assert query.recentProgress[0].eventTime["max"] == f"1970-01-01T00:00:0{newest}.000Z"


def test_bytes_that_are_not_utf8(home):
    given = ["00C8", "00C9", "E282", "F48FBA80"]
    frame = spark.createDataFrame([(digits,) for digits in given], "h string").selectExpr("string(unhex(h)) AS s")
    frame.distinct().write.parquet(f"{home}/keys")
    assert rows(spark.read.parquet(f"{home}/keys").selectExpr("hex(s)")) == [(digits,) for digits in given]

    decoded = frame.select("s", F.array("s"), F.udf(ascii)("s"), F.is_valid_utf8("s")).first()
    assert tuple(decoded) == ("\0\ufffd", ["\0\ufffd"], ascii("\0\ufffd"), False)


def test_the_scripts_session_inside_a_batch(home):
    found = []

    def upsert(batch, _):
        spark.conf.set("job.step", "upsert")
        spark.range(0, 8, 4).toDF("value").createOrReplaceTempView("wanted")
        joined = batch.join(spark.table("wanted"), "value")
        found.append((joined.first().value, batch.sparkSession.conf.get("job.step")))

    for _ in range(2):
        finish(ticks().writeStream.foreachBatch(upsert), home)
    assert (found, spark.conf.get("job.step")) == ([(0, "upsert"), (4, "upsert")], "upsert")


@pytest.mark.parametrize("count", [20_000, 200_000])
def test_rows_keep_their_order_through_deduplication(home, count):
    prices = spark.range(0, count, 1, 1).selectExpr(
        "pmod(hash(id), 1000) price", "id", "id % 4 k", "md5(string(id)) pad"
    )
    prices.write.parquet(f"{home}/in")
    stream = spark.readStream.schema(prices.schema).parquet(f"{home}/in")
    last = stream.dropDuplicates(["pad"]).groupBy("k").agg({"price": "last"})
    same(batches(last, home, "update"), [rows(prices.where(f"id >= {count - 4}").select("k", "price"))])

    finish(stream.dropDuplicates(["price"]).writeStream.queryName(f"kept_{count}"), f"{home}/kept", format="memory")
    first_ids = prices.groupBy("price").agg({"id": "min"}).drop("price")
    same([(row.id,) for row in spark.table(f"kept_{count}").collect()], rows(first_ids))


def test_rows_keep_their_order_under_computed_keys(home):
    # Too large for one task, and small enough for the driver.
    events = spark.range(0, 150_000, 1, 1).selectExpr("id", "double(id % 50000) x", "md5(string(id)) pad")
    events.write.parquet(f"{home}/in")
    stream = spark.readStream.schema(events.schema).parquet(f"{home}/in").where("id % 7 > 0")
    ids = [id for id in range(150_000) if id % 7]

    first_ids = {id % 50_000: id for id in reversed(ids)}
    kept = stream.dropDuplicates(["x"]).select("id")
    assert batches(kept, f"{home}/first") == [[(id,) for id in sorted(first_ids.values())]]

    lists = stream.groupBy(stream.id % 2).agg({"id": "collect_list"})
    expected = [(rest, [id for id in ids if id % 2 == rest]) for rest in (0, 1)]
    assert batches(lists, f"{home}/lists", "update") == [expected]


def test_coalesce_in_the_condition_of_a_join(home):
    spark.range(4).write.parquet(f"{home}/in")
    stream = spark.readStream.schema("id long").parquet(f"{home}/in")
    left, right = stream.selectExpr("id a", "nullif(id, 3) v"), stream.selectExpr("id b", "id w")
    same(batches(left.join(right, F.expr("a = b AND coalesce(v, w) > 2")).select("a"), home), [[(3,)]])
