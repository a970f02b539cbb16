//! `DELETE`, `UPDATE`, `MERGE` and compaction of any lake table, by copy on write. They are queries in Spark's tree.

mod compaction;
mod database;
mod merge;
mod new_rows;
mod rewrite;
mod row_changes;
pub mod trees;

pub use compaction::{Compacted, Compaction};
pub use rewrite::Rewrite;
pub use row_changes::delete_rows;

use crate::catalog::Table;
use crate::context::StatementContext;
use crate::statements::Output;
use datafusion::common::ScalarValue;
use datafusion::logical_expr::LogicalPlan;
use firesteel_operators::Arrangement;
use firesteel_spark_files::Scan;
use firesteel_spark_files::delta::FileKind;
use firesteel_spark_plans::Resolved;
use firesteel_spark_tree::{Condition, Field, Relation};

#[derive(Debug, Clone, Copy)]
pub struct FileFacts {
    /// `None` if they have to be counted.
    pub rows: Option<u64>,
    pub size: u64,
    pub has_deletes: bool,
}

/// The files of the version that a statement changes. Their indexes are their numbers.
pub trait TargetFiles {
    /// As they will be after the commit.
    fn columns(&self) -> Vec<Field>;

    fn facts(&self) -> Vec<FileFacts>;

    /// Equal for the files of one partition.
    fn partition(&self, file: usize) -> Result<Vec<ScalarValue>, Condition>;

    /// The rows of the files that come second in these pairs, each with the first number. What is looked for in a scan that `is_read`
    /// decides which commits of others conflict.
    fn scan(&self, files: &[(usize, usize)], is_read: bool) -> Result<Scan, Condition>;
}

/// A transaction, as far as these statements know it.
pub trait RowLevelWrite {
    fn target_files(&mut self, cx: &StatementContext<'_>) -> Result<Box<dyn TargetFiles>, Condition>;

    /// The table gets those of these columns and fields that it lacks.
    fn evolve(&mut self, columns: &[Field]) -> Result<(), Condition>;

    /// Whether the session asks for schema evolution in every statement.
    fn evolves_by_default(&self, cx: &StatementContext<'_>) -> bool;

    /// Fails if the table takes only appends.
    fn check_removal(&self) -> Result<(), Condition>;

    fn has_change_feed(&self) -> bool;

    /// What a compaction aims for.
    fn target_file_bytes(&self, cx: &StatementContext<'_>) -> Result<u64, Condition>;

    fn remove(&mut self, files: &[usize]);

    /// Checks rows that have the table's columns, and writes them. Returns how many there were.
    fn write(&mut self, cx: &StatementContext<'_>, rows: Resolved, kind: FileKind) -> Result<u64, Condition>;

    /// Writes rows that the table has already.
    fn write_compacted(
        &mut self,
        cx: &StatementContext<'_>,
        plan: LogicalPlan,
        arrangement: Arrangement,
    ) -> Result<Vec<FileFacts>, Condition>;

    /// How many data files it adds, and how many it removes.
    fn file_counts(&self) -> (u64, u64);

    /// Under Delta's names for them.
    fn record(&mut self, metrics: &[(&'static str, u64)]);

    fn commit_now(&mut self, cx: &StatementContext<'_>) -> Result<(), Condition>;

    /// Deletes the files that it has written.
    fn abort_now(&self, cx: &StatementContext<'_>);

    /// What a statement gives that has changed so many rows.
    fn output(&self, counts: &[(&str, u64)]) -> Result<Output, Condition>;
}

/// A table whose rows a statement changes.
pub struct Target {
    /// By which its columns can be qualified without an alias.
    pub name: Vec<String>,
    pub transaction: Box<dyn RowLevelWrite>,
}

fn qualifier(table: &Table) -> Vec<String> {
    let name = [
        table.catalog_name(),
        table.database.as_deref().filter(|database| !database.is_empty()),
        Some(&table.name),
    ];
    name.into_iter().flatten().map(str::to_owned).collect()
}

impl StatementContext<'_> {
    pub fn target(&self, target: &Relation, operation: &'static str) -> Result<Target, Condition> {
        let name = rewrite::target_name(target)?;
        let (table, transaction): (_, Box<dyn RowLevelWrite>) = match self.find(name)? {
            Some(table) if let Some(open) = self.lake_table(&table)? => {
                (table, Box::new(self.begin_lake(open, operation)?))
            }
            _ => {
                let (table, delta) = self.delta_table(name, operation)?;
                (table, Box::new(self.begin(&delta.log, operation)?))
            }
        };
        Ok(Target { name: qualifier(&table), transaction })
    }

    /// Commits what `work` has put into the transaction. If that fails, its files are deleted.
    pub fn commit_after<W: RowLevelWrite + ?Sized, T>(
        &self,
        transaction: &mut W,
        work: impl FnOnce(&mut W) -> Result<T, Condition>,
    ) -> Result<T, Condition> {
        let done = work(transaction).inspect_err(|_| transaction.abort_now(self))?;
        transaction.commit_now(self).map(|()| done)
    }
}
