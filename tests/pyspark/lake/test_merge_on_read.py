"""Deletion vectors of Delta and position deletes of Iceberg. `with-spark.sh` has Spark read and change such tables."""

import os
import random
from pathlib import Path

import pyarrow.parquet as pq
import pytest
from pyspark.errors import PySparkException
from pyspark.sql import SparkSession

spark = SparkSession.builder.getOrCreate()
ROWS = int(os.environ["MERGE_ROWS"])
MERGE_ON_READ = {
    "delta": "'delta.enableDeletionVectors' = 'true'",
    "iceberg": ", ".join(f"'write.{verb}.mode' = 'merge-on-read'" for verb in ("delete", "update", "merge")),
}
STATEMENTS = [
    "DELETE FROM {t} WHERE id % 17 = {n}",
    "DELETE FROM {t} WHERE id BETWEEN {n}000 AND {n}900 AND v IS NOT NULL",
    "UPDATE {t} SET v = v + {n}, p = 'moved' WHERE id % 13 = {n}",
    # A nested column takes another reader.
    "UPDATE {t} SET s.x = -1 WHERE s.x % 11 = {n} AND id > 3000",
    "DELETE FROM {t} WHERE p = 'moved' AND id IN (SELECT id FROM range({n}000, 9000))",
    "UPDATE {t} SET v = 0 WHERE p IS NULL",
    "UPDATE {t} SET v = 0 WHERE id < 0",
    """MERGE INTO {t} t USING (SELECT id * 97 + {n} AS id FROM range(120)) u ON t.id = u.id
        WHEN MATCHED AND t.v % 3 = 0 THEN DELETE WHEN MATCHED AND t.v % 3 = 1 THEN UPDATE SET v = u.id
        WHEN NOT MATCHED THEN INSERT (id, v, s, p) VALUES (u.id, 1, NULL, 'new')
        WHEN NOT MATCHED BY SOURCE AND t.id % 101 = {n} THEN UPDATE SET v = NULL""",
]


@pytest.fixture(params=MERGE_ON_READ)
def lake(request):
    return request.param


def create(lake, directory, rows, properties, partitions=(), **options):
    rows.write.save(str(directory), lake, partitionBy=list(partitions), **options)
    spark.sql(f"ALTER TABLE {lake}.`{directory}` SET TBLPROPERTIES ({properties})")
    return f"{lake}.`{directory}`"


def digest(rows):
    return rows.selectExpr("count(*)", "sum(hash(*))").first()


def size(directory):
    return sum(file.stat().st_size for file in Path(directory).rglob("*") if file.is_file())


def test_random_statements(lake, tmp_path):
    columns = ["id", "nullif(id % 50, 7) AS v", "named_struct('x', id) AS s", "nullif(string(id % 3), '2') AS p"]
    rows = spark.range(9000).selectExpr(*columns)
    small_row_groups = {"parquet.block.size": 4096}
    marked = create(lake, tmp_path / "marked", rows, MERGE_ON_READ[lake], ["p"], **small_row_groups)
    copied = create(lake, tmp_path / "copied", rows, "'a' = 'b'", ["p"])

    chance = random.Random(lake)
    for _ in range(int(os.environ["MERGE_ROUNDS"])):
        for statement in [*chance.sample(STATEMENTS, len(STATEMENTS)), "OPTIMIZE {t}"]:
            spark.conf.set("spark.sql.files.openCostInBytes", chance.choice(["0", "4m"]))
            number = chance.randrange(1, 9)
            counts = [spark.sql(statement.format(t=table, n=number)).collect() for table in (marked, copied)]

            assert counts[0] == counts[1] or "OPTIMIZE" in statement
            assert digest(spark.table(marked)) == digest(spark.table(copied)), statement
    spark.conf.unset("spark.sql.files.openCostInBytes")
    assert list(tmp_path.glob("marked/**/*delet*"))


def test_large_rewrites_give_the_rows_and_changes_of_small_ones(tmp_path):
    """A large one writes its copied rows by a query of their own."""

    def results(name, open_cost):
        session = spark.newSession()
        session.conf.set("spark.sql.files.openCostInBytes", open_cost)
        rows = session.range(300).selectExpr("id", "nullif(id % 5, 2) AS v")
        table = create("delta", tmp_path / name, rows, "'delta.enableChangeDataFeed' = 'true'")
        merge = f"MERGE INTO {table} t USING (SELECT id * 7 AS id, id AS v FROM range(60)) s ON t.id = s.id"
        statements = [
            f"{merge} WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *",
            f"{merge} WHEN NOT MATCHED BY SOURCE AND t.v = 3 THEN UPDATE SET v = NULL",
            f"UPDATE {table} SET v = -v WHERE v > 20",
            f"DELETE FROM {table} WHERE v = 1",
        ]
        counts = [session.sql(statement).first() for statement in statements]

        changes = session.read.load(str(tmp_path / name), "delta", readChangeFeed=True, startingVersion=2)
        return counts, digest(session.table(table)), digest(changes.drop("_commit_timestamp"))

    assert results("large", "0") == results("small", "4m")


