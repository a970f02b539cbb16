//! How many files of a lake table a statement has read, skipped, added and removed, for its page in the web UI.

use datafusion::catalog::Session;
use datafusion::execution::SessionState;
use std::sync::Arc;

/// One scan, after partition pruning and data skipping.
#[derive(Debug, Clone, Copy)]
pub struct ScannedFiles<'a> {
    /// Its location, as users see it.
    pub table: &'a str,
    pub read: u64,
    pub skipped: u64,
}

/// One commit that has succeeded.
#[derive(Debug, Clone, Copy)]
pub struct CommittedFiles<'a> {
    /// As in [`ScannedFiles::table`].
    pub table: &'a str,
    /// As `DESCRIBE HISTORY` lists it.
    pub version: i64,
    pub added: u64,
    pub removed: u64,
}

struct Listener(Box<dyn Fn(ScannedFiles<'_>) + Send + Sync>);

/// Has `listener` hear of each scan that is planned with this state.
pub fn listen(state: &mut SessionState, listener: impl Fn(ScannedFiles<'_>) + Send + Sync + 'static) {
    state.config_mut().set_extension(Arc::new(Listener(Box::new(listener))));
}

/// For `TableProvider::scan` to call, once. The counts of a job's scans are added up.
pub fn scanned(session: &dyn Session, files: ScannedFiles<'_>) {
    if let Some(listener) = session.config().get_extension::<Listener>() {
        (listener.0)(files);
    }
}
