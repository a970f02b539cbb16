//! One version of a table, whatever its format.

use crate::primary_key::PrimaryKey;
use crate::row_deletes::DeleteEncoding;
use crate::{
    Definition, FileIO, FileLayout, FileScanTask, LakeFormat, PreparedCommit, Properties, Result,
    TableColumns, Transaction, WinningCommit,
};
use async_trait::async_trait;
use firesteel_types::{Condition, Field};
use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Version {
    /// A snapshot's id, or the name of a branch or tag.
    Named(String),
    AtMillis(i64),
}

#[derive(Debug, Clone)]
pub struct SnapshotInfo {
    pub id: i64,
    pub parent_id: Option<i64>,
    pub timestamp_ms: i64,
    pub operation: String,
    pub summary: Properties,
    pub writer: Option<String>,
}

/// What a commit has done to the rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeKind {
    Append,
    /// They are as they were.
    Compaction,
    Delete,
    Overwrite,
}

/// What became of one try to commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Attempt {
    Committed,
    /// Another commit was first. It may be this one, if an answer was lost.
    Lost,
    /// The catalog has said so in its protocol's words. A proxy may have sent it the request twice, though.
    Refused(Condition),
    /// With the cause.
    Unclear(String),
    /// It may have been committed, and no later look can tell. So it is not tried again.
    Unknown(String),
}

/// The rows of a metadata table or of a procedure.
pub struct MetadataRows {
    /// As in `CREATE TABLE`.
    pub columns: &'static str,
    pub rows: Vec<serde_json::Value>,
}

#[derive(Debug, Clone)]
pub enum Maintenance {
    /// Names this version's snapshot, which then stays at least so long.
    CreateTag {
        name: String,
        retention_ms: i64,
    },
    ExpireSnapshots {
        older_than_ms: Option<i64>,
        retain_last: Option<usize>,
    },
    RemoveOrphanFiles {
        older_than_ms: Option<i64>,
        is_dry_run: bool,
    },
    /// Makes another snapshot the current one. A rollback takes only an ancestor.
    SetSnapshot {
        version: Version,
        is_rollback: bool,
    },
}

#[async_trait]
pub trait LakeTable: Any + Debug + Send + Sync {
    fn format(&self) -> &'static dyn LakeFormat;

    /// `catalog.database.table`, or the directory.
    fn name(&self) -> &str;

    fn location(&self) -> &str;

    fn io(&self) -> &FileIO;

    /// Tells it from an earlier table of its name.
    fn id(&self) -> String;

    /// False until the commit that creates it.
    fn exists(&self) -> bool;

    fn definition(&self) -> &Arc<Definition>;

    /// Of this version's definition, or of one that it is about to get.
    fn columns(&self, definition: &Definition) -> Result<TableColumns> {
        Ok(TableColumns::by_field_ids(definition))
    }

    /// Also a column that has been dropped.
    fn any_column(&self, id: i32) -> Option<Field> {
        self.definition().find(id).filter(|(path, _)| path.len() == 1).map(|(_, field)| field.clone())
    }

    /// Whether files have this column, which is a string, as the 16 bytes of a UUID.
    fn is_uuid(&self, _id: i32) -> bool {
        false
    }

    /// Fails if its versions cannot be merged, which matters only for files that have several.
    fn primary_key(&self) -> Result<Option<PrimaryKey>> {
        Ok(None)
    }

    fn snapshot_id(&self) -> Option<i64>;

    /// Grows with each snapshot, so a backup of the table has a lower one.
    fn sequence_number(&self) -> i64 {
        self.snapshot_id().unwrap_or(0)
    }

    /// The snapshots that lead to this version, the newest first.
    async fn history(&self, limit: usize) -> Result<Vec<SnapshotInfo>>;

    /// As the commit itself records it, so that a copy of the table has the same. `None` if it is gone.
    async fn commit_time(&self, snapshot_id: i64) -> Option<i64> {
        let version = self.as_of(&Version::Named(snapshot_id.to_string())).await.ok()?;
        let found = version.history(1).await.ok()?.pop()?;
        (found.id == snapshot_id).then_some(found.timestamp_ms)
    }

    /// To be read, not changed.
    async fn as_of(&self, version: &Version) -> Result<Arc<dyn LakeTable>>;

