"""Writes and maintenance keep what Spark keeps. Each case has a new session, and a table `$t`."""

import json
import os

import pyarrow as pa
import pyarrow.parquet as pq
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

first_session = SparkSession.builder.getOrCreate()


class Table:
    def __init__(self, kind, root):
        self.kind = kind
        self.spark = first_session.newSession()
        self.path = root / ("default.db" if kind == "paimon" else "default") / "t"
        self.name = f"delta.`{self.path}`" if kind == "delta" else "lake.default.t"
        if kind != "delta":
            self.spark.conf.set("spark.sql.catalog.lake", f"org.apache.{kind}.spark.SparkCatalog")
            self.spark.conf.set("spark.sql.catalog.lake.warehouse", str(root))
        if kind == "iceberg":
            self.spark.conf.set("spark.sql.catalog.lake.type", "hadoop")

    def sql(self, statement="SELECT * FROM $t"):
        return sorted(map(tuple, self.spark.sql(statement.replace("$t", self.name)).collect()))

    def create(self, rest="PARTITIONED BY (p) AS SELECT 1 AS id, 7 AS p"):
        self.sql(f"CREATE TABLE $t USING {self.kind} {rest}")

    def actions(self, name):
        lines = [line for file in sorted(self.path.glob("_delta_log/*.json")) for line in file.read_text().splitlines()]
        return [action[name] for action in map(json.loads, lines) if name in action]

    def commit_as_another_engine(self, **actions):
        version = len(list(self.path.glob("_delta_log/*.json")))
        lines = [json.dumps({name: action}) for name, action in actions.items()]
        (self.path / f"_delta_log/{version:020}.json").write_text("\n".join(lines))

    def age(self):
        for file in self.path.rglob("*"):
            os.utime(file, (1e9, 1e9))


@pytest.fixture
def t(request, tmp_path):
    return Table(request.param, tmp_path)


def formats(*kinds):
    return pytest.mark.parametrize("t", kinds, indirect=True)


def refused(words):
    return pytest.raises(PySparkException, match=f"(?i){words}")


@formats("delta", "iceberg", "paimon")
def test_a_day_without_input_keeps_its_partition(t):
    t.create()
    t.sql("SET spark.sql.sources.partitionOverwriteMode = dynamic")
    t.sql("INSERT OVERWRITE $t PARTITION (p = 7) SELECT 2 WHERE false")
    assert t.sql() == [(1, 7)]


@formats("delta")
@pytest.mark.parametrize("option", ["replaceUsing", "replaceOn", "replace_where"])
def test_what_narrows_an_overwrite_is_not_dropped(t, option):
    t.create()
    with refused(option):
        t.spark.sql("SELECT 2 AS id, 8 AS p").write.option(option, "p").save(str(t.path), "delta", "overwrite")
    assert t.sql() == [(1, 7)]


@formats("paimon")
def test_a_branch_is_not_main(t):
    t.create()
    t.sql("SET spark.paimon.branch = trial")
    with refused("branch"):
        t.sql("INSERT OVERWRITE $t VALUES (2, 7)")


@formats("iceberg", "paimon")
def test_the_calendar_of_plain_files_does_not_count(t):
    t.create("AS SELECT id, DATE '0001-01-01' AS day FROM range(2)")
    t.sql("SET spark.sql.parquet.datetimeRebaseModeInRead = LEGACY")
    t.sql("DELETE FROM $t WHERE id = 1")
    assert t.sql("SELECT string(day) FROM $t") == [("0001-01-01",)]


@formats("iceberg")
def test_a_rollback_after_a_replace(t):
    t.sql("CREATE TABLE $t (id INT NOT NULL, amount INT COMMENT 'cents')")
    t.sql("INSERT INTO $t VALUES (1, 100)")
    [(good,)] = t.sql("SELECT snapshot_id FROM $t.snapshots")
    t.sql("REPLACE TABLE $t AS SELECT 2 AS id, 0 AS amount")
    t.sql(f"CALL lake.system.set_current_snapshot('default.t', {good})")
    assert t.sql() == [(1, 100)]


@formats("delta", "iceberg")
def test_a_clean_up_keeps_hidden_directories_and_follows_no_link(t):
    t.create()
    partition = next(t.path.rglob("*.parquet")).parent
    hidden = partition.parent / "_checkpoint_job=a/offsets"
    orphan = partition / "orphan.parquet"
    hidden.parent.mkdir()
    hidden.touch()
    orphan.touch()
    t.age()
    (partition.parent / "latest").symlink_to(partition)

    t.sql("VACUUM $t" if t.kind == "delta" else "CALL lake.system.remove_orphan_files('default.t')")
    assert (t.sql(), hidden.exists(), orphan.exists()) == ([(1, 7)], True, False)


