"""Lake tables as sources and sinks."""

import json
import os
import queue
import shutil
import uuid
from pathlib import Path

import pytest
from pyspark.errors import PySparkException
from pyspark.sql import functions as F
from stream_steps import batches, finish, refused, rows, same, spark, ticks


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

    # Other options count until a batch has been logged.
    same(batches(stream(startingVersion="latest"), f"{home}/changed"), [])
    same(batches(stream(startingVersion=7), f"{home}/changed"), [[(7, 1)]])
    same(batches(stream(startingVersion=0), f"{home}/changed"), [])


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
        batches(stream(), f"{home}/new_consumer")
    os.mkdir(f"{home}/t/consumer")
    Path(f"{home}/t/consumer/consumer-x").write_text('{"nextSnapshot": 2}')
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


def test_complete_mode_writes_a_deleted_delta_sink_anew(home):
    def add():
        spark.range(1).write.save(f"{home}/in", "delta", "append")

    add()
    writer = spark.readStream.load(f"{home}/in", "delta").groupBy().count().writeStream
    query = writer.start(f"{home}/t", "delta", "complete", checkpointLocation=f"{home}/checkpoint")
    query.processAllAvailable()

    shutil.rmtree(f"{home}/t")
    add()
    query.processAllAvailable()
    query.stop()
    same(rows(spark.read.load(f"{home}/t", "delta")), [(2,)])
    assert "was deleted or moved" in Path(home, "checkpoint/firesteel-history").read_text()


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


@pytest.mark.parametrize("form", ["delta", "iceberg", "paimon"])
def test_a_new_sink_is_reported(home, form):
    history = Path(home, "checkpoint/firesteel-history")
    for _ in range(2):
        finish(ticks().writeStream, home, format=form, path=f"{home}/t")
    assert "has no record" not in history.read_text()

    shutil.rmtree(f"{home}/t")
    finish(ticks().writeStream, home, format=form, path=f"{home}/t")
    assert "has no record of this query's batches 0 to 1" in history.read_text()


class BackedUp:
    def __init__(self, home, form, clause=""):
        self.home, self.form = home, form
        spark.sql(f"CREATE TABLE {form}.`{home}/t` USING {form} {clause} AS SELECT 0L AS value")
        shutil.copytree(f"{home}/t", f"{home}/backup")

    def append(self):
        spark.sql(f"INSERT INTO {self.form}.`{self.home}/t` VALUES (1)")

    def restore(self):
        shutil.rmtree(f"{self.home}/t")
        os.rename(f"{self.home}/backup", f"{self.home}/t")


@pytest.mark.parametrize("form", ["delta", "iceberg", "paimon"])
def test_a_source_that_is_restored_under_a_query_ends_it(home, form):
    def restore(_, number):
        if number == 0:
            table.restore()
            table.append()
            table.append()

    table = BackedUp(home, form)
    table.append()
    with refused("STREAMING_SOURCE_SNAPSHOT_LOST"):
        spark.readStream.load(f"{home}/t", form).writeStream.foreachBatch(restore).start().processAllAvailable()


@pytest.mark.parametrize("form", ["delta", "iceberg", "paimon"])
def test_a_batch_does_not_run_again_over_other_commits(home, form):
    table = BackedUp(home, form)
    table.append()
    with refused("division by zero"):
        finish(spark.readStream.load(f"{home}/t", form).writeStream.foreachBatch(lambda *_: 1 / 0), home)

    table.restore()
    table.append()
    with refused("STREAMING_SOURCE_SNAPSHOT_LOST"):
        batches(spark.readStream.load(f"{home}/t", form), home)


@pytest.mark.parametrize("form", ["delta", "iceberg", "paimon"])
def test_a_sink_that_is_restored_under_a_query_ends_it(home, form):
    def add():
        spark.range(1).toDF("value").write.save(f"{home}/in", "delta", "append")

    table = BackedUp(home, form)
    add()
    writer = spark.readStream.load(f"{home}/in", "delta").writeStream
    query = writer.start(f"{home}/t", form, checkpointLocation=f"{home}/checkpoint")
    query.processAllAvailable()

    table.restore()
    table.append()
    add()
    with refused("STREAMING_SINK_BATCHES_LOST"):
        query.processAllAvailable()


