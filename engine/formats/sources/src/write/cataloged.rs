//! A write whose table is in a metastore changes two things, the files and the catalog, and neither may change alone.
//!
//! The catalog's change is the last step before the commit's decision. So a call that is denied undoes the commit, and whoever sees a new
//! partition finds its files. On a disk an executor commits, which takes only renames, and the catalog is changed just before that.

use super::CommitMessage;
use crate::directory::{self, Directory, OwnLocation, Relocation, Vote, may_have_committed};
use async_trait::async_trait;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::runtime_env::RuntimeEnv;
use futures::future::BoxFuture;
use std::fmt;
use std::sync::Arc;

/// What a write changes in its catalog. It runs in the driver.
#[async_trait]
pub trait CatalogChange: fmt::Debug + Send + Sync {
    /// Sees what the tasks have written, and returns the partitions that do not lie in their usual directories. An error aborts the write.
    async fn prepare(&self, messages: &[CommitMessage]) -> Result<Vec<OwnLocation>>;

    /// An error aborts the write.
    async fn apply(&self) -> Result<()>;

    /// After `apply`, whether that has failed or the commit.
    async fn undo(&self) -> Result<()>;
}

/// Has an executor commit a directory on a disk.
pub type DiskCommit<'a> = dyn Fn(Directory) -> BoxFuture<'a, Result<()>> + Send + Sync + 'a;

pub async fn commit_with_catalog(
    runtime: &Arc<RuntimeEnv>,
    directory: &Directory,
    messages: &[CommitMessage],
    change: &Arc<dyn CatalogChange>,
    on_disk: Option<&DiskCommit<'_>>,
) -> Result<()> {
    let relocation = Relocation::of(runtime, directory, change.prepare(messages).await?).await?;
    let attempts = CommitMessage::attempts(messages);
    if let Some(commit) = on_disk.filter(|_| directory.is_local()) {
        let own_commit = Box::pin(async {
            let applied = change.apply().await;
            let committed = if applied.is_ok() { commit(relocation.directory.clone()).await } else { Ok(()) };
            conclude(change.as_ref(), Some(applied), committed).await
        });
        return relocation.commit(runtime, attempts.as_deref(), own_commit).await;
    }

    // A statement that is cancelled in between still has its change undone.
    let (runtime, change) = (Arc::clone(runtime), Arc::clone(change));
    let committed = tokio::spawn(async move {
        let own_commit = Box::pin(async {
            let mut applied = None;
            let step = Box::pin(async {
                if applied.insert(change.apply().await).is_ok() { Vote::Commit } else { Vote::Abort }
            });
            let committed =
                directory::commit_with(&runtime, &relocation.directory, attempts.as_deref(), step).await;
            conclude(change.as_ref(), applied, committed).await
        });
        relocation.commit(&runtime, attempts.as_deref(), own_commit).await
    });
    committed.await.map_err(|error| DataFusionError::External(Box::new(error)))?
}

/// `applied` is `None` if the commit has failed before it came to the catalog.
async fn conclude(
    change: &dyn CatalogChange,
    applied: Option<Result<()>>,
    committed: Result<()>,
) -> Result<()> {
    let cause = match (applied, committed) {
        (Some(Err(cause)), _) => cause,
        (Some(Ok(())), Err(cause)) if !may_have_committed(&cause) => cause,
        (_, committed) => return committed,
    };
    change.undo().await?;
    Err(cause)
}
