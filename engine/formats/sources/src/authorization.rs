//! The user of this driver, and the check of paths for formats.
//!
//! A process drives one application. Its user is no setting, so that no `SET`, view or second session can have another.

use crate::catalog::Result;
use crate::shadow::plain_location;
use crate::warehouse::Guard;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::grants::ApplicationUser;
pub use firesteel_common::grants::Privilege;
use firesteel_shadow::{Output, Shadow};
use futures::future::BoxFuture;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

static CALLER: OnceLock<Caller> = OnceLock::new();

/// The names of started syncs, by the full names of their tables.
pub type SyncedTables = BTreeMap<String, String>;

#[derive(Clone)]
pub struct Caller {
    pub user: ApplicationUser,
    /// Asks the masters.
    pub synced_tables: Arc<dyn Fn() -> BoxFuture<'static, Result<SyncedTables, String>> + Send + Sync>,
}

impl Caller {
    pub fn install(self) {
        CALLER.get_or_init(|| self);
    }

    pub(crate) fn current() -> Option<&'static Self> {
        CALLER.get()
    }
}

/// Whether owners and grants count in the cluster's warehouse.
pub fn is_enforced() -> bool {
    Caller::current().is_some_and(|caller| caller.user.guarded_warehouse.is_some())
}

/// The name for owners and commits. That which a session claims counts only where nothing depends on it.
pub fn user_name(claimed: &str) -> Option<String> {
    let known = Caller::current().filter(|_| is_enforced() || claimed.is_empty());
    Some(known.map_or(claimed, |caller| &caller.user.name).to_owned()).filter(|name| !name.is_empty())
}

/// What a statement does at a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PathAccess {
    Needs(Privilege),
    /// Drops or replaces the table there.
    Removal,
    /// Writes or deletes files past a table's format. To a lake table that is a removal.
    PlainWrite,
}

impl From<Privilege> for PathAccess {
    fn from(privilege: Privilege) -> Self {
        Self::Needs(privilege)
    }
}

/// Fails if one of these absolute paths or URLs leads into a table for which the user lacks the privilege.
pub fn authorize_paths<'a>(
    runtime: &'a Arc<RuntimeEnv>,
    paths: &'a [String],
    access: impl Into<PathAccess>,
) -> BoxFuture<'a, Result<()>> {
    let access = access.into();
    Box::pin(async move {
        if let Some(shadow) = Shadow::current() {
            for location in paths.iter().map(|path| plain_location(path)) {
                match access {
                    PathAccess::Needs(Privilege::Select) => shadow.note_input(location)?,
                    _ => shadow.note_output(Output::files(&location), "")?,
                }
            }
        }
        check_grants(runtime, paths, access).await
    })
}

/// As [`authorize_paths`], for statements, which tell a shadow run more about its outputs.
pub fn check_grants<'a>(
    runtime: &'a Arc<RuntimeEnv>,
    paths: &'a [String],
    access: PathAccess,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        match Caller::current().and_then(|caller| Guard::new(&caller.user, runtime)) {
            Some(guard) => guard.check_paths(paths, access).await,
            None => Ok(()),
        }
    })
}

/// The directories of these files, each once: enough for [`authorize_paths`] after a listing.
pub fn directories_of(files: impl IntoIterator<Item = String>) -> Vec<String> {
    let directories = files.into_iter().filter_map(|file| Some(file.rsplit_once('/')?.0.to_owned()));
    Vec::from_iter(std::collections::BTreeSet::from_iter(directories))
}
