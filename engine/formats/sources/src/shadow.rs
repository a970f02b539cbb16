//! What formats need of a shadow run.

use crate::SourceError;
use firesteel_shadow::{Shadow, ShadowError};

/// `read_only_sql_transaction`
pub const REFUSED_STATE: &str = "25006";

/// In a shadow run this fails, and `what` is reported as refused. It stands before each effect that is not diverted.
pub fn refuse(what: impl FnOnce() -> String, way_out: &str) -> Result<(), SourceError> {
    match Shadow::current() {
        Some(shadow) => Err(SourceError::new(REFUSED_STATE, shadow.refuse(&what(), way_out))),
        None => Ok(()),
    }
}

/// The form in which the manifest has a location: a path for a local file, no login, and no slash at the end.
pub fn plain_location(location: &str) -> String {
    let plain = match location.strip_prefix("file:") {
        Some(path) => format!("/{}", path.trim_start_matches('/')),
        None => firesteel_common::redacted(location).into_owned(),
    };
    plain.trim_end_matches('/').to_owned()
}

impl From<ShadowError> for SourceError {
    fn from(error: ShadowError) -> Self {
        Self::new("58030", error.to_string())
    }
}

impl From<ShadowError> for crate::catalog::CatalogError {
    fn from(error: ShadowError) -> Self {
        Self::External {
            condition: "SHADOW_FAILED".to_owned(),
            sqlstate: "58030",
            message: error.to_string(),
        }
    }
}