@formats("delta", "iceberg", "paimon")
def test_a_short_file_is_named(t):
    t.create()
    file = next(t.path.rglob("*.parquet"))
    file.write_bytes(file.read_bytes()[:50])
    with refused(file.name):
        t.sql()


@formats("delta")
def test_a_checkpoint_keeps_struct_statistics(t):
    t.create("TBLPROPERTIES (delta.checkpointInterval = 1) AS SELECT 1 AS id")
    t.sql("INSERT INTO $t VALUES (2)")
    checkpoint = max(t.path.glob("_delta_log/*.parquet"))
    actions = pq.read_table(checkpoint)
    add = actions["add"].combine_chunks()
    fields = {field.name: add.field(field.name) for field in add.type}
    fields["stats_parsed"] = pa.array(json.loads(text or "null") for text in fields.pop("stats").to_pylist())
    add = pa.StructArray.from_arrays(fields.values(), list(fields), mask=add.is_null())
    pq.write_table(actions.drop_columns("add").append_column("add", add), checkpoint)
    t.age()

    t.sql("INSERT INTO $t VALUES (3)")
    added = pq.read_table(max(t.path.glob("_delta_log/*.parquet")))["add"].drop_null().to_pylist()
    assert sorted(json.loads(add["stats"])["maxValues"]["id"] for add in added) == [1, 2, 3]


@formats("delta")
def test_clustering_columns(t):
    t.create("CLUSTER BY (k) TBLPROPERTIES (delta.columnMapping.mode = 'name') AS SELECT 1 AS id, 2 AS k")
    assert [action["domain"] for action in t.actions("domainMetadata")] == ["delta.clustering"]
    with refused("cluster"):
        t.sql("ALTER TABLE $t DROP COLUMN k")

    t.sql("ALTER TABLE $t CLUSTER BY (id)")
    t.sql("ALTER TABLE $t DROP COLUMN k")
    t.sql("OPTIMIZE $t")
    assert t.sql() == [(1,)]


@formats("delta")
def test_a_symlink_manifest_does_not_go_stale(t):
    t.create()
    properties = {"delta.compatibility.symlinkFormatManifest.enabled": "true"}
    t.commit_as_another_engine(metaData=t.actions("metaData")[0] | {"configuration": properties})
    with refused("symlinkFormatManifest"):
        t.sql("UPDATE $t SET id = 2")
    assert t.sql() == [(1, 7)]


@formats("delta")
def test_a_column_widened_to_decimal(t):
    t.create("AS SELECT 5 AS n")
    [metadata] = t.actions("metaData")
    metadata["schemaString"] = metadata["schemaString"].replace("integer", "decimal(14,2)")
    features = {"readerFeatures": ["typeWidening"], "writerFeatures": ["typeWidening"]}
    t.commit_as_another_engine(metaData=metadata, protocol={"minReaderVersion": 3, "minWriterVersion": 7} | features)
    assert t.sql("SELECT string(n) FROM $t WHERE n > 4.5") == [("5.00",)]


@formats("delta")
def test_a_table_with_protected_checkpoints_is_written(t):
    t.create("AS SELECT 5 AS n")
    features = {"minReaderVersion": 1, "minWriterVersion": 7, "writerFeatures": ["checkpointProtection"]}
    t.commit_as_another_engine(protocol=features)
    t.sql("INSERT INTO $t VALUES (6)")
    assert t.sql() == [(5,), (6,)]


@formats("paimon")
def test_snapshots_expire(t):
    t.create("TBLPROPERTIES ('snapshot.num-retained.min' = 1, 'snapshot.num-retained.max' = 2) AS SELECT 0 AS id")
    for statement in ["OVERWRITE $t VALUES (1)", "INTO $t VALUES (2)", "INTO $t VALUES (3)"]:
        t.sql(f"INSERT {statement}")

    assert t.sql() == [(1,), (2,), (3,)]
    assert [len(list(t.path.rglob(name))) for name in ("*.parquet", "snapshot-*")] == [3, 2]


