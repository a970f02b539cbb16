"""Where Firesteel's answer differs from Spark's on purpose.

These belong here: what Firesteel supports and Spark lacks, what Spark silently ignores and Firesteel follows or
refuses, and what the manual lists as missing. Each entry has one format, one case and the whole answer.
"""

from typing import NamedTuple


class Difference(NamedTuple):
    answer: str
    reason: str


COLUMNS = "id bigint, v string, p string"
OLD = f"{COLUMNS} | 1,NULL,x 2,b,x 3,c,y"
NEW = f"{COLUMNS} | 3,C,y 4,D,z"
MERGED = f"{COLUMNS} | 1,NULL,x 2,b,x 3,C,y 4,D,z"
BOTH = f"{COLUMNS} | 1,NULL,x 2,b,x 3,C,y 3,c,y 4,D,z"

REPLACE_FILES = "Spark cannot replace a table of files"
WRITE_TO_FILES = "Spark lacks the writes of DataSource V2 for a table of files"
CREATE_PATH = "Spark's connector needs a table at the path; here save creates it, as in other formats"
IGNORE_MODE = "Paimon's connector lacks the mode ignore"
CREATE_JDBC = "Spark's saveAsTable cannot create a table in a JDBC catalog"
CHANGE_JDBC = "Spark lacks DELETE, UPDATE, MERGE and TRUNCATE for a database"
IGNORED_PATH = "Spark silently ignores the path"
IGNORED_PARTITIONS = "Spark silently ignores partitionBy"
OWN_LAYOUT = "an append need not repeat its table's format and partitions"
IGNORED_OPTION = "Spark silently ignores the option partitionOverwriteMode=dynamic, and deletes all partitions"
OTHER_CASE = "Spark needs partitionBy in the letter case of the table"
MISSING = "not supported, and refused by name"

