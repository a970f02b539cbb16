//! A change of one table, and the race for its commit.

use crate::definition::id_of;
use crate::error::{self, conflict, unknown_state};
use crate::{Attempt, DataFile, Definition, FileScanTask, LakeTable, Location, Properties, Result};
use futures::FutureExt;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

/// How often a commit is tried that loses races without a conflict.
const ATTEMPTS_MAX: u32 = 200;
const UNCLEAR_MAX: u32 = 6;

/// Says whether a statement would have read one of these files, had it been there.
pub type ReadSet = Arc<dyn Fn(&[FileScanTask]) -> bool + Send + Sync>;

/// Which files a write replaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overwrite {
    All,
    /// Those of the partitions that get new files.
    Partitions,
}

#[derive(Clone)]
pub struct Transaction {
    /// Its snapshot has it, so the writer can tell whether a commit with an unclear answer has happened.
    pub id: uuid::Uuid,
    base: Arc<dyn LakeTable>,
    definition: Arc<Definition>,
    /// `WRITE`, `DELETE`, `UPDATE`, `MERGE`, `OPTIMIZE`, …
    pub operation: &'static str,
    replaces_table: bool,
    pub overwrite: Option<Overwrite>,
    pub added: Vec<DataFile>,
    pub removed: Vec<FileScanTask>,
    pub reads: Vec<ReadSet>,
    /// `txnAppId` and `txnVersion`.
    pub write_id: Option<(String, i64)>,
    /// For the snapshot.
    pub summary: Properties,
}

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

impl PreparedCommit<'_> {
    fn outcome(&self) -> Option<Committed> {
        let (location, snapshot_id) =
            (self.table.location().to_owned(), self.table.next_snapshot_id(self.transaction.id));
        self.has_snapshot().then_some(Committed {
            location,
            snapshot_id,
            added: self.transaction.added.len(),
            removed: self.removed.len(),
        })
    }

    pub fn has_snapshot(&self) -> bool {
        !(self.transaction.added.is_empty() && self.removed.is_empty() && self.transaction.write_id.is_none())
    }

    fn is_empty(&self) -> bool {
        self.table.exists() && !self.has_snapshot() && self.definition == **self.table.definition()
    }
}

impl Transaction {
    pub fn begin(base: Arc<dyn LakeTable>, operation: &'static str) -> Self {
        let (added, removed, reads, summary) = Default::default();
        let (id, definition) = (uuid::Uuid::new_v4(), Arc::clone(base.definition()));
        Self {
            id,
            base,
            definition,
            operation,
            replaces_table: false,
            overwrite: None,
            added,
            removed,
            reads,
            write_id: None,
            summary,
        }
    }

    pub fn base(&self) -> &Arc<dyn LakeTable> {
        &self.base
    }

    /// As it will be after the commit.
    pub fn definition(&self) -> &Arc<Definition> {
        &self.definition
    }

    pub fn set_definition(&mut self, definition: Definition) -> Result<()> {
        let definition = self.base.normalized(definition)?;
        definition.check_partition_names()?;
        self.base.check_change(&definition, self.replaces_table)?;
        self.definition = Arc::new(definition);
        Ok(())
    }

    /// Before the definition is set: all rows go.
    pub fn replace_table(&mut self) {
        (self.replaces_table, self.overwrite) = (true, Some(Overwrite::All));
    }

    pub fn replaces_table(&self) -> bool {
        self.replaces_table
    }

    /// Whether the rows stay the same.
    pub fn is_compaction(&self) -> bool {
        self.operation == "OPTIMIZE"
    }

    pub fn add(&mut self, files: Vec<DataFile>) {
        let partitioning: Arc<[_]> = self.definition.partitioning.as_slice().into();
        self.added.extend(
            files.into_iter().map(|file| DataFile { partitioning: Arc::clone(&partitioning), ..file }),
        );
    }

    /// Whether this version has a commit with its `write_id`.
    pub async fn is_repeated_in(&self, table: &dyn LakeTable) -> Result<bool> {
        let Some((app_id, version)) = &self.write_id else { return Ok(false) };
        Ok(table.write_version(app_id).await? >= Some(*version))
    }

    /// Deletes the files that were written for it.
    pub async fn abort(&self) {
        self.base.io().discard(self.added.iter().map(|file| file.path.clone()).collect()).await;
    }

    /// A worker may have written to a disk of its own.
    async fn check_files(&self) -> Result<()> {
        let check = async |file: &DataFile| match !Location::parse(&file.path)?.is_local()
            || self.base.io().exists(&file.path).await?
        {
            true => Ok(()),
            false => Err(error::storage(format!(
                "{} is not there for the driver; driver and workers need a shared mount or an object store",
                file.path
            ))),
        };
        crate::all(self.added.iter().map(|file| check(file).boxed()).collect()).await.map(drop)
    }

