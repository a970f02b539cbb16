//! Writing a directory of files so that a failed attempt leaves nothing behind and a repeated one no duplicates.
//!
//! An attempt writes beside its target, into `.NAME.firesteel-<id>/`; when it has ended well, the files are moved into place,
//! and otherwise removed, by who has written them: they may belong to a user that others are not, on a disk that others do not
//! see. A single file needs none of this: object stores show it only once it is whole.
//!
//! Who is killed removes nothing. So the next write to the same target does ([`prepare`]), but for those that may still be under way:
//! the driver has their marks renewed.

mod abandoned;
mod commit;
mod stage;

pub use commit::{CommitError, commit};
pub use stage::{Staged, attempt_name, into_attempt, stage};

use crate::store::address;
use crate::tables::write::files;
use datafusion::common::exec_err;
use datafusion::common::tree_node::{TreeNode, TreeNodeRecursion};
use datafusion::datasource::physical_plan::FileSinkConfig;
use datafusion::datasource::sink::DataSinkExec;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use datafusion::physical_plan::ExecutionPlan;
use firesteel_operators::{Place, WriteExec};
use firesteel_proto::v1;
use futures::TryStreamExt;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt, PutPayload};
use rustix::fs::{Access, AtFlags, CWD, accessat};
use rustix::io::Errno;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// What a target has to be, for hints.
pub const WRITABLE: &str = "it must be writable for the worker's user, and outside of what a worker's sandbox keeps read-only: system \
                            directories, or all but its --data-dir";

/// Where an attempt writes, and where it shall be in the end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Directory {
    store: ObjectStoreUrl,
    staging: Path,
    target: Path,
}

/// In a staging directory: whoever sees it sees the same directory as who has left it.
const MARK: &str = "_firesteel";
/// In the name of a staging directory, between the target's and what makes it unique.
const STAGING: &str = ".firesteel-";
/// How often the marks of a write under way are renewed.
pub const RENEWAL: Duration = Duration::from_secs(3600);
/// How many files are moved or removed at once: in a store, each takes its time.
const AT_ONCE: usize = 16;

impl Directory {
    /// Whether each machine may have one of its own.
    pub fn is_local(&self) -> bool {
        self.store.as_str().starts_with("file:")
    }

    /// Whether what has been written could not be moved into a target that is there already: better told before the work.
    fn check_target(&self) -> Result<()> {
        let target = format!("/{}", self.target);
        match self
            .is_local()
            .then(|| accessat(CWD, &target, Access::WRITE_OK | Access::EXEC_OK, AtFlags::EACCESS))
        {
            None | Some(Ok(()) | Err(Errno::NOENT)) => Ok(()),
            Some(Err(errno)) => Err(io::Error::from(errno).into()),
        }
    }

    /// Of one that [is local](Self::is_local): where it is written.
    fn local_path(&self) -> PathBuf {
        PathBuf::from(format!("/{}", self.staging))
    }

    fn mark(&self) -> Path {
        self.staging.clone().join(MARK)
    }

    /// The target, as it was written in the statement, or nearly so.
    pub fn shown(&self) -> String {
        match self.is_local() {
            true => format!("/{}", self.target),
            false => address::shown(self.store.as_ref(), self.target.as_ref()),
        }
    }
}

impl From<&Directory> for v1::WriteDirectory {
    fn from(directory: &Directory) -> Self {
        Self {
            store: directory.store.as_str().to_owned(),
            staging: directory.staging.to_string(),
            target: directory.target.to_string(),
        }
    }
}

impl TryFrom<v1::WriteDirectory> for Directory {
    type Error = DataFusionError;
    fn try_from(directory: v1::WriteDirectory) -> Result<Self> {
        let path = |text: &str| Path::parse(text).map_err(|error| DataFusionError::External(Box::new(error)));
        let (staging, target) = (path(&directory.staging)?, path(&directory.target)?);
        // All of it is removed in the end.
        if target_of(&staging).as_ref() != Some(&target) {
            return exec_err!("{staging} is no directory for what shall be in {target}");
        }
        Ok(Self { store: ObjectStoreUrl::parse(directory.store)?, staging, target })
    }
}

/// `None` for a sink whose output was not redirected.
fn staging_of(config: &FileSinkConfig) -> Option<Directory> {
    let staging = config.table_paths.first()?.prefix().clone();
    let target = target_of(&staging)?;
    Some(Directory { store: config.object_store_url.clone(), staging, target })
}

