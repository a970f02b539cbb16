//! `DELETE`, `UPDATE`, `MERGE` and compaction of any lake table, by copy-on-write or merge-on-read. They are queries in Spark's tree.

mod compaction;
mod errors;
pub mod generated;
pub mod merge;
pub mod new_rows;
mod predicate;
pub mod rewrite;
mod row_changes;
pub mod trees;

pub use compaction::{Compacted, Compaction, CompactionStrategy, compact, optimize, purge};
pub use errors::RowLevelError;
pub use rewrite::Rewrite;
pub use row_changes::{change_rows, delete_rows, truncate};

use datafusion::common::ScalarValue;
use datafusion::logical_expr::LogicalPlan;
use firesteel_operators::Arrangement;
use firesteel_spark_files::Scan;
use firesteel_spark_lakes::lake::{FileKind, MergeRules};
use firesteel_spark_plans::Resolved;
use firesteel_spark_session::catalog::Table;
use firesteel_spark_session::{Output, StatementContext};
use firesteel_spark_tree::{Condition, Field};

#[derive(Debug, Clone, Copy)]
pub struct FileStats {
    /// `None` if they have to be counted.
    pub rows: Option<u64>,
    pub size: u64,
    pub has_deletes: bool,
    pub deleted_share: f64,
}

/// The files of the version that a statement changes. Their indexes are their numbers.
pub trait TargetFiles {
    /// As they will be after the commit.
    fn columns(&self) -> Vec<Field>;

    /// The same, with the metadata that says how they are generated.
    fn stored_columns(&self) -> Vec<Field> {
        self.columns()
    }

    fn facts(&self) -> Vec<FileStats>;

    /// Whether changed rows are marked as deleted and the others stay where they are. Scans then have `ROW_INDEX`.
    fn merges_on_read(&self) -> bool {
        false
    }

    /// Gives scans `ROW_INDEX` from now on. False if the files do not allow that.
    fn add_row_index(&mut self) -> bool {
        false
    }

    /// Whether scans have `ROW_LINEAGE` behind the table's columns.
    fn has_row_lineage(&self) -> bool {
        false
    }

    /// Equal for the files of one partition.
    fn partition(&self, file: usize) -> Result<Vec<ScalarValue>, Condition>;

    /// The rows of the files that come second in these pairs, each with the first number. What is looked for in a scan that `is_read`
    /// decides which commits of others conflict.
    fn scan(&self, files: &[(usize, usize)], is_read: bool) -> Result<Scan, Condition>;
}

/// A transaction, as far as these statements know it.
#[allow(unused_variables)]
pub trait RowLevelWrite {
    fn target_files(&mut self, cx: &StatementContext<'_>) -> Result<Box<dyn TargetFiles>, Condition>;

    /// The table gets those of these columns and fields that it lacks.
    /// Those of them that are `copied` unchanged may also widen a column.
    fn evolve(&mut self, columns: &[Field], copied: &[Field]) -> Result<(), Condition> {
        Err(Condition::unsupported("schema evolution of this table").instead("ALTER TABLE … ADD COLUMN"))
    }

    /// Whether the session asks for schema evolution in every statement.
    fn evolves_by_default(&self, cx: &StatementContext<'_>) -> bool {
        false
    }

    fn merge_rules(&self) -> MergeRules {
        MergeRules::default()
    }

    /// Fails if the table takes only appends.
    fn check_removal(&self) -> Result<(), Condition> {
        Ok(())
    }

    fn has_change_feed(&self) -> bool {
        false
    }

    /// What a compaction aims for.
    fn target_file_bytes(&self, cx: &StatementContext<'_>) -> Result<u64, Condition> {
        Err(Condition::unsupported("compacting this table"))
    }

    fn remove(&mut self, files: &[usize]);

    /// `positions` has the number of one of these files, and a row's index. Returns how many rows it has deleted.
    fn mark_deleted(
        &mut self,
        cx: &StatementContext<'_>,
        files: &[usize],
        positions: Resolved,
    ) -> Result<u64, Condition> {
        Err(Condition::unsupported("merge-on-read in this table"))
    }

    /// Checks rows that have the table's columns, and writes them. Returns how many there were.
    fn write(&mut self, cx: &StatementContext<'_>, rows: Resolved, kind: FileKind) -> Result<u64, Condition>;

    /// Whether rows may come in several calls of [`Self::write`]. Not where it would double each partition's files.
    fn takes_several_writes(&self) -> Result<bool, Condition> {
        Ok(false)
    }

    /// So many values of these identity columns have been used.
    fn advance_identities(&mut self, names: &[String], rows: u64) -> Result<(), Condition> {
        Ok(())
    }

    /// Writes rows that the table has already.
    fn write_compacted(
        &mut self,
        cx: &StatementContext<'_>,
        plan: LogicalPlan,
        arrangement: Arrangement,
    ) -> Result<Vec<FileStats>, Condition> {
        Err(Condition::unsupported("compacting this table"))
    }

    /// How many data files it adds, and how many it removes.
    fn file_counts(&self) -> (u64, u64);

    /// Under Delta's names for them.
    fn record(&mut self, metrics: &[(&'static str, u64)]) {}

    fn commit_now(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition>;

    /// Deletes the files that it has written.
    fn abort_now(&self, cx: &StatementContext<'_>);

    /// What a statement gives that has changed so many rows.
    fn output(&self, counts: &[(&str, u64)]) -> Result<Output, Condition> {
        Ok(Output::default())
    }
}

/// A table whose rows a statement changes.
pub struct Target {
    /// By which its columns can be qualified without an alias.
    pub name: Vec<String>,
    pub transaction: Box<dyn RowLevelWrite>,
}

impl Target {
    pub fn new(table: &Table, transaction: impl RowLevelWrite + 'static) -> Self {
        Self { name: qualifier(table), transaction: Box::new(transaction) }
    }
}

pub fn qualifier(table: &Table) -> Vec<String> {
    let name = [
        table.catalog_name(),
        table.database.as_deref().filter(|database| !database.is_empty()),
        Some(&table.name),
    ];
    name.into_iter().flatten().map(str::to_owned).collect()
}

/// Commits what `work` has put into the transaction. If that fails, its files are deleted.
pub fn commit_after<W: RowLevelWrite + ?Sized, T>(
    cx: &StatementContext<'_>,
    transaction: &mut W,
    work: impl FnOnce(&mut W) -> Result<T, Condition>,
) -> Result<T, Condition> {
    let done = work(transaction).inspect_err(|_| transaction.abort_now(cx))?;
    transaction.commit_now(cx).map(|()| done)
}