    async fn newest(&self) -> Result<Arc<dyn LakeTable>> {
        match self.base.refresh().await? {
            None if !self.base.exists() => Ok(Arc::clone(&self.base)),
            Some(now) if now.id() == self.base.id() => Ok(now),
            Some(_) if !self.base.exists() => Err(error::table_exists(self.base.name())),
            _ => Err(conflict(format!(
                "{} was dropped or made anew meanwhile. Nothing was changed",
                self.base.name()
            ))),
        }
    }

    async fn prepare(&self, table: Arc<dyn LakeTable>) -> Result<PreparedCommit<'_>> {
        let definition = self.definition_on(table.definition()).ok_or_else(|| {
            conflict(format!("another writer has changed the columns or partitioning of {}. Nothing was changed; run the statement again", table.name()))
        })?;
        table.check_change(&definition, self.replaces_table)?;
        let snapshot = |table: &dyn LakeTable| table.snapshot().map(|snapshot| snapshot.id);
        if !(self.reads.is_empty() && self.removed.is_empty())
            && snapshot(table.as_ref()) != snapshot(self.base.as_ref())
            && let Some(what) = self.conflict(&self.base.files().await?, &table.files().await?)
        {
            return Err(conflict(format!(
                "{} {what}. Nothing was changed; run the statement again",
                self.winner(table.as_ref()).await
            )));
        }
        let mut removed = self.removed.clone();
        if let Some(scope) = self.overwrite {
            let written: HashSet<_> = self.added.iter().map(DataFile::partition_key).collect();
            let is_all = scope == Overwrite::All || self.added.iter().any(|file| !file.is_partitioned());
            let is_replaced = |task: &&FileScanTask| is_all || written.contains(&task.file.partition_key());
            removed = table.files().await?.iter().filter(is_replaced).cloned().collect();
        }
        Ok(PreparedCommit { transaction: self, table, definition, removed })
    }

    /// `now` with the changes of this transaction; `None` if they conflict with those of others.
    fn definition_on(&self, now: &Definition) -> Option<Definition> {
        let (base, own) = (self.base.definition(), &self.definition);
        let mut merged = if own.has_layout_of(base) || own.has_layout_of(now) {
            // Files name their columns by id, so an append survives most changes.
            let is_append = self.removed.is_empty() && self.reads.is_empty() && self.overwrite.is_none();
            let is_written = |id| own.columns.iter().any(|column| id_of(column) == id);
            let fits = now.columns.iter().all(|column| column.nullable || is_written(id_of(column)))
                && own.columns.iter().all(|column| id_of(column).and_then(|id| now.find(id)).is_some());
            (own.has_layout_of(now) || self.added.is_empty() && is_append || is_append && fits)
                .then(|| now.clone())?
        } else {
            let is_unchanged = now.has_layout_of(base) && now.last_id == base.last_id;
            is_unchanged
                .then(|| Definition { properties: now.properties.clone(), ..Definition::clone(own) })?
        };
        merged
            .properties
            .retain(|key, _| own.properties.contains_key(key) || !base.properties.contains_key(key));
        merged.properties.extend(
            own.properties.clone().into_iter().filter(|(key, value)| base.properties.get(key) != Some(value)),
        );
        Some(merged)
    }

    /// What others have done between two versions that this transaction cannot commit after.
    fn conflict(&self, before: &[FileScanTask], now: &[FileScanTask]) -> Option<String> {
        let deletes = |task: &FileScanTask| {
            task.deletes.iter().map(|delete| delete.file.path.clone()).collect::<HashSet<_>>()
        };
        let live: HashMap<&str, &FileScanTask> =
            now.iter().map(|task| (task.file.path.as_str(), task)).collect();
        for task in &self.removed {
            match live.get(task.file.path.as_str()) {
                None => {
                    return Some(format!("has removed {}, which this statement rewrites", task.file.path));
                }
                Some(now) if deletes(now) != deletes(task) => {
                    return Some(format!(
                        "has deleted rows of {}, which this statement rewrites",
                        task.file.path
                    ));
                }
                Some(_) => {}
            }
        }
        let known: HashSet<&str> = before.iter().map(|task| task.file.path.as_str()).collect();
        let new: Vec<_> =
            now.iter().filter(|task| !known.contains(task.file.path.as_str())).cloned().collect();
        let was_read =
            |files: &[FileScanTask]| !files.is_empty() && self.reads.iter().any(|reads| reads(files));
        if was_read(&new) {
            return Some("has added rows that this statement might have to read".to_owned());
        }
        // An overwrite would bring them back.
        let has_lost_rows = |task: &&FileScanTask| {
            live.get(task.file.path.as_str()).is_none_or(|now| deletes(now) != deletes(task))
        };
        (self.overwrite.is_some() && was_read(&Vec::from_iter(before.iter().filter(has_lost_rows).cloned())))
            .then(|| "has deleted rows that this statement has read".to_owned())
    }

    /// Who was faster.
    async fn winner(&self, now: &dyn LakeTable) -> String {
        let base = self.base.snapshot().map(|snapshot| snapshot.id);
        let history = now.history(4).await.unwrap_or_default();
        let described = history.iter().take_while(|snapshot| Some(snapshot.id) != base).map(|snapshot| {
            let time = chrono::DateTime::from_timestamp_millis(snapshot.timestamp_ms).unwrap_or_default();
            let writer = snapshot.writer.iter().map(|writer| format!(" by {writer}")).collect::<String>();
            format!("snapshot {}, {}{writer} at {time}", snapshot.id, snapshot.operation)
        });
        let described = described.collect::<Vec<_>>().join("; ");
        format!(
            "another writer of {} ({})",
            now.name(),
            if described.is_empty() { "a rollback" } else { &described }
        )
    }
}

