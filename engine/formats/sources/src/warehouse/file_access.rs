//! The one guard before each file that the engine opens, in drivers and in executors.
//!
//! Statements check the names and paths that they are given. This also catches those that files name, as a Delta log does. It goes by a
//! path's spelling alone: what is spelled as below the guarded warehouse needs a grant, and is then opened with
//! [`Rights::Warehouse`], or in a store with the worker's keys. All else is opened with the user's own rights and keys, so the kernel or
//! the store refuses a link, a `..` or another name that leads there.

use super::guard::{Guard, Place};
use super::{below, normalized};
use crate::catalog::{CatalogError, Result};
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::grants::ApplicationUser;
pub use firesteel_os::confinement::Rights;
use futures::future::BoxFuture;
use object_store::ObjectStore;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};

/// For so long a table's grants are not read again. Then a `REVOKE` also stops what is running.
const REMEMBERED: Duration = Duration::from_secs(1);

static GUARD: OnceLock<FileGuard> = OnceLock::new();

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FileAccess {
    /// Names, sizes and times.
    List,
    Read,
    Write,
}

struct FileGuard {
    guard: Guard,
    /// As the masters name the warehouse, and without links.
    spellings: [String; 2],
    /// With the worker's keys, if the warehouse is in a store.
    store: Option<Arc<dyn ObjectStore>>,
    passed: Mutex<BTreeMap<(Place, FileAccess), Instant>>,
}

/// From now on this process opens files for this user. A warehouse in a store without a `store` of its own is opened with the user's
/// keys, which no guard here could keep from a script.
pub fn install(user: &ApplicationUser, store: Option<Arc<dyn ObjectStore>>) {
    let Some(guard) = Guard::new(user, &Arc::new(RuntimeEnv::default())) else { return };
    let root = guard.root.location.clone();
    if root.starts_with('/') || store.is_some() {
        let real =
            std::fs::canonicalize(&root).map_or_else(|_| root.clone(), |real| real.display().to_string());
        GUARD.get_or_init(|| FileGuard { guard, spellings: [root, real], store, passed: Mutex::default() });
    }
}

/// The guarded warehouse's location and its store, if that has the worker's keys.
pub fn own_store() -> Option<(&'static str, &'static Arc<dyn ObjectStore>)> {
    let files = GUARD.get()?;
    Some((&files.spellings[0], files.store.as_ref()?))
}

pub fn is_guarded() -> bool {
    GUARD.get().is_some()
}

/// Whether a normalized location is the guarded warehouse.
pub(super) fn is_guarded_root(location: &str) -> bool {
    GUARD.get().is_some_and(|files| files.spellings.iter().any(|root| root == location))
}

/// `None` outside the warehouse.
fn place_of(path: &Path) -> Result<Option<(&'static FileGuard, Place)>> {
    let Some((files, path)) = GUARD.get().zip(path.to_str()) else { return Ok(None) };
    // Azure takes a backslash for a slash.
    let is_plain = path.starts_with('/') || path.contains("://") && !path.contains('\\');
    if !is_plain || path.split('/').any(|name| name == "..") {
        return Ok(None);
    }

    let path = normalized(path);
    let root = files.spellings.iter().find(|root| path == **root || below(&path, root).is_some());
    match root.and_then(|root| Place::of(&path, root)) {
        Some(_) if !files.guard.user().is_trusted => Err(CatalogError::Denied(
            "this application does not reach the cluster's warehouse, because its driver is not the cluster's own\n\
             hint: a Rust program, a shadow run and firesteel.engine=spark reach no table that grants guard; SQL, PySpark and jars do, \
             and so does any client of sc://MASTER:15002"
                .to_owned(),
        )),
        place => Ok(place.map(|place| (files, place))),
    }
}

/// For the warehouse's catalog, which checks its own steps.
pub(super) fn rights_of_catalog(path: &Path) -> Result<Rights> {
    Ok(place_of(path)?.map_or(Rights::User, |_| Rights::Warehouse))
}

/// The rights with which an absolute path or a URL is opened, unless the user lacks a privilege for it.
pub(crate) fn rights(path: &Path, access: FileAccess) -> BoxFuture<'static, Result<Rights>> {
    let place = place_of(path);
    Box::pin(async move {
        let Some((files, place)) = place? else { return Ok(Rights::User) };
        let passed = || files.passed.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (place, access);
        let is_known = passed().get(&key).is_some_and(|at| at.elapsed() < REMEMBERED);
        if !is_known {
            let asked = Instant::now();
            files.guard.check_file(&key.0, access).await?;
            passed().insert(key, asked);
        }
        Ok(Rights::Warehouse)
    })
}

/// For a move or a copy. With the warehouse's rights, a link on the outer path could lead to any table.
pub(crate) fn same_rights(one: Rights, other: Rights) -> Result<Rights> {
    match one == other {
        true => Ok(one),
        false => Err(CatalogError::Denied(
            "files cannot be moved into or out of a warehouse that grants guard\nhint: INSERT … SELECT copies their rows".to_owned(),
        )),
    }
}

pub(crate) fn as_io_error(error: CatalogError) -> io::Error {
    match error {
        CatalogError::Denied(why) => io::Error::new(
            io::ErrorKind::PermissionDenied,
            format!("Permission denied: [INSUFFICIENT_PERMISSIONS] {why}"),
        ),
        other => io::Error::other(other),
    }
}

/// Runs `work`, which may block, and touches nothing but `path` and what is below it. It is finished even if the caller is cancelled.
pub async fn on_disk<T: Send + 'static>(
    path: PathBuf,
    access: FileAccess,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let rights = rights(&path, access).await.map_err(as_io_error)?;
    rights.blocking(move || work(&path)).await?
}

/// `None` if that cannot be told. It blocks, and needs no grant.
pub fn has_entries(directory: &Path) -> Option<bool> {
    let (rights, directory) = (rights_of_catalog(directory).ok()?, directory.to_owned());
    rights.now(move || match std::fs::read_dir(directory) {
        Ok(mut entries) => Some(entries.next().is_some()),
        Err(error) => (error.kind() == io::ErrorKind::NotFound).then_some(false),
    })?
}