def test_scattered_updates_write_little(lake, tmp_path):
    rows = spark.range(0, ROWS, 1, 4).selectExpr("id", "md5(string(id)) AS text")
    table = create(lake, tmp_path, rows, MERGE_ON_READ[lake])
    before = size(tmp_path)

    step = ROWS // 100
    spark.sql(
        f"MERGE INTO {table} t USING range(0, {ROWS}, {step}) u ON t.id = u.id WHEN MATCHED THEN UPDATE SET text = ''"
    )

    assert size(tmp_path) - before < 50_000
    assert digest(spark.table(table)) == digest(rows.selectExpr("id", f"if(id % {step} = 0, '', text) AS text"))


@pytest.mark.parametrize("marks", [False, True])
def test_a_star_has_only_the_tables_columns(lake, tmp_path, marks):
    rows = spark.range(3).selectExpr("id", "'' AS n")
    table = create(lake, tmp_path, rows, MERGE_ON_READ[lake] if marks else "'a' = 'b'")
    source = "(SELECT id, '' AS n FROM range(2)) s"
    spark.sql(f"MERGE INTO {table} t USING {source} ON t.id = s.id WHEN MATCHED AND hash(t.*) <> hash(s.*) THEN DELETE")
    spark.sql(f"UPDATE {table} SET n = to_json(struct(*)) WHERE id = 2")

    assert sorted(spark.table(table).collect()) == [(0, ""), (1, ""), (2, '{"id":2,"n":""}')]


def test_change_feed_and_restore(tmp_path):
    properties = MERGE_ON_READ["delta"] + ", 'delta.enableChangeDataFeed' = 'true'"
    table = create("delta", tmp_path, spark.range(0, 4, 1, 1), properties)
    spark.sql(f"DELETE FROM {table} WHERE id = 0")
    spark.sql(f"UPDATE {table} SET id = 9 WHERE id = 1")

    changes = spark.read.load(str(tmp_path), "delta", readChangeFeed=True, startingVersion=2)
    assert sorted(row[:2] for row in changes.collect()) == [
        (0, "delete"),
        (1, "update_preimage"),
        (9, "update_postimage"),
    ]
    assert spark.sql(f"SELECT min(id), count(*) FROM {table}").first() == (2, 3)

    spark.sql(f"RESTORE {table} TO VERSION AS OF 2")
    assert sorted(row.id for row in spark.table(table).collect()) == [1, 2, 3]


@pytest.mark.parametrize("other", ["DELETE FROM {} WHERE id = 2", "OPTIMIZE {}"])
def test_deletes_conflict_with_a_change_of_their_file(tmp_path, other):
    table = create("iceberg", tmp_path, spark.range(0, 4, 1, 1), MERGE_ON_READ["iceberg"])
    spark.sql(f"DELETE FROM {table} WHERE id = 0")

    spark.sql("START TRANSACTION")
    spark.sql(f"DELETE FROM {table} WHERE id = 1")
    spark.newSession().sql(other.format(table))
    with pytest.raises(PySparkException, match="was faster"):
        spark.sql("COMMIT")
    assert spark.table(table).where("id < 2").collect() == [(1,)]


def test_rewritten_rows_keep_their_lineage(lake, tmp_path):
    """`row_lineage.py` has Spark judge the metadata."""

    def written_by(statement):
        before = set(tmp_path.rglob("*.parquet"))
        spark.sql(statement)
        files = map(pq.read_table, set(tmp_path.rglob("*.parquet")) - before)
        return sorted(tuple(row.values()) for file in files for row in file.to_pylist())

    turns_on = {"delta": "delta.enableRowTracking = true", "iceberg": "'format-version' = 3"}[lake]
    table = create(lake, tmp_path, spark.range(10, 13, 1, 1), turns_on)
    assert written_by(f"INSERT INTO {table} VALUES 20") == [(20,)]

    # Iceberg numbers the old rows with the next commit, after the new one.
    first = int(lake == "iceberg")
    copied = written_by(f"UPDATE {table} SET id = 13 WHERE id = 11")
    assert copied == [(10, first, 1), (12, first + 2, 1), (13, first + 1, None)]

    spark.sql(f"ALTER TABLE {table} SET TBLPROPERTIES ({MERGE_ON_READ[lake]})")
    assert written_by(f"UPDATE {table} SET id = 14 WHERE id = 12") == [(14, first + 2, None)]
    assert written_by(f"UPDATE {table} SET id = 21 WHERE id IN (10, 20)") == sorted(
        [(21, first, None), (21, 3 - 3 * first, None)]
    )
    assert sorted(row.id for row in spark.table(table).collect()) == [13, 14, 21, 21]
