//! Optimistic concurrency control. The loop of a commit: refresh, check, try, find out.

use crate::conflicts::{check_conflicts, lost_race, snapshots_after};
use crate::error::{self, unknown_state};
use crate::{
    Attempt, DataFile, Definition, FileScanTask, LakeError, LakeTable, Location, Result, Transaction,
};
use futures::FutureExt;
use std::sync::Arc;
use std::time::Duration;

/// How often a commit is tried that loses races without a conflict.
const ATTEMPTS_MAX: u32 = 200;
const UNCLEAR_MAX: u32 = 6;
/// As with Spark, these make no snapshot if they have changed nothing.
const ROW_OPERATIONS: [&str; 4] = ["WRITE", "DELETE", "UPDATE", "MERGE"];

/// A transaction, applied to the newest version of its table.
pub struct PreparedCommit<'a> {
    pub transaction: &'a Transaction,
    pub table: Arc<dyn LakeTable>,
    pub definition: Definition,
    pub removed: Vec<FileScanTask>,
}

/// A snapshot that a commit has added, with its numbers of data files.
#[derive(Debug, Clone)]
pub struct Committed {
    pub location: String,
    pub snapshot_id: i64,
    pub added: usize,
    pub removed: usize,
}

impl<'a> PreparedCommit<'a> {
    /// Fails if the transaction cannot follow this version. It can follow the snapshot `checked`.
    async fn new(
        transaction: &'a Transaction,
        table: Arc<dyn LakeTable>,
        checked: Option<i64>,
    ) -> Result<Self> {
        check_conflicts(transaction, table.as_ref(), checked).await?;

        let definition = transaction.definition_on(table.definition()).ok_or_else(|| {
            lost_race(
                table.as_ref(),
                LakeError::MetadataChanged,
                "it has changed the columns or partitioning",
            )
        })?;
        table.check_change(&definition, transaction.replaces_table())?;

        let removed = match transaction.overwrite {
            Some(_) => transaction.overwritten(&table.files().await?)?,
            None => transaction.removed.clone(),
        };
        let removes_rows = !removed.is_empty() || !transaction.row_deletes.is_empty();
        if removes_rows || !transaction.added.is_empty() || !transaction.restored.is_empty() {
            crate::keys::check_properties(table.as_ref(), &definition)?;
        }
        if removes_rows && !transaction.is_compaction() {
            table.check_removal()?;
        }
        Ok(Self { transaction, table, definition, removed })
    }

    pub fn has_snapshot(&self) -> bool {
        let own = self.transaction;
        let has_files =
            own.written().next().is_some() || !own.restored.is_empty() || !self.removed.is_empty();
        let is_recorded = self.changes_definition() || !ROW_OPERATIONS.contains(&own.operation);

        has_files || own.write_id.is_some() || is_recorded && self.table.format().rules().versions_definition
    }

    fn changes_definition(&self) -> bool {
        !self.table.exists() || self.definition != **self.table.definition()
    }

    fn is_empty(&self) -> bool {
        !self.has_snapshot() && !self.changes_definition()
    }

    async fn finish(&self) -> Committed {
        let snapshot_id = self.table.next_snapshot_id(self.transaction.id);
        if let Err(error) = self.table.after_commit(&self.definition, snapshot_id).await {
            tracing::warn!("the maintenance of {} after a commit has failed: {error}", self.table.name());
        }

        Committed {
            location: self.table.location().to_owned(),
            snapshot_id,
            added: self.transaction.added.len() + self.transaction.restored.len(),
            removed: self.removed.len(),
        }
    }
}

/// Commits all or none. Their files are deleted only if it is certain that they were not committed.
pub async fn commit_all(transactions: &[Transaction]) -> Result<Vec<Committed>> {
    let Some(first) = transactions.first() else { return Ok(Vec::new()) };
    let mut may_have_committed = false;

    match race(first, transactions, &mut may_have_committed).await {
        Ok(Some(commits)) => {
            let mut committed = Vec::new();
            for commit in &commits {
                if commit.has_snapshot() {
                    committed.push(commit.finish().await);
                }
            }
            Ok(committed)
        }
        Ok(None) if may_have_committed => Ok(Vec::new()),
        Err(error) if may_have_committed => Err(unknown_state(first.base().as_ref(), &error.message)),
        outcome => {
            for transaction in transactions {
                transaction.abort().await;
            }
            outcome.map(|_| Vec::new())
        }
    }
}

