//! Errors, under the names of Delta's own error conditions: scripts catch them by these.

use firesteel_lake::LakeError;
use firesteel_sources::directory::StorageError;
use firesteel_types::Condition;

pub type Result<T, E = DeltaError> = std::result::Result<T, E>;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct DeltaError {
    pub condition: &'static str,
    pub sqlstate: &'static str,
    pub message: String,
}

impl DeltaError {
    /// Of all conflicts between transactions.
    pub const CONFLICT: &str = "2D521";

    pub fn new(condition: &'static str, sqlstate: &'static str, message: impl Into<String>) -> Self {
        Self { condition, sqlstate, message: message.into() }
    }

    pub(crate) fn of(error: LakeError, message: String) -> Self {
        let (condition, sqlstate) = match error {
            LakeError::ProtocolChanged => ("DELTA_PROTOCOL_CHANGED", Self::CONFLICT),
            LakeError::MetadataChanged => ("DELTA_METADATA_CHANGED", Self::CONFLICT),
            LakeError::ConcurrentTransaction => ("DELTA_CONCURRENT_TRANSACTION", Self::CONFLICT),
            LakeError::ConcurrentAppend => ("DELTA_CONCURRENT_APPEND", Self::CONFLICT),
            LakeError::ConcurrentDeleteRead => ("DELTA_CONCURRENT_DELETE_READ", Self::CONFLICT),
            LakeError::ConcurrentDeleteDelete => ("DELTA_CONCURRENT_DELETE_DELETE", Self::CONFLICT),
            LakeError::ConcurrentWrite => ("DELTA_CONCURRENT_WRITE", Self::CONFLICT),
            LakeError::UnknownState => return Self::storage(message),
            LakeError::FileNotFound => ("DELTA_FILE_NOT_FOUND", "42K03"),
            LakeError::PartitionValue => ("DELTA_PARTITION_COLUMN_CAST_FAILED", "22525"),
            LakeError::PathExists => ("DELTA_PATH_EXISTS", "42K04"),
            LakeError::LayoutMismatch => ("DELTA_METADATA_MISMATCH", "42KDG"),
            LakeError::IncompatibleTypes => ("DELTA_FAILED_TO_MERGE_FIELDS", "22005"),
            LakeError::NoColumns => ("DELTA_EMPTY_DATA", "428GU"),
            LakeError::IllegalOption => ("DELTA_ILLEGAL_OPTION", "42616"),
        };
        Self::new(condition, sqlstate, message)
    }

    pub(crate) fn damaged(file: impl std::fmt::Display, why: impl std::fmt::Display) -> Self {
        Self::new("DELTA_STATE_RECOVER_ERROR", "XXKDS", format!("the Delta log is damaged at {file}: {why}"))
    }

    pub(crate) fn storage(error: impl std::fmt::Display) -> Self {
        Self::new("DELTA_STORAGE_ERROR", "58030", firesteel_common::redacted(&error.to_string()))
    }
}

impl From<object_store::Error> for DeltaError {
    fn from(error: object_store::Error) -> Self {
        Self::storage(error)
    }
}

impl From<StorageError> for DeltaError {
    fn from(error: StorageError) -> Self {
        Self::storage(error)
    }
}

/// Conflicts get the classes that the package `delta-spark` knows: scripts catch them and try again.
impl From<DeltaError> for Condition {
    fn from(error: DeltaError) -> Self {
        let class = match error.condition {
            "DELTA_CONCURRENT_APPEND" => Some("io.delta.exceptions.ConcurrentAppendException"),
            "DELTA_CONCURRENT_DELETE_DELETE" => Some("io.delta.exceptions.ConcurrentDeleteDeleteException"),
            "DELTA_CONCURRENT_DELETE_READ" => Some("io.delta.exceptions.ConcurrentDeleteReadException"),
            "DELTA_CONCURRENT_TRANSACTION" => Some("io.delta.exceptions.ConcurrentTransactionException"),
            "DELTA_CONCURRENT_WRITE" => Some("io.delta.exceptions.ConcurrentWriteException"),
            "DELTA_ILLEGAL_OPTION" => Some("java.lang.IllegalArgumentException"),
            "DELTA_METADATA_CHANGED" => Some("io.delta.exceptions.MetadataChangedException"),
            "DELTA_PROTOCOL_CHANGED" => Some("io.delta.exceptions.ProtocolChangedException"),
            "DELTA_FAILED_TO_MERGE_FIELDS" | "DELTA_VERSION_NOT_FOUND" | "DELTA_UNKNOWN_CONFIGURATION" => {
                Some("org.apache.spark.sql.AnalysisException")
            }
            _ => None,
        };
        Condition { class, ..Condition::new(error.condition, error.sqlstate, error.message) }
    }
}