    /// All of them: a scan gets its files when its name is resolved, before any filter is pushed down.
    async fn files(&self) -> Result<Arc<[FileScanTask]>>;

    /// Those of an earlier snapshot, to be read with this version's columns.
    async fn files_at(&self, snapshot_id: i64) -> Result<Arc<[FileScanTask]>>;

    /// What a snapshot's commit has done, and the data files that it has added.
    async fn change_of(&self, snapshot_id: i64) -> Result<(ChangeKind, Arc<[FileScanTask]>)>;

    /// `None` if the format has none of this name.
    async fn metadata_table(&self, _name: &str) -> Result<Option<MetadataRows>> {
        Ok(None)
    }

    /// The newest version; `None` if there is no table now.
    async fn refresh(&self) -> Result<Option<Arc<dyn LakeTable>>>;

    /// The definition as it would be read after it was committed.
    fn normalized(&self, definition: Definition) -> Result<Definition>;

    /// Fails if the table cannot be written, or cannot get this definition.
    fn check_change(&self, definition: &Definition, replaces_table: bool) -> Result<()>;

    /// Fails if the table takes only appends.
    fn check_removal(&self) -> Result<()> {
        Ok(())
    }

    /// `None` unless the table asks for merge-on-read in this operation: `DELETE`, `UPDATE` or `MERGE`.
    fn delete_encoding(&self, _operation: &str) -> Option<DeleteEncoding> {
        None
    }

    /// Iceberg's row lineage, Delta's row tracking: the columns in which a rewritten row keeps its id, and the version
    /// of its last change. Where they are NULL, those of its file count.
    fn lineage_columns(&self) -> Option<[Field; 2]> {
        None
    }

    /// Fails if no rows can be written for this definition.
    fn layout(&self, definition: &Definition) -> Result<FileLayout>;

    /// The highest `txnVersion` that was committed with this `txnAppId`.
    async fn write_version(&self, app_id: &str) -> Result<Option<i64>>;

    /// Whether that version stands only in a snapshot of Spark's, and so expires with it.
    fn is_write_version_sparks(&self, _app_id: &str) -> bool {
        false
    }

    /// Whether the table was restored or replaced after the snapshot `checked`, or without one after the last write with this
    /// `txnAppId`. Its record of writes outlasts both, although their rows may be gone.
    async fn was_reset(&self, _app_id: &str, _checked: Option<i64>) -> Result<bool> {
        Ok(false)
    }

    /// Whether the newest commit is another engine's, and no catalog orders the commits.
    async fn has_other_writer(&self) -> bool {
        false
    }

    /// Whether this commit is of an engine that takes a version without a conditional put on S3.
    fn is_unconditional(&self, _commit: &SnapshotInfo) -> bool {
        true
    }

    /// The id of the snapshot that this commit would add.
    fn next_snapshot_id(&self, commit_id: uuid::Uuid) -> i64;

    /// Whether the commit with this id is among the snapshots after `since`.
    async fn has_snapshot(&self, commit_id: uuid::Uuid, since: Option<i64>) -> Result<bool>;

    /// What others have committed between the transaction's base and this version. What leads up to the
    /// snapshot `checked` may be left out.
    async fn winning_commits(
        &self,
        transaction: &Transaction,
        checked: Option<i64>,
    ) -> Result<Vec<WinningCommit>>;

    /// The error for a writer that wanted to create this table, too.
    async fn already_created(&self) -> Condition {
        crate::error::table_exists(self.name())
    }

    /// Fails unless one commit can change both.
    fn check_joinable(&self, other: &dyn LakeTable) -> Result<()> {
        Err(crate::error::not_joinable(self.name(), other.name()))
    }

    /// Makes all changes visible in one step, if their tables are still as they have them. The first is of this table. `written` gets
    /// the files that serve only this attempt.
    async fn try_commit(&self, commits: &[PreparedCommit<'_>], written: &mut Vec<String>) -> Result<Attempt>;

    /// Work that follows a commit, and whose failure does not undo it.
    async fn after_commit(&self, _definition: &Definition, _snapshot_id: i64) -> Result<()> {
        Ok(())
    }

    /// Deletes the versions and files that are past the table's own retention.
    async fn expire(&self) -> Result<()>;

    async fn maintain(&self, task: &Maintenance) -> Result<MetadataRows>;
}
