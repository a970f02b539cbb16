"""What Spark's recorded answers do not cover.

With RECORD_CHECKPOINT=1, it records an archive that is missing. Add one for each new version of the state's format.
"""

import contextlib
import io
import os
import queue
import shutil
import socket
import tarfile
import threading
from concurrent.futures import ThreadPoolExecutor
from multiprocessing.pool import ThreadPool
from pathlib import Path

import pandas as pd
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import Row, SparkSession
from pyspark.sql import functions as F
from pyspark.sql.streaming import StatefulProcessor, StreamingQueryListener

spark = SparkSession.builder.getOrCreate()
ARCHIVE = Path(__file__).with_name("checkpoint.tar.gz")


@pytest.fixture
def home(tmp_path):
    yield str(tmp_path)
    # A case that fails may leave its query running.
    for query in spark.streams.active:
        query.stop()


def ticks(rows=4):
    return (
        spark.readStream.format("rate-micro-batch").option("rowsPerBatch", rows).option("startTimestamp", 1000).load()
    )


def finish(writer, home, **options):
    query = writer.trigger(availableNow=True).start(checkpointLocation=f"{home}/checkpoint", **options)
    query.awaitTermination()
    return query


def batches(frame, home, mode="append"):
    found = []
    finish(frame.writeStream.foreachBatch(lambda batch, _: found.append(rows(batch))), home, outputMode=mode)
    return found


def rows(frame):
    return sorted(map(tuple, frame.collect()))


def same(found, expected):
    assert found == expected, (found, expected)


@contextlib.contextmanager
def refused(words):
    try:
        yield
    except PySparkException as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"not refused: {words}")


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


def test_delta_source(home):
    def stream(**options):
        return spark.readStream.format("delta").options(**options).load(f"{home}/t")

    def append(*ids):
        spark.createDataFrame([(n, n % 2) for n in ids], "id int, p int").write.partitionBy("p").save(
            f"{home}/t", "delta", "append"
        )

    append(1, 2)
    append(3)
    first = batches(stream(maxFilesPerTrigger=2), home)
    same((len(first), sorted(first[0] + first[1])), (2, [(1, 1), (2, 0), (3, 1)]))
    append(4)
    spark.sql(f"OPTIMIZE delta.`{home}/t`")
    append(5)
    same(batches(stream(), home), [[(4, 0), (5, 1)]])
    spark.sql(f"DELETE FROM delta.`{home}/t` WHERE id = 1")
    append(6)
    with refused("skipChangeCommits"):
        batches(stream(), home)
    same(batches(stream(skipChangeCommits=True), home), [[(6, 0)]])
    os.remove(f"{home}/checkpoint/commits/3")
    same(batches(stream(skipChangeCommits=True), home), [[(6, 0)]])
    same(batches(stream(startingVersion=2, skipChangeCommits=True), f"{home}/2"), [[(4, 0), (5, 1), (6, 0)]])
    same(batches(stream(startingVersion="latest"), f"{home}/latest"), [])
    append(7)
    same(batches(stream(startingVersion="latest"), f"{home}/latest"), [[(7, 1)]])


def lake_source(home, form):
    table = f"{form}.`{home}/t`"

    def stream(**options):
        return spark.readStream.format(form).options(**options).load(f"{home}/t").select("id")

    def append(*ids):
        spark.sql(f"INSERT INTO {table} VALUES " + ", ".join(f"({n}, {n % 3})" for n in ids))

    def create():
        spark.sql(f"CREATE TABLE {table} (id INT, p INT) USING {form} PARTITIONED BY (p)")

    create()
    limit = {"iceberg": "streaming-max-files-per-micro-batch", "paimon": "read.stream.maxFilesPerTrigger"}[form]
    same(batches(stream(), home), [])
    append(1, 2, 3)
    first = batches(stream(**{limit: 2}), home)
    same(([len(batch) for batch in first], sorted(first[0] + first[1])), ([2, 1], [(1,), (2,), (3,)]))
    # A batch that runs again has the same files, although the table has gone on.
    append(4)
    spark.sql(f"OPTIMIZE {table}")
    os.remove(f"{home}/checkpoint/commits/1")
    same(batches(stream(), home), [first[1], [(4,)]])

    found = queue.Queue()
    writer = stream().writeStream.foreachBatch(lambda batch, _: found.put(rows(batch)))
    query = writer.start(checkpointLocation=f"{home}/checkpoint")
    append(5)
    same(found.get(timeout=600), [(5,)])
    spark.sql(f"ALTER TABLE {table} ALTER COLUMN id TYPE BIGINT")
    with refused("has got another type"):
        query.awaitTermination()
    with refused("an earlier version"):
        stream(versionAsOf=1)
    return table, stream, append, create