@pytest.mark.parametrize(("form", "option"), [("delta", "startingVersion"), ("paimon", "scan.mode")])
def test_a_start_at_latest_notices_a_restore(home, form, option):
    def read():
        return batches(spark.readStream.option(option, "latest").load(f"{home}/t", form), home)

    table = BackedUp(home, form)
    table.append()
    same(read(), [])

    table.restore()
    table.append()
    table.append()
    with refused("STREAMING_SOURCE_SNAPSHOT_LOST"):
        read()


def copy_one(home, form, value):
    spark.range(value, value + 1).write.save(f"{home}/in", "delta", "append")
    finish(spark.readStream.load(f"{home}/in", "delta").writeStream, home, path=f"{home}/t", format=form)
    return [value for (value,) in rows(spark.read.load(f"{home}/t", form))]


@pytest.mark.parametrize("form", ["delta", "iceberg", "paimon"])
def test_a_reset_sink_is_reported(home, form):
    table = f"{form}.`{home}/t`"

    def resets():
        return Path(home, "checkpoint/firesteel-history").read_text().count("was restored or replaced")

    copy_one(home, form, 1)
    spark.sql(f"INSERT INTO {table} VALUES (0)")
    [(first,)] = rows(spark.sql(f"DESCRIBE HISTORY {table}").select("version").limit(1))
    copy_one(home, form, 2)
    same(resets(), 0)

    # The replacement meets a query that runs, and the restore one that starts.
    writer = spark.readStream.load(f"{home}/in", "delta").writeStream
    query = writer.start(f"{home}/t", form, checkpointLocation=f"{home}/checkpoint")
    spark.sql(f"CREATE OR REPLACE TABLE {table} USING {form} AS SELECT 9L AS id")
    spark.range(3, 4).write.save(f"{home}/in", "delta", "append")
    query.processAllAvailable()
    query.stop()
    same(resets(), 1)

    if form != "paimon":
        spark.sql(f"RESTORE TABLE {table} TO VERSION AS OF {first}")
    else:
        spark.sql(f"CREATE OR REPLACE TABLE {table} USING {form} AS SELECT * FROM VALUES 0L, 1L AS t(id)")
    same(copy_one(home, form, 4), [0, 1, 4])
    copy_one(home, form, 5)
    same(resets(), 2)


def test_a_skipped_replacement_is_reported(home):
    def read():
        return batches(spark.readStream.option("skipChangeCommits", True).load(f"{home}/t", "delta"), home)

    for number in range(2):
        spark.sql(f"CREATE OR REPLACE TABLE delta.`{home}/t` USING delta AS SELECT {number} AS id")
        read()
    assert "skipChangeCommits skips its rows" in Path(home, "checkpoint/firesteel-history").read_text()


@pytest.mark.parametrize("form", ["delta", "iceberg", "paimon"])
def test_a_sink_that_is_ahead_of_its_checkpoint_is_refused(home, form):
    copy_one(home, form, 1)
    copy_one(home, form, 2)
    for log in ("offsets", "commits"):
        os.remove(f"{home}/checkpoint/{log}/1")
    with refused("STREAMING_SINK_CHECKPOINT_MISMATCH"):
        copy_one(home, form, 3)

    Path(home, "checkpoint/metadata").write_text(json.dumps({"id": str(uuid.uuid4())}))
    same(copy_one(home, form, 4), [1, 2, 2, 3, 4])


def test_a_batch_that_spark_has_written_to_iceberg_is_not_repeated(home):
    copy_one(home, "iceberg", 1)
    os.remove(f"{home}/checkpoint/commits/0")

    # Spark's record is in the summary alone.
    newest = max(Path(home, "t/metadata").glob("v*.metadata.json"))
    metadata = json.loads(newest.read_text())
    query_id = metadata["snapshots"][-1]["summary"]["spark.sql.streaming.queryId"]
    del metadata["properties"][f"firesteel.txn.{query_id}"]
    newest.with_name(f"v{int(newest.name[1]) + 1}.metadata.json").write_text(json.dumps(metadata))
    same(copy_one(home, "iceberg", 2), [1, 2])