/// `DIR/.NAME.firesteel-<id>` → `DIR/NAME`
fn target_of(staging: &Path) -> Option<Path> {
    let (name, _) = staging.filename()?.strip_prefix('.')?.rsplit_once(STAGING)?;
    let name = name.replace("%3D", "=").replace("%25", "%");
    let parts: Vec<_> = staging.parts().collect();
    let above = parts[..parts.len() - 1].iter().map(|part| part.as_ref().to_owned());
    let target: Vec<String> = above.chain([name]).filter(|part| !part.is_empty()).collect();
    Path::parse(target.join("/")).ok()
}

/// Makes sure that this process can write the directories, and leaves a mark in each for others to find, or renews it. Returns the
/// targets beside which there was no mark yet. Who `is_first` expects none, and removes what earlier writes to the same targets have
/// left.
pub async fn prepare(runtime: &RuntimeEnv, directories: &[Directory], is_first: bool) -> Result<Vec<String>> {
    let unseen = if is_first { Vec::new() } else { without_marks(runtime, directories).await? };
    if unseen.is_empty() {
        for directory in directories {
            directory.check_target()?;
            let store = runtime.object_store(&directory.store)?;
            store.put(&directory.mark(), PutPayload::new()).await.map_err(object_store_error)?;
        }
    }
    if is_first {
        let (local, in_stores): (Vec<_>, Vec<_>) = directories.iter().cloned().partition(Directory::is_local);
        // What cannot be removed harms no write.
        let _ = tokio::task::spawn_blocking(move || local.iter().for_each(abandoned::remove_local)).await;
        for directory in &in_stores {
            let store = runtime.object_store(&directory.store)?;
            if let Err(error) = abandoned::remove_in_store(&store, directory).await {
                tracing::warn!("what earlier writes have left beside {}: {error}", directory.shown());
            }
        }
    }
    Ok(unseen)
}

/// The targets beside which this process sees no mark.
pub async fn without_marks(runtime: &RuntimeEnv, directories: &[Directory]) -> Result<Vec<String>> {
    let mut unseen = Vec::new();
    for directory in directories {
        match runtime.object_store(&directory.store)?.head(&directory.mark()).await {
            Ok(_) => {}
            Err(object_store::Error::NotFound { .. }) => unseen.push(directory.shown()),
            Err(error) => return Err(object_store_error(error)),
        }
    }
    Ok(unseen)
}

/// Fails where a task would write into a local directory that was prepared, but not here: the worker has come later, and its rows
/// would stay on its own disk.
pub async fn check_prepared(runtime: &RuntimeEnv, plan: &Arc<dyn ExecutionPlan>) -> Result<()> {
    let mut directories = Vec::new();
    plan.apply(|node| {
        let sink = node.downcast_ref::<DataSinkExec>().and_then(|sink| files(sink.sink()));
        directories.extend(sink.and_then(|sink| staging_of(sink.config())));
        if let Some(Place { store, directory }) =
            node.downcast_ref::<WriteExec>().map(|write| write.place().clone())
        {
            directories.extend(target_of(&directory).map(|target| Directory {
                store,
                staging: directory,
                target,
            }));
        }
        Ok(TreeNodeRecursion::Continue)
    })?;
    directories.retain(Directory::is_local);
    match without_marks(runtime, &directories).await?.first() {
        None => Ok(()),
        Some(target) => exec_err!(
            "{target} is not the same directory on this worker as on others\nhint: write to a shared mount or an object store"
        ),
    }
}

/// Removes everything that has not been moved; what cannot be removed is said in the log and does no harm.
pub async fn abandon(runtime: &RuntimeEnv, directories: &[Directory]) {
    for directory in directories {
        let removed = async {
            let store = runtime.object_store(&directory.store)?;
            let files = list(&store, &directory.staging).await?;
            let remove = async |file| match store.delete(&file).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
                Err(error) => Err(object_store_error(error)),
            };
            futures::stream::iter(files.into_iter().map(Ok)).try_for_each_concurrent(AT_ONCE, remove).await
        };
        if let Err(error) = removed.await {
            tracing::warn!("left-over of a write at {}: {error}", directory.staging);
        }
        // Directories are real only on a local disk.
        if directory.is_local() {
            remove_local_directory(&directory.local_path());
        }
    }
}

async fn list(store: &Arc<dyn ObjectStore>, prefix: &Path) -> Result<Vec<Path>> {
    store.list(Some(prefix)).map_ok(|meta| meta.location).try_collect().await.map_err(object_store_error)
}

fn object_store_error(error: object_store::Error) -> DataFusionError {
    DataFusionError::ObjectStore(Box::new(error))
}

/// Only one attempt's own, randomly named directory is touched: the parts of unfinished files and the empty directories in it.
fn remove_local_directory(staging: &std::path::Path) {
    if let Err(error) = std::fs::remove_dir_all(staging)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!("left-over of a write at {}: {error}", staging.display());
    }
}