def test_iceberg_source(home):
    table, stream, append, _ = lake_source(home, "iceberg")
    append(6)
    append(7)
    spark.sql(f"CALL system.expire_snapshots('{table}', TIMESTAMP '2999-01-01', 1)")
    with refused("it has expired"):
        batches(stream(), home)
    same(batches(stream(), f"{home}/new"), [[(n,) for n in range(1, 8)]])


def test_paimon_source(home):
    _, stream, append, create = lake_source(home, "paimon")
    same(batches(stream(**{"scan.mode": "latest"}), f"{home}/latest"), [])
    append(6)
    same(batches(stream(**{"scan.mode": "latest"}), f"{home}/latest"), [[(6,)]])
    same(batches(stream(**{"log.scan": "latest"}), f"{home}/old_name"), [])
    with refused("stream-scan-mode"):
        batches(stream(**{"stream-scan-mode": "file-monitor"}), f"{home}/monitor")
    spark.sql(f"ALTER TABLE paimon.`{home}/t` SET TBLPROPERTIES ('consumer-id' = 'x')")
    with refused("consumer-id"):
        batches(stream(), f"{home}/consumer")
    shutil.rmtree(f"{home}/t")
    create()
    append(1)
    with refused("another table"):
        batches(stream(), home)


def test_a_sink_skips_the_batch_that_it_has(home):
    for form in ("json", "delta", "iceberg", "paimon"):
        writer = ticks().select("value").writeStream.format(form).option("path", f"{home}/{form}/t")
        finish(writer, f"{home}/{form}")
        os.remove(f"{home}/{form}/checkpoint/commits/0")
        finish(writer, f"{home}/{form}")
        same(rows(spark.read.format(form).load(f"{home}/{form}/t")), [(n,) for n in range(8)])


def test_lake_tables_by_name(home):
    spark.conf.set("spark.sql.catalog.ice", "org.apache.iceberg.spark.SparkCatalog")
    spark.conf.set("spark.sql.catalog.ice.type", "hadoop")
    spark.conf.set("spark.sql.catalog.ice.warehouse", f"{home}/ice")
    totals = ticks().groupBy((F.col("value") % 2).alias("odd")).agg(F.sum("value").alias("total"))
    for name, form in (("totals", "delta"), ("ice.db.totals", None)):
        for _ in range(2):
            writer = totals.writeStream.partitionBy("odd").trigger(once=True)
            writer.toTable(name, form, "complete", checkpointLocation=f"{home}/{name}").awaitTermination()
        same(rows(spark.table(name)), [(0, 12), (1, 16)])
    same(batches(spark.readStream.table("totals").where("totals.odd = 1"), home), [[(1, 16)]])


@pytest.mark.parametrize("form", ["parquet", "delta", "iceberg", "paimon"])
def test_a_query_ends_when_its_sink_is_gone(home, form):
    def add(number):
        Path(home, "new").write_text(str(number))
        Path(home, "new").rename(f"{home}/in/{number}")

    os.mkdir(f"{home}/in")
    writer = spark.readStream.text(f"{home}/in").writeStream.option("checkpointLocation", f"{home}/checkpoint")
    add(1)
    query = writer.start(f"{home}/t", form)
    query.processAllAvailable()

    os.rename(f"{home}/t", f"{home}/away")
    add(2)
    with pytest.raises(PySparkException, match="STREAMING_SINK_GONE"):
        query.processAllAvailable()
    assert not os.path.exists(f"{home}/t")

    os.rename(f"{home}/away", f"{home}/t")
    writer.start(f"{home}/t", form).processAllAvailable()
    same(rows(spark.read.load(f"{home}/t", form)), [("1",), ("2",)])