def test_sparks_record_in_iceberg_may_expire_under_a_query(home):
    copy_one(home, "iceberg", 1)
    copy_one(home, "iceberg", 2)

    # Spark has written the second batch, so the property is of the first.
    newest = max(Path(home, "t/metadata").glob("v*.metadata.json"))
    metadata = json.loads(newest.read_text())
    query_id = metadata["snapshots"][-1]["summary"]["spark.sql.streaming.queryId"]
    metadata["properties"][f"firesteel.txn.{query_id}"] = "0"
    newest.with_name(f"v{int(newest.name[1]) + 1}.metadata.json").write_text(json.dumps(metadata))

    writer = spark.readStream.load(f"{home}/in", "delta").writeStream
    query = writer.start(f"{home}/t", "iceberg", checkpointLocation=f"{home}/checkpoint")
    spark.sql(f"INSERT INTO iceberg.`{home}/t` VALUES (3)")
    spark.sql(f"CALL system.expire_snapshots('iceberg.`{home}/t`', TIMESTAMP '2999-01-01', 1)")

    spark.range(4, 5).write.save(f"{home}/in", "delta", "append")
    query.processAllAvailable()
    query.stop()
    same(rows(spark.read.load(f"{home}/t", "iceberg")), [(1,), (2,), (3,), (4,)])


def test_a_delta_sink_may_get_a_new_id_from_sparks_replace(home):
    copy_one(home, "delta", 1)
    writer = spark.readStream.load(f"{home}/in", "delta").writeStream
    query = writer.start(f"{home}/t", "delta", checkpointLocation=f"{home}/checkpoint")

    commits = sorted(Path(home, "t/_delta_log").glob("*.json"))
    actions = map(json.loads, commits[0].read_text().splitlines())
    metadata = next(action["metaData"] for action in actions if "metaData" in action)
    Path(home, "replace").write_text(json.dumps({"metaData": metadata | {"id": str(uuid.uuid4())}}))
    Path(home, "replace").rename(commits[0].with_name(f"{len(commits):020}.json"))

    spark.range(2, 3).write.save(f"{home}/in", "delta", "append")
    query.processAllAvailable()
    query.stop()
    same(rows(spark.read.load(f"{home}/t", "delta")), [(1,), (2,)])


def test_a_restore_before_the_first_batch_of_a_run_ends_it(home):
    copy_one(home, "iceberg", 1)
    shutil.copytree(f"{home}/t", f"{home}/backup")
    copy_one(home, "iceberg", 2)
    writer = spark.readStream.load(f"{home}/in", "delta").writeStream
    query = writer.start(f"{home}/t", "iceberg", checkpointLocation=f"{home}/checkpoint")

    shutil.rmtree(f"{home}/t")
    os.rename(f"{home}/backup", f"{home}/t")
    spark.range(1).write.save(f"{home}/in", "delta", "append")
    with refused("STREAMING_SINK_BATCHES_LOST"):
        query.processAllAvailable()


def test_a_delta_sink_takes_no_number_for_a_time(home):
    spark.sql(f"CREATE TABLE delta.`{home}/t` (id TIMESTAMP) USING delta")
    with refused("DELTA_FAILED_TO_MERGE_FIELDS"):
        copy_one(home, "delta", 1)


def test_a_delta_sink_casts_what_fits(home):
    spark.sql(f"CREATE TABLE delta.`{home}/t` (id INT) USING delta")
    same(copy_one(home, "delta", 1), [1])
    with refused("OVERFLOW"):
        copy_one(home, "delta", 2**40)


def test_a_retention_of_transactions_excuses_no_restore(home):
    def add():
        spark.range(1).toDF("value").write.save(f"{home}/in", "delta", "append")

    retention = "'delta.setTransactionRetentionDuration' = 'interval 30 days'"
    table = BackedUp(home, "delta", f"TBLPROPERTIES ({retention})")
    add()
    writer = spark.readStream.load(f"{home}/in", "delta").writeStream
    query = writer.start(f"{home}/t", "delta", checkpointLocation=f"{home}/checkpoint")
    query.processAllAvailable()

    table.restore()
    add()
    with refused("STREAMING_SINK_BATCHES_LOST"):
        query.processAllAvailable()


def test_a_source_whose_last_read_commit_is_gone_may_have_been_restored(home):
    _, stream, append, _ = lake_source(home, "paimon")
    assert batches(stream(), f"{home}/own")
    read = list(Path(home, "t/snapshot").glob("snapshot-*"))
    append(6)
    for snapshot in read:
        snapshot.unlink()

    with refused("would go unnoticed"):
        batches(stream(), f"{home}/own")
    Path(home, "own/checkpoint/sources/0/last-read").unlink()
    same(batches(stream(), f"{home}/own"), [[(6,)]])
