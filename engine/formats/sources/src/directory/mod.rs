//! The commit protocol for tables that are a directory of files: a journal of undo and redo under a lock. `engine/README.md`, "Writing a
//! directory", gives the steps and the reasons.
//!
//! A write calls [`prepare`], has its tasks write below [`Directory::staging`], calls [`commit`] if they succeeded, and [`abandon`] in any
//! case. A reader lists through [`committed_files`].

mod disk;
mod error;
mod journal;
mod layout;
mod lock;
mod protocol;
mod reader;
mod record;
mod relocation;
mod scope;
mod storage;
mod uploads;

pub use disk::{DiskStorage, is_made_by_unfinished_write};
pub use error::{CommitError, StorageError, WRITABLE};
pub use layout::{CONTROL_DIRECTORY, IF_EMPTY};
pub use protocol::{DirectoryCommitter, LastStep, Timing, Vote};
pub(crate) use reader::committed_files_below;
pub use reader::{committed_files, exists, has_directories};
pub(crate) use relocation::may_have_committed;
pub use relocation::{OwnLocation, Relocation};
pub use storage::{Created, Entry, ObjectStorage, SourceSize, Storage};
pub use uploads::{GuardedUpload, abort_dropped_uploads, abort_uploads_below};

use datafusion::common::exec_err;
use datafusion::error::Result;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::runtime_env::RuntimeEnv;
use futures::future::BoxFuture;
use layout::WriteName;
use object_store::path::Path;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A directory that a query writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryTarget {
    pub store: ObjectStoreUrl,
    pub path: Path,
    pub write: DirectoryWrite,
}

/// What the commit of a write does in its directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryWrite {
    /// Part of the names of all files of this write, and of no others.
    pub id: String,
    pub overwrite: OverwriteScope,
    pub if_exists: IfExists,
    /// Whether the commit ends with a `_SUCCESS` file, as Spark's do.
    pub success_marker: bool,
    /// Whether `P=1` is another partition than `p=1`, as it is where a catalog has the directory of each.
    #[serde(default)]
    pub has_exact_names: bool,
    /// Whether the names of [`OverwriteScope::Within`] are those of the outermost partition columns, in their order.
    #[serde(default)]
    pub names_outermost: bool,
    /// Partitions that have a location of their own, by the directories in which their files are staged. `None` is a location outside
    /// of the target, whose files another commit takes.
    #[serde(default)]
    pub relocated: BTreeMap<String, Option<String>>,
}

/// Which files of earlier writes a commit deletes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum OverwriteScope {
    Nothing,
    /// Those in partition directories with all these names (`k=v`); without any, all.
    Within(Vec<String>),
    /// Those in the partitions that get new files: dynamic partition overwrite.
    Partitions,
}

/// What a commit does when another write has made the table since this one was planned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum IfExists {
    Write,
    Fail,
    Skip,
}

/// One run of a write: its target, and a staging directory of its own inside that.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "EncodedDirectory", try_from = "EncodedDirectory")]
pub struct Directory {
    target: DirectoryTarget,
    name: WriteName,
}

impl Directory {
    /// Each call gives another staging directory, so tasks of an earlier run cannot write into it.
    pub fn for_target(target: &DirectoryTarget) -> Result<Self> {
        if layout::is_control(target.path.as_ref()) {
            return exec_err!(
                "cannot write to /{}: the name {CONTROL_DIRECTORY} is reserved for writes under way",
                target.path
            );
        }
        Ok(Self { target: target.clone(), name: WriteName::random() })
    }

    pub fn target(&self) -> &DirectoryTarget {
        &self.target
    }

    pub fn store(&self) -> &ObjectStoreUrl {
        &self.target.store
    }

    /// Where tasks write.
    pub fn staging(&self) -> Path {
        self.target.path.clone().join(CONTROL_DIRECTORY).join(layout::STAGING).join(self.name.as_str())
    }

    /// Whether the target is on a file system, of which each machine may have its own.
    pub fn is_local(&self) -> bool {
        is_local(&self.target.store)
    }

