//! Errors of formats and catalogs.

use datafusion::error::DataFusionError;
use std::error::Error;

/// As [`crate::files::error::PERMANENT`], for what a database refuses each time.
pub const REFUSED: &str = "a database has refused a task";

/// An error of a format or a catalog.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SourceError {
    pub message: String,
    pub sqlstate: &'static str,
    /// Whether the same task may succeed when it runs again.
    pub is_retryable: bool,
}

impl SourceError {
    pub fn new(sqlstate: &'static str, message: impl Into<String>) -> Self {
        Self { message: message.into(), sqlstate, is_retryable: false }
    }

    pub fn retryable(sqlstate: &'static str, message: impl Into<String>) -> Self {
        Self { is_retryable: true, ..Self::new(sqlstate, message) }
    }

    /// The first among the causes of an error.
    pub fn find<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a Self> {
        std::iter::successors(Some(error), |&error| error.source()).find_map(|error| error.downcast_ref())
    }
}

impl From<SourceError> for DataFusionError {
    fn from(error: SourceError) -> Self {
        Self::External(Box::new(error))
    }
}
