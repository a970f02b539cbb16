//! One way to write, for every format: each task's [`DataWriter`] ends with a [`CommitMessage`], and the driver commits the messages of the
//! attempts that count, in one step.

mod cataloged;
mod commit;
mod exec;
mod plan;
mod progress;

pub use cataloged::{CatalogChange, DiskCommit, commit_with_catalog};
pub use commit::{
    Cleanup, CommitExec, CommitMessage, CommitProtocol, Committer, NOT_ON_THIS_WORKER, WriteRun,
};
pub use exec::{WriteExec, into_attempt, with_run};
pub use plan::{WritePlan, directory_write, shows_partitions};
pub use progress::{CommitPhase, CommitProgress};

use crate::directory::Directory;
use async_trait::async_trait;
use datafusion::common::internal_datafusion_err;
use datafusion::error::Result;
use datafusion::execution::object_store::ObjectStoreUrl;
use datafusion::execution::{SendableRecordBatchStream, TaskContext};
use datafusion::physical_expr::LexOrdering;
use object_store::path::Path;
use std::fmt;
use std::sync::Arc;

/// Writes one partition of a query's rows, in a task. Readers must not see them before the commit.
#[async_trait]
pub trait DataWriter: fmt::Debug + Send + Sync {
    /// The name of the [format](crate::TableFormat) that decodes it.
    fn format(&self) -> &str;

    fn encode(&self) -> Result<Vec<u8>>;

    /// Whether it stores U+FFFD for [invalid bytes](crate::invalid_utf8).
    fn decodes_strings(&self) -> bool {
        false
    }

    /// Whether readers may depend on which rows share a partition, and on their order: those of a topic or of a CSV file do.
    fn shows_partitions(&self) -> bool {
        true
    }

    /// Whether others may see the rows of an attempt whose message is never committed: they do in a topic.
    fn is_seen_before_commit(&self) -> bool {
        true
    }

    /// A partition may be written by several attempts, also at once; the message of one of them is committed.
    async fn write(
        &self,
        attempt: &Attempt,
        rows: SendableRecordBatchStream,
        context: &Arc<TaskContext>,
    ) -> Result<CommitMessage>;
}

/// One attempt to write one partition.
#[derive(Debug, Clone)]
pub struct Attempt {
    pub run: WriteRun,
    /// Its number among the partitions of all tasks. Number 0 always exists.
    pub partition: usize,
    pub partitions: usize,
    /// The order of the rows, where the statement has asked for one.
    pub ordering: Option<LexOrdering>,
}

impl Attempt {
    /// A name that no other attempt or partition has, in this write or another.
    pub fn unique_name(&self) -> String {
        let attempt = self.run.attempt.as_deref().unwrap_or("attempt");
        format!("{}-{attempt}-{}", self.run.id, self.partition)
    }

    /// Where the files of a [directory write](CommitProtocol::Directory) go.
    pub fn staging(&self) -> Result<(ObjectStoreUrl, Path)> {
        let directory: &Directory = self
            .run
            .directory
            .as_ref()
            .ok_or_else(|| internal_datafusion_err!("this write has no directory"))?;
        let staging = directory.staging();
        let staging = match &self.run.attempt {
            Some(attempt) => staging.join(attempt.as_str()),
            None => staging,
        };
        Ok((directory.store().clone(), staging))
    }
}
