"""A sync's table does not grow with its number of commits. With SYNC_COMMITS, it prints what each thousand costs."""

import os
import statistics
import time
from pathlib import Path

import pytest
from broker import SERVERS, create, producer, send
from managed import home, rows, spark, sql, submit, until
from stopwatch import applications_cpu_seconds

COMMITS = int(os.environ["SYNC_COMMITS"])
KEYS = 500
# Of the first files: that of most rows, manifests until they are merged, hints and schemas.
STAYING = {"delta": 2, "iceberg": 3, "paimon": 6}
# So that a few commits are enough.
EAGER = {
    "delta": "'delta.checkpointInterval' = '2'",
    "iceberg": "'history.expire.min-snapshots-to-keep' = '1', 'write.metadata.previous-versions-max' = '1'",
    "paimon": "'snapshot.num-retained.min' = '1'",
}


def size_of(file):
    try:
        return file.stat().st_size
    except FileNotFoundError:
        return 0


class Sync:
    def __init__(self, name, lake, alteration, is_keyed=True):
        self.name = name
        self.is_keyed = is_keyed
        self.directory = Path(home, name)
        self.producer = producer()
        self.batches = 0
        self.expected = {}

        create(name)
        submit("source", "create", name, "--servers", SERVERS, "--topic", name)
        self.send(range(KEYS))
        clauses = f"USING {lake} LOCATION '{self.directory}' EVERY '1 ms'"
        clauses += " FORMAT debezium KEYS (id)" if is_keyed else ""
        sql(f"CREATE SYNC {name} FROM {name} INTO db.{name} {clauses}; START SYNC {name}")
        self.wait()
        spark.sql(f"ALTER TABLE db.{name} {alteration}")

    def send(self, keys):
        self.expected |= dict.fromkeys(keys, self.batches)
        events = [{"id": key, "n": self.batches} for key in keys]
        if self.is_keyed:
            events = [{"op": "u", "before": None, "after": row} for row in events]
        send(self.name, *events, through=self.producer)

    def wait(self):
        deadline = time.monotonic() + 180
        while not any(self.directory.glob(f"_sync/*/commits/{self.batches}")):
            assert time.monotonic() < deadline, until(self.name)
            time.sleep(0.005)
        self.batches += 1

    def commit(self):
        self.send([self.batches * 7 % KEYS])
        self.wait()

    def commit_after_an_hour(self):
        sql(f"STOP SYNC {self.name}")
        for name in ("compacted", "expired"):
            next(self.directory.glob(f"_sync/*/{name}")).write_text("0")
        sql(f"START SYNC {self.name}")
        self.commit()

    def files(self):
        walked = [(top, names) for top, _, names in os.walk(self.directory) if "_sync" not in Path(top).parts]
        return [Path(top, name) for top, names in walked for name in names]

    def finish(self):
        sql(f"DROP SYNC {self.name}")
        found = rows(f"SELECT id, n FROM db.{self.name} ORDER BY n")
        assert (dict(found), len(found)) == (self.expected, KEYS if self.is_keyed else KEYS + self.batches - 1)


@pytest.mark.parametrize("lake", ["delta", "iceberg", "paimon"])
def test_old_files_go(lake):
    sync = Sync(f"short_{lake}", lake, f"SET TBLPROPERTIES ('firesteel.sync.retention' = '1 second', {EAGER[lake]})")
    sync.commit()
    first = set(sync.files())
    assert any("delet" in file.name for file in first) == (lake != "paimon")

    while sum(file.exists() for file in first) > STAYING[lake]:
        assert sync.batches < 30, [file for file in first if file.exists()]
        sync.commit_after_an_hour()
    sync.finish()


if COMMITS:

    @pytest.mark.parametrize("lake", ["delta", "iceberg", "paimon"])
    @pytest.mark.parametrize("kind", ["appends", "updates"])
    def test_files_level_off(lake, kind, capsys):
        retention = f"SET TBLPROPERTIES ('firesteel.sync.retention' = '1 second', {EAGER[lake]})"
        sync = Sync(f"{kind}_{lake}", lake, retention, is_keyed=kind == "updates")
        application = until(sync.name)["run"]

        # Manifests and small files come and go in cycles, so one count says little.
        medians = []
        for _ in range(COMMITS // 1000):
            before = applications_cpu_seconds(application)
            samples = []
            for _ in range(1000):
                sync.commit()
                files = sync.files()
                samples.append((len(files), sum(map(size_of, files))))

            seconds = applications_cpu_seconds(application) - before
            count, size = map(statistics.median_low, zip(*samples, strict=True))
            medians.append(count)
            with capsys.disabled():
                print(f"{sync.name}: {seconds:.1f} s of CPU, a median of {count} files and {size} bytes")

        assert medians[-1] <= 1.5 * medians[1]
        sync.finish()


def test_versions_stay_without_a_retention():
    sync = Sync("kept", "iceberg", "UNSET TBLPROPERTIES ('firesteel.sync.retention')")
    spark.sql(f"ALTER TABLE db.kept SET TBLPROPERTIES ('history.expire.max-snapshot-age-ms' = '1', {EAGER['iceberg']})")
    sync.commit()
    sync.commit()
    sync.commit_after_an_hour()
    sync.finish()

    operations = [operation for (operation,) in rows("SELECT operation FROM db.kept.snapshots")]
    assert (len(operations), operations.count("replace")) == (5, 1)
