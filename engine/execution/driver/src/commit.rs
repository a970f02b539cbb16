//! The driver's side of the commit protocol, around one run of a query.

use crate::attached::Attached;
use crate::cluster::ClusterBackend;
use crate::error::RunError;
use crate::fleet::Executor;
use crate::prepare::Prepared;
use crate::writes::OpenWrite;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_runtime::error_text::friendly;
use firesteel_sources::write::{CatalogChange, Cleanup, CommitMessage, Committer, WriteRun};
use std::sync::Arc;

/// The write of one run; all steps do nothing for a query that only reads. Dropped before its commit, it is aborted in the background.
pub(super) struct RunCommit<'a> {
    attached: &'a Attached,
    directories: OpenWrite<'a>,
    is_write: bool,
    change: Option<Arc<dyn CatalogChange>>,
    /// Of a format that commits by itself.
    committer: Option<(Arc<dyn Committer>, WriteRun, Cleanup)>,
    runtime: Arc<RuntimeEnv>,
}

impl<'a> RunCommit<'a> {
    /// Fails before any task runs where the write would fail after them. `None`: an executor does not answer, and the query starts again.
    /// Nothing is left behind in either case.
    pub async fn begin(
        cluster: &'a ClusterBackend,
        run: &Prepared,
        executors: &[Executor],
    ) -> Result<Option<Self>, RunError> {
        let runtime = Arc::clone(run.state.runtime_env());
        let directories = cluster.writes.open(&runtime, run.directory());
        if !directories.prepare(executors).await? {
            return Ok(None);
        }
        let committer = run.write.as_ref().and_then(|(protocol, run)| {
            Some((Arc::clone(protocol.committer()?), run.clone(), Cleanup::new(protocol, run, &runtime)))
        });
        let change = run.write.as_ref().and_then(|(protocol, _)| protocol.catalog_change().cloned());
        let is_write = run.write.is_some();
        let write = Self { attached: &cluster.attached, directories, is_write, change, committer, runtime };
        if let Some((committer, run, _)) = &write.committer
            && let Err(error) = committer.begin(run, &write.runtime).await
        {
            write.abort().await;
            return Err(error.into());
        }
        Ok(Some(write))
    }

    /// Shows readers what the attempts behind these messages have written.
    pub async fn commit(self, job: u32, messages: &[CommitMessage]) -> Result<(), RunError> {
        if self.is_write && !self.attached.may_commit().await {
            self.abort().await;
            return Err(RunError::Stopped(
                "the application has ended, so its write was not committed".to_owned(),
            ));
        }

        let mut committed = self.directories.commit(messages, self.change.as_ref()).await;
        if let Some((committer, run, mut cleanup)) = self.committer {
            cleanup.dismiss();
            let commit = committer.commit(&run, messages, &self.runtime);
            committed =
                self.attached.board.committing(job, &run.progress, commit).await.map_err(RunError::from);
        }
        // A commit that reports an error may have happened. So its error is none after which a query is run again.
        committed.map_err(|error| match error {
            RunError::DataFusion(error) => RunError::Commit(friendly(&error)),
            other => other,
        })
    }

    pub async fn abort(self) {
        self.directories.abort().await;
        if let Some((_, _, cleanup)) = self.committer {
            cleanup.run().await;
        }
    }
}