    /// The target, for messages.
    pub fn shown(&self) -> String {
        let DirectoryTarget { store, path, .. } = &self.target;
        match self.is_local() {
            true => format!("/{path}"),
            false => firesteel_common::redacted(&format!("{store}{path}")).into_owned(),
        }
    }
}

fn is_local(store: &ObjectStoreUrl) -> bool {
    store.as_str().starts_with("file:")
}

#[derive(Serialize, Deserialize)]
struct EncodedDirectory {
    store: String,
    path: String,
    write: DirectoryWrite,
    name: String,
}

impl From<Directory> for EncodedDirectory {
    fn from(Directory { target, name }: Directory) -> Self {
        let (store, path) = (target.store.as_str().to_owned(), target.path.into());
        Self { store, path, write: target.write, name: name.as_str().to_owned() }
    }
}

impl TryFrom<EncodedDirectory> for Directory {
    type Error = datafusion::error::DataFusionError;

    fn try_from(EncodedDirectory { store, path, write, name }: EncodedDirectory) -> Result<Self> {
        // The staging directory is deleted in the end, so its name must not lead elsewhere.
        let Some(name) = WriteName::parse(&name) else { return exec_err!("{name:?} names no write") };
        let (store, path) = (ObjectStoreUrl::parse(store)?, Path::parse(path)?);
        Ok(Self { target: DirectoryTarget { store, path, write }, name })
    }
}

fn committer(runtime: &RuntimeEnv, directory: &Directory) -> Result<DirectoryCommitter> {
    let storage: Arc<dyn Storage> = match directory.is_local() {
        true => Arc::new(DiskStorage),
        false => Arc::new(ObjectStorage::new(runtime.object_store(directory.store())?)),
    };
    Ok(DirectoryCommitter::new(storage, directory.clone(), Timing::default()))
}

/// Before any task runs. Fails if this process cannot write the target. Leaves the marker file that [`is_prepared`] looks for.
pub fn prepare<'a>(runtime: &'a RuntimeEnv, directory: &'a Directory) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move { Ok(committer(runtime, directory)?.prepare().await?) })
}

/// Whether this process sees the marker file, and so the same directory as the process that prepared the write.
pub async fn is_prepared(runtime: &RuntimeEnv, directory: &Directory) -> Result<bool> {
    Ok(committer(runtime, directory)?.is_prepared().await?)
}

/// Keeps other writes from taking this one for abandoned. `false` if this process does not see the marker file.
pub async fn renew(runtime: &RuntimeEnv, directory: &Directory) -> Result<bool> {
    Ok(committer(runtime, directory)?.renew().await?)
}

/// Fails in a task whose machine has another directory at the target's path: its rows would stay on its own disk.
pub async fn check_prepared(runtime: &RuntimeEnv, directory: &Directory) -> Result<()> {
    if directory.is_local() && !is_prepared(runtime, directory).await? {
        return exec_err!(
            "{} is not the same directory on this worker as on others, or was deleted during the write\nhint: write to a shared mount \
             or an object store",
            directory.shown()
        );
    }
    Ok(())
}

/// See [`DirectoryCommitter::commit`].
pub fn commit<'a>(
    runtime: &'a RuntimeEnv,
    directory: &'a Directory,
    attempts: Option<&'a [String]>,
) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move { Ok(committer(runtime, directory)?.commit(attempts).await?) })
}

/// See [`DirectoryCommitter::commit_with`].
pub async fn commit_with(
    runtime: &RuntimeEnv,
    directory: &Directory,
    attempts: Option<&[String]>,
    step: LastStep<'_>,
) -> Result<()> {
    Ok(committer(runtime, directory)?.commit_with(attempts, step).await?)
}

/// Ends a write, committed or not, and deletes its own files. What cannot be deleted is logged: a later write deletes it.
pub fn abandon<'a>(runtime: &'a RuntimeEnv, directory: &'a Directory) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        abort_uploads_below(&directory.staging()).await;
        let ended: Result<()> = async { Ok(committer(runtime, directory)?.abandon().await?) }.await;
        if let Err(error) = ended {
            tracing::warn!("a write has left files in {}/{CONTROL_DIRECTORY}: {error}", directory.shown());
        }
    })
}
