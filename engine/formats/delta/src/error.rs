//! Errors, under the names of Delta's own error conditions: scripts catch them by these.

use datafusion::error::DataFusionError;
use firesteel_sources::SourceError;
use firesteel_sources::directory::StorageError;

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

impl From<DeltaError> for DataFusionError {
    fn from(error: DeltaError) -> Self {
        SourceError::new(error.sqlstate, error.message).into()
    }
}
