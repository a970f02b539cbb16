//! The error conditions of Iceberg and Paimon tables.

use firesteel_types::Condition;
use std::fmt::Display;

pub const CONFLICT: &str = "LAKE_COMMIT_CONFLICT";
const RUNTIME: &str = "org.apache.spark.SparkException";

pub fn no_snapshot(table: &str, id: i64) -> Condition {
    invalid(format!("{table} has no snapshot {id}: it has expired, or never was"))
}

pub fn damaged(file: impl Display, why: impl Display) -> Condition {
    let message = format!("the table's metadata is damaged at {file}: {why}");
    Condition::new("LAKE_METADATA_DAMAGED", "KD001", firesteel_common::redacted(&message)).raised_as(RUNTIME)
}

pub fn storage(error: impl Display) -> Condition {
    Condition::new("LAKE_STORAGE_ERROR", "58030", firesteel_common::redacted(&error.to_string()))
        .raised_as(RUNTIME)
}

pub fn catalog(name: &str, why: impl Display) -> Condition {
    let message = format!("the catalog {name} {why}");
    Condition::new("FAILED_CATALOG_ACCESS", "58030", firesteel_common::redacted(&message)).raised_as(RUNTIME)
}

pub fn conflict(message: impl Into<String>) -> Condition {
    Condition::new(CONFLICT, "40001", message).raised_as(RUNTIME)
}

pub fn unknown_state(table: &str, cause: &str) -> Condition {
    let message = format!(
        "it is not known whether the change of {table} was committed: {cause}\nhint: look at DESCRIBE HISTORY before you write again"
    );
    Condition::new("LAKE_COMMIT_STATE_UNKNOWN", "40003", message).raised_as(RUNTIME)
}

pub fn invalid(message: impl Into<String>) -> Condition {
    Condition::new("LAKE_ILLEGAL_ARGUMENT", "42616", message).raised_as("java.lang.IllegalArgumentException")
}

pub fn table_exists(name: &str) -> Condition {
    Condition::new(
        "TABLE_OR_VIEW_ALREADY_EXISTS",
        "42P07",
        format!("{name} exists already: drop it first, or replace it"),
    )
    .with("relationName", name)
}

pub fn not_joinable(one: &str, other: &str) -> Condition {
    Condition::unsupported(format!("one transaction over {one} and {other}"))
        .instead("tables of one Iceberg catalog of the type jdbc or rest")
}
