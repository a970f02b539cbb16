"""The cases. Each has a target of its own, which holds the rows of the view `old` unless the case says otherwise."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from enum import Enum, auto

from pyspark.sql import DataFrameWriter
from pyspark.sql import functions as F
from targets import Target

TABLE_FORMATS = ("parquet", "delta", "iceberg", "paimon", "jdbc")
CATALOG_LAKES = ("iceberg", "paimon")
LAKES = ("delta", *CATALOG_LAKES)
IN_FILES = ("parquet", *LAKES)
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
NO_ROWS = "id < 0"
OVERWRITE_X = "INSERT OVERWRITE {t} PARTITION (p = 'x') SELECT id, v FROM new"


def no_rows_cases(layout: str, start: Start, columns: list[str]) -> list[Case]:
    def save(target: Target) -> None:
        writer = target.writer("overwrite", NO_ROWS)
        target.save(writer.partitionBy(*columns) if columns else writer)

    return [
        Case(
            f"dyn_none_{layout}_insert_into",
            start,
            lambda t: t.rows(NO_ROWS).write.insertInto(t.table, True),
            IN_FILES,
            settings=DYNAMIC,
        ),
        Case(f"dyn_none_{layout}_save", start, save, IN_FILES, settings=DYNAMIC, by_path=True),
        Case(
            f"dyn_none_{layout}_save_as_table",
            start,
            lambda t: t.writer("overwrite", NO_ROWS).saveAsTable(t.table, partitionBy=columns or None),
            IN_FILES,
            settings=DYNAMIC,
        ),
        Case(
            f"none_{layout}_overwrite_partitions",
            start,
            lambda t: t.rows(NO_ROWS).writeTo(t.table).overwritePartitions(),
            IN_FILES,
        ),
    ]


def overwrite_option_cases(
    name: str, settings: Mapping[str, str], key: str, value: str, formats: tuple[str, ...]
) -> list[Case]:
    """Each way to overwrite a partitioned table, with one option."""

    def writer(target: Target) -> DataFrameWriter:
        return target.writer("overwrite").option(key, value)

    lakes = tuple(one for one in formats if one != "parquet")
    cases = [
        Case("sql", PARTITIONED, f"INSERT OVERWRITE {{t}} WITH ('{key}' = '{value}') SELECT * FROM new", formats),
        Case("insert_into", PARTITIONED, lambda t: writer(t).insertInto(t.table), formats),
        Case("save", PARTITIONED, lambda t: t.save(writer(t).partitionBy("p")), formats, by_path=True),
        Case("save_as_table", PARTITIONED, lambda t: writer(t).partitionBy("p").saveAsTable(t.table), formats),
        Case("true", PARTITIONED, lambda t: t.rows().writeTo(t.table).option(key, value).overwrite(F.lit(True)), lakes),
    ]
    return [replace(case, name=f"{name}_{case.name}", settings=settings) for case in cases]


def create_with(clauses: str) -> str:
    return f"CREATE TABLE {{t}} {{using}} {clauses} AS SELECT * FROM old"


def twice(write: Callable[[Target], object]) -> Callable[[Target], object]:
    return lambda target: [write(target), write(target)]


def overwrite_after_new_field(target: Target) -> None:
    target.sql("ALTER TABLE {t} ADD PARTITION FIELD p")
    target.sql(OVERWRITE_X)


def replace_then_overwrite_partitions(target: Target) -> None:
    target.writer("overwrite").partitionBy("p").saveAsTable(target.table)
    target.writer("overwrite", "p = 'z'").partitionBy("p").saveAsTable(target.table, partitionOverwriteMode="dynamic")


def jdbc_view(target: Target) -> str:
    view = f"v_{target.name}"
    target.sql(f"CREATE TEMPORARY VIEW {view} USING jdbc OPTIONS (url '{target.url}', dbtable '{target.name}')")
    return view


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
    # Each way to write has its own rule for partitionOverwriteMode, as a setting (dyn_) and as an option.
    Case("dyn_none_named", PARTITIONED, OVERWRITE_X + " WHERE id < 0", IN_FILES, settings=DYNAMIC),
    Case("dyn_named", PARTITIONED, OVERWRITE_X, IN_FILES, settings=DYNAMIC),
    Case(
        "dyn_none_plain_sql", PLAIN, "INSERT OVERWRITE {t} SELECT * FROM new WHERE id < 0", IN_FILES, settings=DYNAMIC
    ),
    Case("dyn_plain_sql", PLAIN, "INSERT OVERWRITE {t} SELECT * FROM new", TABLE_FORMATS, settings=DYNAMIC),
    *no_rows_cases("plain", PLAIN, []),
    *no_rows_cases("parts", PARTITIONED, ["p"]),
    Case(
        "dyn_save",
        PARTITIONED,
        lambda t: t.save(t.writer("overwrite").partitionBy("p")),
        IN_FILES,
        settings=DYNAMIC,
        by_path=True,
    ),
    Case(
        "static_save",
        PARTITIONED,
        lambda t: t.save(t.writer("overwrite").partitionBy("p")),
        CATALOG_LAKES,
        by_path=True,
    ),
    Case(
        "dyn_save_as_table",
        PARTITIONED,
        lambda t: t.writer("overwrite").partitionBy("p").saveAsTable(t.table),
        IN_FILES,
        settings=DYNAMIC,
    ),
    Case(
        "dyn_save_as_table_no_parts",
        PARTITIONED,
        lambda t: t.writer("overwrite").saveAsTable(t.table),
        IN_FILES,
        settings=DYNAMIC,
    ),
    Case(
        "dyn_save_as_table_other_parts",
        PARTITIONED,
        lambda t: t.writer("overwrite").partitionBy("v").saveAsTable(t.table),
        ("parquet",),
        settings=DYNAMIC,
    ),
    Case(
        "dyn_save_as_table_was_plain",
        PLAIN,
        lambda t: t.writer("overwrite").partitionBy("p").saveAsTable(t.table),
        ("parquet",),
        settings=DYNAMIC,
    ),
    Case(
        "dyn_replace_as",
        PARTITIONED,
        "CREATE OR REPLACE TABLE {t} {using} PARTITIONED BY (p) AS SELECT * FROM new",
        IN_FILES,
        settings=DYNAMIC,
    ),
    Case(
        "option_insert_into",
        PARTITIONED,
        lambda t: t.rows().write.option("partitionOverwriteMode", "dynamic").insertInto(t.table, True),
        TABLE_FORMATS,
    ),
    Case(
        "option_static_insert_into",
        PARTITIONED,
        lambda t: t.rows().write.option("partitionOverwriteMode", "static").insertInto(t.table, True),
        TABLE_FORMATS,
        settings=DYNAMIC,
    ),
    Case(
        "option_overwrite_true",
        PARTITIONED,
        lambda t: t.rows().writeTo(t.table).option("overwrite-mode", "dynamic").overwrite(F.lit(True)),
        ("iceberg",),
    ),
    Case(
        "dyn_named_bucket",
        ABSENT,
        OVERWRITE_X,
        ("iceberg",),
        prepare=create_with("PARTITIONED BY (p, bucket(16, id))"),
        settings=DYNAMIC,
    ),
    Case("dyn_named_evolved", PLAIN, overwrite_after_new_field, ("iceberg",), settings=DYNAMIC),
    Case(
        "dyn_plain_evolved",
        PARTITIONED,
        "INSERT OVERWRITE {t} SELECT * FROM new",
        ("iceberg",),
        prepare="ALTER TABLE {t} DROP PARTITION FIELD p",
        settings=DYNAMIC,
    ),
    *overwrite_option_cases("dyn_but_static", DYNAMIC, "partitionOverwriteMode", "static", IN_FILES),
    *overwrite_option_cases("dyn_but_own_static", DYNAMIC, "overwrite-mode", "static", CATALOG_LAKES),
    Case(
        "dyn_overwrite_true",
        PARTITIONED,
        lambda t: t.rows().writeTo(t.table).overwrite(F.lit(True)),
        LAKES,
        settings=DYNAMIC,
    ),
    Case(
        "dyn_replace_where_true",
        PARTITIONED,
        "INSERT INTO {t} REPLACE WHERE true SELECT * FROM new",
        LAKES,
        settings=DYNAMIC,
    ),
    Case(
        "option_dynamic_overwrite_true",
        PARTITIONED,
        lambda t: t.rows().writeTo(t.table).option("partitionOverwriteMode", "dynamic").overwrite(F.lit(True)),
        LAKES,
    ),
    Case(
        "replace_where_moves_partition",
        PARTITIONED,
        lambda t: (
            t.rows("p = 'y'")
            .selectExpr("id", "v", "'n' AS n", "p")
            .writeTo(t.table)
            .using("delta")
            .partitionedBy("p")
            .option("replaceWhere", "p = 'y'")
            .createOrReplace()
        ),
        ("delta",),
    ),
    Case("option_save_as_table", PARTITIONED, replace_then_overwrite_partitions, ("parquet",)),
    # Writes that repeat what their table has.
    Case(
        "append_upper",
        PARTITIONED,
        lambda t: t.writer("append").format(t.format.upper()).partitionBy("P").saveAsTable(t.table),
        IN_FILES,
    ),
    Case(
        "append_parquet", PLAIN, lambda t: t.writer("append").format("parquet").saveAsTable(t.table), TABLE_FORMATS[1:]
    ),
    Case(
        "append_hive",
        PLAIN,
        lambda t: t.writer("append").format("hive").saveAsTable(t.table),
        ("parquet", *CATALOG_LAKES),
    ),
    Case(
        "append_class",
        PLAIN,
        lambda t: (
            t.writer("append")
            .format("org.apache.spark.sql.execution.datasources.parquet.ParquetFileFormat")
            .saveAsTable(t.table)
        ),
        ("parquet",),
    ),
    Case(
        "append_same_buckets",
        ABSENT,
        twice(lambda t: t.writer("append").partitionBy("p").bucketBy(2, "id").saveAsTable(t.table)),
        ("parquet", *CATALOG_LAKES),
    ),
    Case(
        "append_same_sorted",
        ABSENT,
        twice(lambda t: t.writer("append").bucketBy(2, "ID", "p").sortBy("V").saveAsTable(t.table)),
        ("parquet",),
    ),
    Case(
        "append_sql_buckets",
        ABSENT,
        lambda t: t.writer("append").bucketBy(2, "id").saveAsTable(t.table),
        ("parquet", "iceberg"),
        prepare=create_with("CLUSTERED BY (id) INTO 2 BUCKETS"),
    ),
    Case(
        "append_transform_buckets",
        ABSENT,
        lambda t: t.writer("append").bucketBy(2, "id").saveAsTable(t.table),
        ("iceberg",),
        prepare=create_with("PARTITIONED BY (bucket(2, id))"),
    ),
    Case(
        "append_same_path",
        ABSENT,
        lambda t: [
            t.writer("append").saveAsTable(t.table, path=p)
            for p in (t.other_path, f"file:{t.other_path}/", f"file://{t.other_path}")
        ],
        ("parquet", "delta"),
    ),
    Case("append_own_path", PLAIN, lambda t: t.writer("append").saveAsTable(t.table, path=str(t.path)), CATALOG_LAKES),
    Case(
        "append_name_is_path",
        PLAIN,
        lambda t: t.writer("append").saveAsTable(f"delta.`{t.path}`"),
        ("delta",),
        by_path=True,
    ),
    Case("write_to_append_other_parts", PLAIN, lambda t: t.creator().partitionedBy("p").append(), TABLE_FORMATS[1:]),
    Case(
        "write_to_partitions_subset",
        ABSENT,
        lambda t: t.creator().partitionedBy("p").overwritePartitions(),
        ("iceberg",),
        prepare=create_with("PARTITIONED BY (p, bucket(2, id))"),
    ),
    Case(
        "write_to_append_transform",
        ABSENT,
        lambda t: t.creator().partitionedBy("p", F.partitioning.bucket(2, "id")).append(),
        ("iceberg",),
        prepare=create_with("PARTITIONED BY (p, bucket(2, id))"),
    ),
    Case(
        "write_to_append_parts_order",
        ABSENT,
        lambda t: t.creator().partitionedBy("p", "v").append(),
        ("delta", "iceberg"),
        prepare=create_with("PARTITIONED BY (v, p)"),
    ),
    Case(
        "insert_into_partition_by",
        PARTITIONED,
        lambda t: t.writer("append").partitionBy("p").insertInto(t.table),
        ("parquet",),
    ),
    Case("save_twice", ABSENT, twice(lambda t: t.save(t.writer("append"))), ("jdbc",), by_path=True),
    Case(
        "save_path_option",
        PLAIN,
        lambda t: t.save(t.writer("append").option("path", t.other_path)),
        ("jdbc",),
        by_path=True,
    ),
    Case(
        "dyn_view",
        PLAIN,
        lambda t: t.sql(f"INSERT OVERWRITE {jdbc_view(t)} SELECT * FROM new"),
        ("jdbc",),
        settings=DYNAMIC,
    ),
    Case(
        "option_view",
        PLAIN,
        lambda t: t.rows().write.option("partitionOverwriteMode", "DYNAMIC").insertInto(jdbc_view(t), True),
        ("jdbc",),
    ),
    Case("dyn_save_jdbc", PLAIN, lambda t: t.save(t.writer("overwrite")), ("jdbc",), settings=DYNAMIC),
    Case(
        "default_json_append",
        PLAIN,
        lambda t: t.rows().write.mode("append").saveAsTable(t.table),
        ("parquet", "iceberg", "jdbc"),
        settings={"spark.sql.sources.default": "json"},
    ),
    Case(
        "option_none_plain_save",
        PLAIN,
        lambda t: t.save(t.writer("overwrite", NO_ROWS).option("overwrite-mode", "dynamic")),
        ("iceberg",),
        by_path=True,
    ),
    Case(
        "option_none_plain_insert_into",
        PLAIN,
        lambda t: t.writer("overwrite", NO_ROWS).option("overwrite-mode", "dynamic").insertInto(t.table),
        ("iceberg",),
    ),
    Case("column_list_too_many", PLAIN, "INSERT INTO {t} (id, v) SELECT * FROM new", ("delta",)),
    Case("by_name_too_many", PLAIN, "INSERT INTO {t} BY NAME SELECT *, 1 AS n FROM new", ("delta",)),
    Case("named_too_many", PARTITIONED, "INSERT INTO {t} PARTITION (p = 'x') SELECT * FROM new", ("delta",)),
    Case("dyn_insert_into", PLAIN, lambda t: t.rows().write.insertInto(t.table, True), ("jdbc",), settings=DYNAMIC),
]


def cases_of(format_name: str) -> list[Case]:
    return [case for case in CASES if format_name in case.formats]
