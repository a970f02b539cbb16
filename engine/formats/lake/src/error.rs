//! The error conditions of lake tables.

use crate::LakeTable;
use firesteel_types::Condition;
use std::fmt::Display;

pub const CONFLICT: &str = "LAKE_COMMIT_CONFLICT";
pub const DAMAGED: &str = "LAKE_METADATA_DAMAGED";
const RUNTIME: &str = "org.apache.spark.SparkException";

/// The errors of shared code for which a format may have conditions of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LakeError {
    ProtocolChanged,
    MetadataChanged,
    ConcurrentTransaction,
    ConcurrentAppend,
    ConcurrentDeleteRead,
    ConcurrentDeleteDelete,
    /// Any other lost race.
    ConcurrentWrite,
    UnknownState,
    FileNotFound,
    PartitionValue,
    PathExists,
    /// Rows have other columns or partitions than their table.
    LayoutMismatch,
    IncompatibleTypes,
    NoColumns,
    IllegalOption,
}

impl LakeError {
    pub(crate) fn condition(self, message: String) -> Condition {
        match self {
            Self::ProtocolChanged
            | Self::MetadataChanged
            | Self::ConcurrentTransaction
            | Self::ConcurrentAppend
            | Self::ConcurrentDeleteRead
            | Self::ConcurrentDeleteDelete
            | Self::ConcurrentWrite => conflict(message),
            Self::UnknownState => {
                Condition::new("LAKE_COMMIT_STATE_UNKNOWN", "40003", message).raised_as(RUNTIME)
            }
            Self::FileNotFound => storage(message),
            Self::PartitionValue => damaged("a manifest", message),
            Self::PathExists => Condition::new("PATH_ALREADY_EXISTS", "42K04", message),
            Self::LayoutMismatch => Condition::new("INVALID_PARAMETER_VALUE", "22023", message),
            Self::NoColumns | Self::IllegalOption => invalid(message),
            Self::IncompatibleTypes => {
                Condition::new("INCOMPATIBLE_DATA_FOR_TABLE.CANNOT_SAFELY_CAST", "KD000", message)
                    .raised_as("org.apache.spark.sql.AnalysisException")
            }
        }
    }
}

pub fn no_snapshot(table: &str, id: i64) -> Condition {
    invalid(format!("{table} has no snapshot {id}: it has expired, or never was"))
}

pub fn damaged(file: impl Display, why: impl Display) -> Condition {
    let message = format!("the table's metadata is damaged at {file}: {why}");
    Condition::new(DAMAGED, "KD001", firesteel_common::redacted(&message)).raised_as(RUNTIME)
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

pub fn unknown_state(table: &dyn LakeTable, cause: &str) -> Condition {
    let message = format!(
        "it is not known whether the change of {} was committed: {cause}\n\
         hint: look at DESCRIBE HISTORY before you write again",
        table.name()
    );
    table.format().condition(LakeError::UnknownState, message)
}

pub fn invalid(message: impl Into<String>) -> Condition {
    Condition::new("LAKE_ILLEGAL_ARGUMENT", "42616", message).raised_as("java.lang.IllegalArgumentException")
}

pub fn table_exists(name: &str) -> Condition {
    Condition::new(
        "TABLE_OR_VIEW_ALREADY_EXISTS",
        "42P07",
        format!("{name} already exists: drop it first, or replace it"),
    )
    .with("relationName", name)
}

pub fn not_joinable(one: &str, other: &str) -> Condition {
    Condition::unsupported(format!("one transaction over {one} and {other}"))
        .instead("tables of one Iceberg catalog of the type jdbc or rest")
}
