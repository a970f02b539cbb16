//! What formats need of a shadow run.

use crate::SourceError;
use firesteel_shadow::{Shadow, ShadowError, without_links};

/// `read_only_sql_transaction`
pub const REFUSED_STATE: &str = "25006";

/// In a shadow run this fails, and `what` is reported as refused. It stands before each effect that is not diverted.
pub fn refuse(what: impl FnOnce() -> String, way_out: &str) -> Result<(), SourceError> {
    match Shadow::current() {
        Some(shadow) => Err(SourceError::new(REFUSED_STATE, shadow.refuse(&what(), way_out))),
        None => Ok(()),
    }
}

/// The one spelling that the manifest has of a location: without a login, links, or slashes that are doubled or at the end.
pub fn plain_location(location: &str) -> String {
    let local = location.strip_prefix("file:").map(|path| format!("/{path}"));
    if let Some(path) = local.as_deref().or(location.starts_with('/').then_some(location)) {
        return without_links(path.as_ref()).to_string_lossy().into_owned();
    }

    let url = firesteel_common::redacted(location);
    match url.split_once("://") {
        Some((scheme, rest)) => format!(
            "{scheme}://{}",
            Vec::from_iter(rest.split('/').filter(|name| !name.is_empty())).join("/")
        ),
        None => url.into_owned(),
    }
}

/// The error condition and its SQLSTATE.
pub fn condition_of(error: &ShadowError) -> (&'static str, &'static str) {
    match error {
        ShadowError::Refused(_) => ("SHADOW_REFUSED", REFUSED_STATE),
        _ => ("SHADOW_FAILED", "58030"),
    }
}

impl From<ShadowError> for SourceError {
    fn from(error: ShadowError) -> Self {
        Self::new(condition_of(&error).1, error.to_string())
    }
}

impl From<ShadowError> for crate::catalog::CatalogError {
    fn from(error: ShadowError) -> Self {
        let (condition, sqlstate) = condition_of(&error);
        Self::External { condition: condition.to_owned(), sqlstate, message: error.to_string() }
    }
}