@pytest.mark.parametrize("form", ["delta", "iceberg", "paimon"])
def test_a_source_from_a_backup_is_refused(home, form):
    def append():
        spark.sql(f"INSERT INTO {form}.`{home}/t` VALUES (1)")

    def read():
        writer = spark.readStream.load(f"{home}/t", form).writeStream.trigger(availableNow=True)
        writer.start(format="noop", checkpointLocation=f"{home}/checkpoint").awaitTermination()

    spark.sql(f"CREATE TABLE {form}.`{home}/t` USING {form} AS SELECT 0 AS id")
    shutil.copytree(f"{home}/t", f"{home}/backup")
    append()
    read()

    shutil.rmtree(f"{home}/t")
    os.rename(f"{home}/backup", f"{home}/t")
    # The table is behind the checkpoint, level with it, and then ahead.
    for _ in range(3):
        with pytest.raises(PySparkException, match="STREAMING_SOURCE_SNAPSHOT_LOST"):
            read()
        append()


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
        ("a limit", lambda: batches(frame.limit(1), home)),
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
    pool = ThreadPool(1)

    def start(owner):
        def upsert(batch, _):
            session = batch.sparkSession
            batch.join(names, "value").withColumn("owner", F.lit(owner)).createOrReplaceTempView("updates")
            session.catalog.cacheTable("updates")
            session.conf.set("job.owner", owner)
            both.wait()

            def owner_in(session):
                return session.sql("SELECT owner FROM updates").first().owner

            in_thread = queue.Queue()
            threading.Thread(target=lambda: in_thread.put(owner_in(spark))).start()
            found[owner] = {
                in_thread.get(timeout=100),
                executor.submit(owner_in, spark).result(),
                *pool.map(owner_in, [spark, session]),
                owner_in(spark),
                owner_in(batch._jdf.sparkSession()),
                session.conf.get("job.owner"),
            }

        return ticks().writeStream.foreachBatch(upsert).trigger(once=True).start()

    for query in [start("orders"), start("refunds")]:
        query.awaitTermination()
    pool.close()
    assert found == {"orders": {"orders"}, "refunds": {"refunds"}}
    assert not spark.catalog.tableExists("updates") and spark.conf.get("job.owner", None) is None


def test_a_thread_leaves_its_query_only_for_later_work_of_others(home):
    work = queue.Queue()
    answers = queue.Queue()
    work.put("before the thread")
    found = []

    def serve():
        for _ in range(2):
            work.get()
            answers.put(spark.catalog.tableExists("of_query"))

    def start_server(batch, _):
        batch.createOrReplaceTempView("of_query")
        threading.Thread(target=serve).start()
        found.append(answers.get(timeout=100))

    finish(ticks().writeStream.foreachBatch(start_server), home)
    work.put("of the script")
    assert [*found, answers.get(timeout=100)] == [True, False]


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
        batch.createOrReplaceTempView("changes")
        spark.sql("SELECT min(value) FROM changes").createOrReplaceTempView("changes")
        found.append((*spark.table("changes").first(), batch.sparkSession.conf.get("job.step")))

    for _ in range(2):
        finish(ticks().writeStream.foreachBatch(upsert), home)
    assert (found, spark.conf.get("job.step")) == ([(0, "upsert"), (4, "upsert")], "upsert")


def test_a_thread_works_for_its_query_after_its_end_until_another_feeds_it(home):
    has_ended = threading.Event()
    orders = queue.Queue()
    found = queue.Queue()

    def work():
        has_ended.wait(100)
        found.put(spark.catalog.tableExists("late"))
        found.put(spark.catalog.tableExists(orders.get(timeout=100)))

    def start_worker(batch, _):
        batch.createOrReplaceTempView("late")
        threading.Thread(target=work).start()

    ticks().writeStream.foreachBatch(start_worker).trigger(once=True).start().awaitTermination()
    for thread in threading.enumerate():
        if thread.name.startswith("stream "):
            thread.join(100)
    has_ended.set()
    orders.put("late")
    assert [found.get(timeout=100), found.get(timeout=100)] == [True, False]


def test_rows_keep_their_order_through_deduplication(home):
    prices = spark.range(0, 200_000, 1, 1).selectExpr(
        "pmod(hash(id), 1000) price", "id", "id % 4 k", "md5(string(id)) pad"
    )
    prices.write.parquet(f"{home}/in")
    stream = spark.readStream.schema(prices.schema).parquet(f"{home}/in")
    last = stream.dropDuplicates(["pad"]).groupBy("k").agg({"price": "last"})
    same(batches(last, home, "update"), [rows(prices.where("id >= 199996").select("k", "price"))])


def test_coalesce_in_the_condition_of_a_join(home):
    spark.range(4).write.parquet(f"{home}/in")
    stream = spark.readStream.schema("id long").parquet(f"{home}/in")
    left, right = stream.selectExpr("id a", "nullif(id, 3) v"), stream.selectExpr("id b", "id w")
    same(batches(left.join(right, F.expr("a = b AND coalesce(v, w) > 2")).select("a"), home), [[(3,)]])