@formats("paimon")
def test_a_write_id_outlives_its_snapshot(t):
    t.create("TBLPROPERTIES ('snapshot.num-retained.min' = 1, 'snapshot.num-retained.max' = 1) AS SELECT 0 AS id")
    for _ in range(2):
        t.spark.sql("SELECT 5 AS id").writeTo(t.name).options(txnAppId="nightly", txnVersion=1).append()
        t.sql("INSERT INTO $t VALUES (0)")
    assert t.sql("SELECT sum(id) FROM $t") == [(5,)]
    assert len(list(t.path.rglob("snapshot-*"))) == 1


@formats("iceberg")
def test_no_rollback_to_a_field_of_another_type(t):
    t.create("AS SELECT array(named_struct('x', 1)) AS s")
    [(good,)] = t.sql("SELECT snapshot_id FROM $t.snapshots")
    t.sql("REPLACE TABLE $t AS SELECT array(named_struct('x', 'text')) AS s")
    with refused("another type"):
        t.sql(f"CALL lake.system.set_current_snapshot('default.t', {good})")


@formats("delta")
def test_a_replacement_that_would_delete_the_log(t):
    t.name = "replaced"
    t.create()
    with refused("DELTA_TABLE_LOCATION_MISMATCH"):
        t.spark.range(1).write.saveAsTable(t.name, "delta", "overwrite", path=str(t.path))
    assert t.sql() == [(1, 7)]
    t.sql("DROP TABLE $t")


@formats("delta")
def test_a_new_table_among_other_files(t):
    t.spark.range(1).write.parquet(str(t.path))
    with refused("NON_EMPTY_LOCATION"):
        t.sql(f"CREATE TABLE among USING delta LOCATION '{t.path}' AS SELECT 1 AS id")


@formats("delta")
def test_replace_where_beside_an_unchanged_schema(t):
    t.create()
    rows = t.spark.sql("SELECT 8 AS p, 2 AS id")
    rows.write.save(str(t.path), "delta", "overwrite", "p", replaceWhere="p = 8", overwriteSchema=True)
    assert t.sql() == [(1, 7), (2, 8)]


@formats("iceberg")
def test_a_table_that_accepts_any_schema(t):
    def merge(values):
        t.spark.sql(f"SELECT * FROM VALUES ({values}) v(n, x)").writeTo(t.name).option("mergeSchema", True).append()

    t.sql("CREATE TABLE $t (n INT, x FLOAT) TBLPROPERTIES ('write.spark.accept-any-schema' = true)")
    t.sql("INSERT INTO $t SELECT 2F AS x, 1 AS n")
    merge("5000000000, 1.23456789012D")
    with refused("cannot change"):
        merge("3.7D, 0D")
    assert t.sql() == [(1, 2.0), (5000000000, 1.23456789012)]


@formats("iceberg")
def test_an_insert_of_any_schema_goes_by_name_and_rounds_nothing(t):
    t.sql("CREATE TABLE $t (x FLOAT, s STRUCT<a: INT, b: INT>) TBLPROPERTIES ('write.spark.accept-any-schema' = true)")
    t.sql("INSERT INTO $t SELECT 1F AS x, named_struct('b', 2, 'a', 1) AS s")
    t.sql("INSERT INTO $t VALUES (2, NULL)")
    with refused("cannot change"):
        t.sql("INSERT INTO $t SELECT 3.123456789D AS x")

    t.spark.conf.set("spark.sql.iceberg.merge-schema", True)
    t.sql("INSERT INTO $t (x) VALUES (3.123456789D)")
    t.sql("INSERT INTO $t SELECT 9 AS n, 4D AS x")
    with refused("cannot change"):
        t.sql("INSERT INTO $t SELECT 9007199254740993 AS x")
    assert t.sql() == [(1, (1, 2), None), (2, None, None), (3.123456789, None, None), (4, None, 9)]


@formats("delta", "iceberg")
def test_an_update_keeps_the_fields_that_its_source_lacks(t):
    t.create("AS SELECT id, if(id < 2, struct(1 AS a, 2 AS b, struct(3 AS x, 4 AS y) AS n), NULL) AS s FROM range(4)")
    source = "SELECT id, if(id % 2 = 0, struct(5 AS a, struct(7 AS x) AS n), NULL) AS s FROM range(4)"
    t.sql(f"MERGE WITH SCHEMA EVOLUTION INTO $t t USING ({source}) u ON t.id = u.id WHEN MATCHED THEN UPDATE SET *")
    assert t.sql() == [(0, (5, 2, (7, 4))), (1, (None, 2, (None, 4))), (2, (5, None, (7, None))), (3, None)]


