"""The cases. Each has a target of its own, which holds the rows of the view `old` unless the case says otherwise."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto

from pyspark.sql import functions as F
from targets import Target

TABLE_FORMATS = ("parquet", "delta", "iceberg", "paimon", "jdbc")
FORMATS = (*TABLE_FORMATS, "csv", "json", "orc")

# The columns are id, v and p. `new` shares one id and one partition with `old`.
VIEWS = {
    "old": "(1L, NULL, 'x'), (2L, 'b', 'x'), (3L, 'c', 'y')",
    "new": "(3L, 'C', 'y'), (4L, 'D', 'z')",
    "twice": "(3L, 'C', 'y'), (3L, 'E', 'y')",
}


class Start(Enum):
    ABSENT = auto()
    PLAIN = auto()
    PARTITIONED = auto()


ABSENT, PLAIN, PARTITIONED = Start


@dataclass(frozen=True)
class Case:
    """In SQL, {t} is the table, {using} its USING clause, and {other} a free name."""

    name: str
    start: Start
    action: str | Callable[[Target], object]
    formats: tuple[str, ...] = TABLE_FORMATS
    by_path: bool = False
    settings: Mapping[str, str] = field(default_factory=dict)
    # SQL that has to succeed before the action.
    prepare: str | None = None
    # More of the answer, beside the target's columns and rows.
    observe: Callable[[Target], str] | None = None


def save_mode_cases(mode: str, state: str, start: Start) -> list[Case]:
    return [
        Case(f"save_{mode}_{state}", start, lambda t: t.save(t.writer(mode)), FORMATS, by_path=True),
        Case(f"save_as_table_{mode}_{state}", start, lambda t: t.writer(mode).saveAsTable(t.table), FORMATS),
    ]


def merge_from(source: str) -> str:
    clauses = "WHEN MATCHED THEN UPDATE SET * WHEN NOT MATCHED THEN INSERT *"
    return f"MERGE INTO {{t}} t USING {source} s ON t.id = s.id {clauses}"


def merge_from_delta(target: Target) -> None:
    """Through a view, because Spark cannot read a Delta table that such a MERGE names itself."""
    target.spark.table("twice").write.format("delta").save(target.other_path)
    target.spark.read.format("delta").load(target.other_path).createTempView("twice_in_delta")
    target.sql(merge_from("twice_in_delta"))


DYNAMIC = {"spark.sql.sources.partitionOverwriteMode": "dynamic"}

CASES = [
    *(
        case
        for mode in ("append", "overwrite", "ignore", "error")
        for state, start in (("absent", ABSENT), ("existing", PLAIN))
        for case in save_mode_cases(mode, state, start)
    ),
    # Appends whose options contradict the table.
    Case("append_other_path", PLAIN, lambda t: t.writer("append").saveAsTable(t.table, path=t.other_path)),
    Case("append_other_partitions", PARTITIONED, lambda t: t.writer("append").partitionBy("v").saveAsTable(t.table)),
    Case("append_unknown_format", PLAIN, lambda t: t.writer("append").format("nonsense").saveAsTable(t.table)),
    Case("append_other_format", PLAIN, lambda t: t.writer("append").format("json").saveAsTable(t.table)),
    Case("append_buckets", PLAIN, lambda t: t.writer("append").bucketBy(2, "id").saveAsTable(t.table)),
    Case("save_other_partitions", PARTITIONED, lambda t: t.save(t.writer("append").partitionBy("v")), by_path=True),
    # Options that are left out contradict nothing.
    Case("append_no_format", PLAIN, lambda t: t.rows().write.mode("append").saveAsTable(t.table)),
    Case("append_no_partitions", PARTITIONED, lambda t: t.writer("append").saveAsTable(t.table)),
    # insertInto and writeTo.
    Case("insert_into_append", PARTITIONED, lambda t: t.rows().write.insertInto(t.table)),
    Case("insert_into_overwrite", PARTITIONED, lambda t: t.rows().write.insertInto(t.table, overwrite=True)),
    Case("write_to_create_absent", ABSENT, lambda t: t.creator().create()),
    Case("write_to_create_existing", PLAIN, lambda t: t.creator().create()),
    Case("write_to_replace_absent", ABSENT, lambda t: t.creator().replace()),
    Case("write_to_replace_existing", PLAIN, lambda t: t.creator().replace()),
    Case("write_to_create_or_replace_absent", ABSENT, lambda t: t.creator().createOrReplace()),
    Case("write_to_create_or_replace_existing", PLAIN, lambda t: t.creator().createOrReplace()),
    Case("write_to_append_absent", ABSENT, lambda t: t.rows().writeTo(t.table).append()),
    Case("write_to_append_existing", PLAIN, lambda t: t.rows().writeTo(t.table).append()),
    Case(
        "write_to_overwrite_where",
        PARTITIONED,
        lambda t: t.rows("p = 'y'").writeTo(t.table).overwrite(F.col("p") == "y"),
    ),
    Case("write_to_overwrite_partitions", PARTITIONED, lambda t: t.rows().writeTo(t.table).overwritePartitions()),
    # CREATE and REPLACE.
    Case("create_absent", ABSENT, "CREATE TABLE {t} (id BIGINT, w STRING) {using}"),
    Case("create_existing", PLAIN, "CREATE TABLE {t} (id BIGINT, w STRING) {using}"),
    Case("create_if_not_exists", PLAIN, "CREATE TABLE IF NOT EXISTS {t} (id BIGINT, w STRING) {using}"),
    Case("create_as_absent", ABSENT, "CREATE TABLE {t} {using} AS SELECT * FROM new"),
    Case("create_as_existing", PLAIN, "CREATE TABLE {t} {using} AS SELECT * FROM new"),
    Case("create_as_if_not_exists", PLAIN, "CREATE TABLE IF NOT EXISTS {t} {using} AS SELECT * FROM new"),
    Case("replace_absent", ABSENT, "REPLACE TABLE {t} (id BIGINT, v STRING, p STRING) {using}"),
    Case("replace_existing", PLAIN, "REPLACE TABLE {t} (id BIGINT, v STRING, p STRING) {using}"),
    Case("replace_as_other_columns", PLAIN, "CREATE OR REPLACE TABLE {t} {using} AS SELECT id, v AS w FROM new"),
    # INSERT.
    Case("insert_absent", ABSENT, "INSERT INTO {t} SELECT * FROM new"),
    Case("insert_existing", PLAIN, "INSERT INTO {t} SELECT * FROM new"),
    Case("insert_too_many_columns", PLAIN, "INSERT INTO {t} SELECT *, 1 AS n FROM new"),
    Case("insert_by_name", PLAIN, "INSERT INTO {t} BY NAME SELECT p, id, v FROM new"),
    Case("insert_column_list", PLAIN, "INSERT INTO {t} (p, id) SELECT p, id FROM new"),
    Case("insert_static_partition", PARTITIONED, "INSERT INTO {t} PARTITION (p = 'x') SELECT id, v FROM new"),
    Case("insert_replace_where", PARTITIONED, "INSERT INTO {t} REPLACE WHERE p = 'y' SELECT * FROM new WHERE p = 'y'"),
    Case("overwrite_all", PARTITIONED, "INSERT OVERWRITE {t} SELECT * FROM new"),
    Case("overwrite_static_partition", PARTITIONED, "INSERT OVERWRITE {t} PARTITION (p = 'x') SELECT id, v FROM new"),
    Case("overwrite_dynamic", PARTITIONED, "INSERT OVERWRITE {t} SELECT * FROM new", settings=DYNAMIC),
    # Overwrites with no rows.
    Case("no_rows_all", PARTITIONED, "INSERT OVERWRITE {t} SELECT * FROM new WHERE id < 0"),
    Case("no_rows_static", PARTITIONED, "INSERT OVERWRITE {t} PARTITION (p = 'x') SELECT id, v FROM new WHERE id < 0"),
    Case("no_rows_dynamic", PARTITIONED, "INSERT OVERWRITE {t} SELECT * FROM new WHERE id < 0", settings=DYNAMIC),
    Case("no_rows_save", PLAIN, lambda t: t.save(t.writer("overwrite", "id < 0")), by_path=True),
    # Changes of rows.
    Case("delete_where", PLAIN, "DELETE FROM {t} WHERE id = 2"),
    Case("delete_partition", PARTITIONED, "DELETE FROM {t} WHERE p = 'x'"),
    Case("update_where", PLAIN, "UPDATE {t} SET v = upper(v) WHERE id = 2"),
    Case("merge_upsert", PLAIN, merge_from("new")),
    Case(
        "merge_by_source", PLAIN, "MERGE INTO {t} t USING new s ON t.id = s.id WHEN NOT MATCHED BY SOURCE THEN DELETE"
    ),
    Case("merge_two_for_one", PLAIN, merge_from("twice")),
    Case("merge_two_from_delta", PLAIN, merge_from_delta, formats=("iceberg",)),
    Case("truncate", PLAIN, "TRUNCATE TABLE {t}"),
    # ALTER and DROP.
    Case("alter_add_column", PLAIN, "ALTER TABLE {t} ADD COLUMN n BIGINT"),
    Case("alter_rename_column", PLAIN, "ALTER TABLE {t} RENAME COLUMN v TO w"),
    Case("alter_drop_column", PLAIN, "ALTER TABLE {t} DROP COLUMN v"),
    Case("alter_set_property", PLAIN, "ALTER TABLE {t} SET TBLPROPERTIES ('team' = 'a')", observe=Target.show_team),
    Case(
        "alter_unset_property",
        PLAIN,
        "ALTER TABLE {t} UNSET TBLPROPERTIES ('team')",
        formats=("parquet", "delta", "iceberg", "paimon"),
        prepare="ALTER TABLE {t} SET TBLPROPERTIES ('team' = 'a')",
        observe=Target.show_team,
    ),
    Case("alter_rename_table", PLAIN, "ALTER TABLE {t} RENAME TO {other}", observe=Target.show_other),
    Case("drop_existing", PLAIN, "DROP TABLE {t}"),
    Case("drop_absent", ABSENT, "DROP TABLE {t}"),
    Case("drop_if_exists", ABSENT, "DROP TABLE IF EXISTS {t}"),
]


def cases_of(format_name: str) -> list[Case]:
    return [case for case in CASES if format_name in case.formats]