/// Commits all or none. After a conflict their files are deleted.
pub async fn commit_all(transactions: &[Transaction]) -> Result<Vec<Committed>> {
    let mut may_have_committed = false;
    let outcome = race(transactions, &mut may_have_committed).await;
    match (&outcome, transactions.first()) {
        (Err(error), Some(first)) if may_have_committed => {
            Err(unknown_state(first.base.name(), &error.message))
        }
        (Ok(Some(committed)), _) => Ok(committed.clone()),
        _ => {
            for transaction in transactions.iter().filter(|_| !may_have_committed) {
                transaction.abort().await;
            }
            outcome.map(Option::unwrap_or_default)
        }
    }
}

/// `None` if another run of the same write has committed.
async fn race(transactions: &[Transaction], may_have_committed: &mut bool) -> Result<Option<Vec<Committed>>> {
    let Some(first) = transactions.first() else { return Ok(None) };
    crate::all(transactions.iter().map(|transaction| transaction.check_files().boxed()).collect()).await?;
    let (mut unclear, mut lost, mut tried) = (0, Vec::new(), Vec::new());
    for attempt in 0..ATTEMPTS_MAX {
        let mut tables = Vec::new();
        for transaction in transactions {
            let (table, since) =
                (transaction.newest().await, transaction.base.snapshot().map(|snapshot| snapshot.id));
            // A table that is another one now cannot have the commit.
            *may_have_committed &=
                unclear > 0 || !table.as_ref().is_err_and(|error| ["40001", "42P07"].contains(&error.state));
            let table = table?;
            // The store may have taken this very commit, and lost its answer.
            if attempt > 0 && table.has_snapshot(transaction.id, since).await? {
                return Ok(Some(tried));
            }
            tables.push(table);
        }
        *may_have_committed = unclear > 0;
        first.base.io().discard(std::mem::take(&mut lost)).await;
        let mut commits = Vec::new();
        for (transaction, table) in transactions.iter().zip(tables) {
            if transaction.is_repeated_in(table.as_ref()).await? {
                return Ok(None);
            }
            commits.push(transaction.prepare(table).await?);
        }
        commits.retain(|commit| !commit.is_empty());
        tried = commits.iter().filter_map(PreparedCommit::outcome).collect();
        let Some(commit) = commits.first() else { return Ok(Some(tried)) };
        let mut written = Vec::new();
        match commit.table.try_commit(&commits, &mut written).await? {
            Attempt::Committed => return Ok(Some(tried)),
            Attempt::Lost => lost = written,
            Attempt::Unclear(cause) if unclear == UNCLEAR_MAX => return Err(error::storage(cause)),
            Attempt::Unclear(_) => unclear += 1,
        }
        *may_have_committed = true;
        // By chance, so that writers who have met do not meet again.
        let pause =
            (50 << unclear) * u64::from(attempt.min(20) + 1) * u64::from(uuid::Uuid::new_v4().as_bytes()[0])
                / 1024;
        tokio::time::sleep(Duration::from_millis(pause)).await;
    }
    Err(conflict(format!("other writers of {} were faster {ATTEMPTS_MAX} times", first.base.name())))
}