@formats("delta")
def test_a_partial_replacement_keeps_the_physical_names(t):
    t.create("TBLPROPERTIES ('delta.columnMapping.mode' = 'name') AS SELECT 1 AS id, 7 AS p")
    with refused("under column mapping"):
        t.sql("REPLACE TABLE $t USING delta OPTIONS (replaceWhere 'p = 8') AS SELECT 2 AS id, 8 AS p")
    assert t.sql() == [(1, 7)]


@formats("iceberg")
def test_an_insert_of_any_schema_shifts_no_time(t):
    t.sql("CREATE TABLE $t (at TIMESTAMP) TBLPROPERTIES ('write.spark.accept-any-schema' = true)")
    insert = "INSERT INTO $t SELECT TIMESTAMP_NTZ '1970-01-01' AS at"
    t.spark.conf.set("spark.sql.session.timeZone", "UTC")
    t.sql(insert)

    t.spark.conf.set("spark.sql.session.timeZone", "Asia/Tokyo")
    with refused("TIMESTAMP_NTZ"):
        t.sql(insert)
    assert t.sql("SELECT unix_micros(at) FROM $t") == [(0,)]


@formats("delta", "iceberg")
def test_only_a_table_qualifies_an_assigned_column(t):
    t.create("AS SELECT 'top' AS v, struct('inner' AS v) AS s")
    for column in ["s.s", "typo.v"]:
        with refused("no column"):
            t.sql(f"UPDATE $t SET {column} = NULL")

    t.sql("UPDATE $t AS s SET s.v = 'new'")
    assert t.sql() == [("new", ("inner",))]

    t.sql("MERGE INTO $t USING (SELECT 'own' AS v) u ON true WHEN MATCHED THEN UPDATE SET u.v = u.v")
    t.sql("MERGE INTO $t USING (SELECT 'field' AS w) s ON true WHEN MATCHED THEN UPDATE SET s.v = w")
    assert t.sql() == [("own", ("field",))]


@formats("iceberg")
def test_a_qualifier_that_begins_like_a_column(t):
    t.create("AS SELECT 1 AS lake")
    t.sql("UPDATE $t SET $t.lake = 2")
    assert t.sql() == [(2,)]


@formats("iceberg")
def test_a_merge_with_evolution_rounds_nothing(t):
    def merge(assignments):
        source = "(SELECT 2.75D AS n, 1.23456789012D AS x) u"
        t.sql(f"MERGE WITH SCHEMA EVOLUTION INTO $t USING {source} ON true WHEN MATCHED THEN UPDATE SET {assignments}")

    t.create("AS SELECT 1 AS n, 1F AS x")
    with refused("cannot change"):
        merge("*")
    merge("n = int(u.n), x = u.x")
    assert t.sql() == [(2, 1.23456789012)]


@formats("delta")
def test_a_clone_that_replaces_a_table_issues_no_identity_twice(t):
    copy = f"delta.`{t.path}-copy`"
    t.sql("CREATE TABLE $t (id BIGINT GENERATED ALWAYS AS IDENTITY, n INT) USING delta")

    issued = []
    for _ in range(2):
        t.sql(f"CREATE OR REPLACE TABLE {copy} SHALLOW CLONE $t")
        t.sql(f"INSERT INTO {copy} (n) VALUES (0)")
        issued += t.sql(f"SELECT id FROM {copy}")
    assert issued == [(1,), (2,)]


@formats("iceberg", "paimon")
def test_an_assigned_struct_loses_no_field(t):
    t.create("AS SELECT 1 AS id, named_struct('street', 'Old', 'zip', 10) AS address")
    merge = "INTO $t t USING (SELECT 1 AS id, named_struct('street', 'New') AS address) s ON t.id = s.id"
    for statement in [
        "UPDATE $t SET address = named_struct('street', 'New')",
        f"MERGE {merge} WHEN MATCHED THEN UPDATE SET address = s.address",
        f"MERGE WITH SCHEMA EVOLUTION {merge} WHEN MATCHED THEN UPDATE SET address = s.address",
    ]:
        with refused("CANNOT_FIND_DATA"):
            t.sql(statement)
    assert t.sql() == [(1, ("Old", 10))]