/// Returns the attempt that has won; `None` if another run of the same write has committed.
async fn race<'a>(
    first: &Transaction,
    transactions: &'a [Transaction],
    may_have_committed: &mut bool,
) -> Result<Option<Vec<PreparedCommit<'a>>>> {
    if transactions.len() == 1 && is_read_only(first).await? {
        return Ok(Some(Vec::new()));
    }
    crate::all(transactions.iter().map(|transaction| check_files(transaction).boxed()).collect()).await?;

    let mut checked = Vec::from_iter(transactions.iter().map(|transaction| transaction.base().snapshot_id()));
    let mut commits = Vec::new();
    let mut lost_files = Vec::new();
    let mut unclear = 0;
    let mut refusal = None;

    for attempt in 0..ATTEMPTS_MAX {
        let mut tables = Vec::new();
        for (transaction, checked) in transactions.iter().zip(&checked) {
            let newest = transaction.base().refresh().await?;
            // A table that is another one now cannot have the commit.
            let table = same_table(transaction.base(), newest)
                .await
                .inspect_err(|_| *may_have_committed = unclear > 0)?;

            // The store may have taken this very commit, and lost its answer.
            if attempt > 0 && table.has_snapshot(transaction.id, *checked).await? {
                return Ok(Some(commits));
            }
            if unclear > 0 && !has_history_since(table.as_ref(), *checked).await? {
                return Err(error::storage(
                    "the snapshots that would tell have expired, or were rolled back",
                ));
            }
            tables.push(table);
        }
        *may_have_committed = unclear > 0;
        first.base().io().discard(std::mem::take(&mut lost_files)).await;

        commits.clear();
        for ((transaction, table), checked) in transactions.iter().zip(tables).zip(&mut checked) {
            // Where commits are serializable, a concurrent run is a conflict.
            let seen = if table.format().rules().is_serializable { transaction.base() } else { &table };
            if transaction.is_repeated_in(seen.as_ref()).await? {
                return Ok(None);
            }

            let since = std::mem::replace(checked, table.snapshot_id());
            commits.push(PreparedCommit::new(transaction, table, since).await?);
        }
        commits.retain(|commit| !commit.is_empty());
        let Some(commit) = commits.first() else { return Ok(Some(commits)) };

        if let Some(refusal) = refusal {
            return Err(refusal);
        }

        let mut written = Vec::new();
        let answer = commit.table.try_commit(&commits, &mut written).await?;
        match answer {
            Attempt::Committed => return Ok(Some(commits)),
            Attempt::Lost => lost_files = written,
            Attempt::Refused(error) => {
                lost_files = written;
                refusal = Some(error);
            }
            Attempt::Unclear(cause) if unclear == UNCLEAR_MAX => return Err(error::storage(cause)),
            Attempt::Unclear(_) => unclear += 1,
            Attempt::Unknown(cause) => {
                *may_have_committed = true;
                return Err(error::storage(cause));
            }
        }
        *may_have_committed = true;
        tokio::time::sleep(backoff(attempt, unclear)).await;
    }
    Err(error::conflict(format!("other writers of {} were faster {ATTEMPTS_MAX} times", first.base().name())))
}

/// Whether the table still has every snapshot after `since`, or after its creation.
async fn has_history_since(table: &dyn LakeTable, since: Option<i64>) -> Result<bool> {
    Ok(match since {
        Some(since) => snapshots_after(table, since).await?.is_some(),
        None => table.history(usize::MAX).await?.last().is_none_or(|first| first.parent_id.is_none()),
    })
}

/// With jitter, so that writers who have met do not meet again.
fn backoff(attempt: u32, unclear: u32) -> Duration {
    let jitter = u64::from(uuid::Uuid::new_v4().as_bytes()[0]);
    Duration::from_millis((50 << unclear) * u64::from(attempt.min(20) + 1) * jitter / 1024)
}

/// A serializable transaction that changes nothing takes its place at its base, whatever has happened since.
async fn is_read_only(transaction: &Transaction) -> Result<bool> {
    let base = transaction.base();
    Ok(base.format().rules().is_serializable
        && transaction.added.is_empty()
        && PreparedCommit::new(transaction, Arc::clone(base), base.snapshot_id()).await?.is_empty())
}

/// A worker may have written to a disk of its own.
async fn check_files(transaction: &Transaction) -> Result<()> {
    let table = transaction.base();
    let check = async |file: &DataFile| {
        if !Location::parse(&file.path)?.is_local() || table.io().exists(&file.path).await? {
            return Ok(());
        }
        let message = format!(
            "{} is not there for the driver; driver and workers need a shared mount or an object store",
            file.path
        );
        Err(table.format().condition(LakeError::FileNotFound, message))
    };
    crate::all(transaction.written().map(|file| check(file).boxed()).collect()).await.map(drop)
}

/// Fails unless `newest` is a version of the same table as `base`.
async fn same_table(
    base: &Arc<dyn LakeTable>,
    newest: Option<Arc<dyn LakeTable>>,
) -> Result<Arc<dyn LakeTable>> {
    match newest {
        None if !base.exists() => Ok(Arc::clone(base)),
        Some(now) if now.id() == base.id() => Ok(now),
        Some(now) if !base.exists() => Err(now.already_created().await),
        _ => {
            let message = format!("{} was dropped or made anew meanwhile. Nothing was changed", base.name());
            Err(base.format().condition(LakeError::MetadataChanged, message))
        }
    }
}