DIFFERENCES = {
    ("parquet", "append_no_partitions"): Difference(f"ok | {BOTH}", OWN_LAYOUT),
    ("delta", "append_no_format"): Difference(f"ok | {BOTH}", OWN_LAYOUT),
    ("paimon", "alter_rename_table"): Difference(f"UNSUPPORTED_FEATURE | {OLD} | other: no table", MISSING),
    ("paimon", "replace_as_other_columns"): Difference(f"UNSUPPORTED_FEATURE | {OLD}", MISSING),
    ("parquet", "write_to_replace_absent"): Difference("TABLE_OR_VIEW_NOT_FOUND | no table", REPLACE_FILES),
    ("parquet", "replace_absent"): Difference("TABLE_OR_VIEW_NOT_FOUND | no table", REPLACE_FILES),
    ("parquet", "write_to_replace_existing"): Difference(f"ok | {NEW}", REPLACE_FILES),
    ("parquet", "write_to_create_or_replace_absent"): Difference(f"ok | {NEW}", REPLACE_FILES),
    ("parquet", "write_to_create_or_replace_existing"): Difference(f"ok | {NEW}", REPLACE_FILES),
    ("parquet", "replace_existing"): Difference(f"ok | {COLUMNS} | no rows", REPLACE_FILES),
    ("parquet", "replace_as_other_columns"): Difference("ok | id bigint, w string | 3,C 4,D", REPLACE_FILES),
    ("parquet", "write_to_append_existing"): Difference(f"ok | {BOTH}", WRITE_TO_FILES),
    ("parquet", "write_to_overwrite_partitions"): Difference(f"ok | {MERGED}", WRITE_TO_FILES),
    ("parquet", "write_to_overwrite_where"): Difference(f"ok | {COLUMNS} | 1,NULL,x 2,b,x 3,C,y", WRITE_TO_FILES),
    ("parquet", "insert_replace_where"): Difference(f"ok | {COLUMNS} | 1,NULL,x 2,b,x 3,C,y", WRITE_TO_FILES),
    ("delta", "append_other_path"): Difference(f"DELTA_AMBIGUOUS_PATHS_IN_CREATE_TABLE | {OLD}", IGNORED_PATH),
    ("iceberg", "append_other_path"): Difference(f"INVALID_LOCATION | {OLD}", IGNORED_PATH),
    ("iceberg", "save_append_absent"): Difference(f"ok | {NEW}", CREATE_PATH),
    ("iceberg", "save_overwrite_absent"): Difference(f"ok | {NEW}", CREATE_PATH),
    ("paimon", "append_other_path"): Difference(f"INVALID_LOCATION | {OLD}", IGNORED_PATH),
    ("paimon", "save_other_partitions"): Difference(f"LAKE_ILLEGAL_ARGUMENT | {OLD}", IGNORED_PARTITIONS),
    ("paimon", "save_append_absent"): Difference(f"ok | {NEW}", CREATE_PATH),
    ("paimon", "save_overwrite_absent"): Difference(f"ok | {NEW}", CREATE_PATH),
    ("paimon", "save_ignore_absent"): Difference(f"ok | {NEW}", CREATE_PATH),
    ("paimon", "save_error_absent"): Difference(f"ok | {NEW}", CREATE_PATH),
    ("paimon", "save_ignore_existing"): Difference(f"ok | {OLD}", IGNORE_MODE),
    ("jdbc", "append_other_path"): Difference(f"INVALID_LOCATION | {OLD}", IGNORED_PATH),
    ("jdbc", "save_as_table_append_absent"): Difference(f"ok | {NEW}", CREATE_JDBC),
    ("jdbc", "save_as_table_overwrite_absent"): Difference(f"ok | {NEW}", CREATE_JDBC),
    ("jdbc", "save_as_table_overwrite_existing"): Difference(f"ok | {NEW}", CREATE_JDBC),
    ("jdbc", "save_as_table_ignore_absent"): Difference(f"ok | {NEW}", CREATE_JDBC),
    ("jdbc", "save_as_table_error_absent"): Difference(f"ok | {NEW}", CREATE_JDBC),
    ("jdbc", "delete_where"): Difference(f"ok | {COLUMNS} | 1,NULL,x 3,c,y", CHANGE_JDBC),
    ("jdbc", "delete_partition"): Difference(f"ok | {COLUMNS} | 3,c,y", CHANGE_JDBC),
    ("jdbc", "merge_by_source"): Difference(f"ok | {COLUMNS} | 3,c,y", CHANGE_JDBC),
    ("jdbc", "update_where"): Difference(f"ok | {COLUMNS} | 1,NULL,x 2,B,x 3,c,y", CHANGE_JDBC),
    ("jdbc", "merge_upsert"): Difference(f"ok | {MERGED}", CHANGE_JDBC),
    ("jdbc", "merge_two_for_one"): Difference(f"MERGE_CARDINALITY_VIOLATION | {OLD}", CHANGE_JDBC),
    ("jdbc", "truncate"): Difference(f"ok | {COLUMNS} | no rows", CHANGE_JDBC),
    ("parquet", "none_plain_overwrite_partitions"): Difference(f"ok | {COLUMNS} | no rows", WRITE_TO_FILES),
    ("parquet", "none_parts_overwrite_partitions"): Difference(f"ok | {OLD}", WRITE_TO_FILES),
    ("parquet", "dyn_replace_as"): Difference(f"ok | {NEW}", REPLACE_FILES),
    ("parquet", "insert_into_partition_by"): Difference(f"ok | {BOTH}", "insertInto may repeat the partitions"),
    ("parquet", "default_json_append"): Difference(f"ok | {BOTH}", OWN_LAYOUT),
    ("parquet", "option_insert_into"): Difference(f"ok | {MERGED}", IGNORED_OPTION),
    ("delta", "option_insert_into"): Difference(f"ok | {MERGED}", IGNORED_OPTION),
    ("iceberg", "option_insert_into"): Difference(f"ok | {MERGED}", IGNORED_OPTION),
    ("paimon", "option_insert_into"): Difference(f"ok | {MERGED}", IGNORED_OPTION),
    ("jdbc", "option_insert_into"): Difference(f"UNSUPPORTED_FEATURE.TABLE_OPERATION | {OLD}", IGNORED_OPTION),
    ("jdbc", "option_view"): Difference(f"UNSUPPORTED_FEATURE.TABLE_OPERATION | {OLD}", IGNORED_OPTION),
    ("delta", "append_upper"): Difference(f"ok | {BOTH}", OTHER_CASE),
    ("iceberg", "append_upper"): Difference(f"ok | {BOTH}", OTHER_CASE),
    ("paimon", "append_upper"): Difference(f"ok | {BOTH}", OTHER_CASE),
    ("jdbc", "save_path_option"): Difference(f"UNSUPPORTED_FEATURE | {OLD}", IGNORED_PATH),
    ("delta", "named_too_many"): Difference(
        f"DELTA_METADATA_MISMATCH | {OLD}", "both refuse the extra column; Spark calls it a duplicate"
    ),
    ("parquet", "append_hive"): Difference(f"ok | {BOTH}", "USING parquet and STORED AS PARQUET are one format here"),
    ("parquet", "option_save_as_table"): Difference(f"ok | {NEW}", IGNORED_OPTION),
}