@formats("delta", "iceberg", "paimon")
def test_a_merge_rewrites_only_the_files_in_which_a_clause_acts(t):
    t.create("PARTITIONED BY (p) AS SELECT id, id AS p FROM range(2)")
    before = set(t.sql("SELECT file_path FROM $t.files"))
    t.sql("MERGE INTO $t t USING range(2) s ON t.id = s.id WHEN MATCHED AND s.id = 1 THEN UPDATE SET id = 5")
    assert t.sql() == [(0, 0), (5, 1)]
    assert len(before & set(t.sql("SELECT file_path FROM $t.files"))) == 1

    twice = "(VALUES (0, 'x'), (0, 'y') AS v(id, kind))"
    with refused("source rows match one row"):
        t.sql(f"MERGE INTO $t t USING {twice} s ON t.id = s.id WHEN MATCHED AND kind = 'x' THEN DELETE")


@formats("delta", "iceberg", "paimon")
def test_a_new_column_loses_no_collation(t):
    query = "SELECT 1 AS id, 'Ana' COLLATE UTF8_LCASE AS name"
    with refused("collation"):
        t.create(f"AS {query}")
    with refused("collation"):
        t.spark.sql(query).write.save(str(t.path.parent / "saved"), t.kind)

    t.create("AS SELECT 1 AS id")
    with refused("collation"):
        t.spark.sql(query).writeTo(t.name).option("mergeSchema", "true").append()
    with refused("collation"):
        t.sql(f"MERGE WITH SCHEMA EVOLUTION INTO $t t USING ({query}) s ON t.id = s.id WHEN MATCHED THEN UPDATE SET *")
    with refused("collation"):
        t.sql(f"CREATE OR REPLACE TABLE $t USING {t.kind} AS {query}")
    assert t.sql() == [(1,)]


def test_a_value_that_would_widen_a_delta_column_is_not_rounded(tmp_path):
    spark, table = first_session.newSession(), f"delta.`{tmp_path}`"
    spark.sql(f"CREATE TABLE {table} (n DECIMAL(5, 1)) USING delta TBLPROPERTIES (delta.enableTypeWidening = true)")
    finer = "SELECT CAST(1.25 AS DECIMAL(6, 2)) AS n"

    with pytest.raises(PySparkException, match="cannot change from"):
        spark.sql(f"MERGE WITH SCHEMA EVOLUTION INTO {table} USING ({finer}) ON false WHEN NOT MATCHED THEN INSERT *")
    with pytest.raises(PySparkException, match="cannot change from"):
        spark.sql(finer).writeTo(table).option("mergeSchema", "true").append()


def test_an_iceberg_table_can_forbid_evolution(tmp_path):
    spark = first_session.newSession()
    forbids = "TBLPROPERTIES ('write.spark.auto-schema-evolution.enabled' = 'false')"
    spark.sql(f"CREATE TABLE fixed (id INT) USING iceberg LOCATION '{tmp_path}' {forbids}")
    source = "(SELECT 1 AS id, 2 AS other)"
    spark.sql(f"MERGE WITH SCHEMA EVOLUTION INTO fixed USING {source} ON false WHEN NOT MATCHED THEN INSERT *")
    assert spark.table("fixed").collect() == [(1,)]


def test_paimons_write_id_outlasts_an_expiry_by_another_engine(tmp_path):
    spark, path = first_session.newSession(), tmp_path / "t"

    def write(**options):
        spark.range(1).write.save(str(path), "paimon", "append", **options)
        return spark.read.load(str(path), "paimon").count()

    write(txnAppId="job", txnVersion=1)
    write()
    (path / "snapshot/snapshot-1").unlink()
    assert write(txnAppId="job", txnVersion=1) == 2

    (record,) = path.glob("_firesteel/writes/*/*")
    record.rename(f"{record}.pending")
    with pytest.raises(PySparkException, match="LAKE_WRITE_IN_DOUBT"):
        write(txnAppId="job", txnVersion=1)


def test_paimons_own_expiry_decides_an_interrupted_write(tmp_path):
    spark, path = first_session.newSession(), tmp_path / "t"
    retention = "'snapshot.num-retained.min' = '1', 'snapshot.num-retained.max' = '2'"
    spark.sql(f"CREATE TABLE brief (id BIGINT) USING paimon LOCATION '{path}' TBLPROPERTIES ({retention})")

    def write(**options):
        spark.range(1).write.save(str(path), "paimon", "append", **options)
        return spark.read.load(str(path), "paimon").count()

    write(txnAppId="job", txnVersion=1)
    (folder,) = path.glob("_firesteel/writes/*")
    # The version 2 was killed before its commit, and another write takes that snapshot.
    (folder / "2@2.pending").touch()
    assert [write(), write(), write()] == [2, 3, 4]
    assert [write(txnAppId="job", txnVersion=version) for version in (1, 2, 2)] == [4, 5, 5]
