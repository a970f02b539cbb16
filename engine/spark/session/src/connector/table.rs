//! What statements can do with a table.

use super::WriteRequest;
use crate::catalog::{LakeView, Names, Table};
use crate::errors::ANALYSIS;
use crate::write_target::are_same_names;
use crate::{Output, StatementContext};
use firesteel_sources::catalog::Properties;
use firesteel_spark_plans::Rows;
use firesteel_spark_tree::{Condition, Field, Options, RowChange, TableChange, TableMaintenance};

#[derive(Debug, Clone, Copy)]
pub enum TableReport {
    /// `DESCRIBE HISTORY`
    History { limit: usize },
    /// `DESCRIBE DETAIL`
    Detail,
}

/// What makes a new table of the same format like this one.
#[derive(Debug, Clone)]
pub struct Declaration {
    /// With the way in which they are generated, which queries do not see.
    pub columns: Vec<Field>,
    /// Those that `CREATE TABLE … LIKE` copies, such as constraints.
    pub properties: Properties,
}

#[allow(unused_variables)]
pub trait SparkTable {
    /// What it was opened with.
    fn entry(&self) -> &Table;

    /// The entry, with the columns and properties that the table's own metadata has.
    fn metadata(&self, cx: &StatementContext<'_>) -> Result<Table, Condition> {
        Ok(self.entry().clone())
    }

    fn declaration(&self, cx: &StatementContext<'_>) -> Result<Declaration, Condition> {
        Ok(Declaration { columns: self.entry().schema.clone(), properties: Properties::new() })
    }

    fn is_partitioned_by(&self, cx: &StatementContext<'_>, columns: &[String]) -> Result<bool, Condition> {
        Ok(are_same_names(columns, self.entry().partition_by()))
    }

    fn scan(&self, names: &Names<'_>, options: &Options) -> Result<Rows, Condition> {
        Err(unsupported_operation(self.entry(), "SELECT"))
    }

    /// The mode is an append or an overwrite.
    fn write(&self, cx: &StatementContext<'_>, request: WriteRequest) -> Result<(), Condition> {
        Err(unsupported_operation(self.entry(), "INSERT"))
    }

    fn truncate(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        Err(unsupported_operation(self.entry(), "TRUNCATE TABLE"))
    }

    /// Any change but that of the name or the location.
    fn alter(&self, cx: &StatementContext<'_>, change: TableChange) -> Result<(), Condition> {
        Err(unsupported_operation(self.entry(), "ALTER TABLE"))
    }

    fn change_rows(&self, cx: &StatementContext<'_>, change: RowChange) -> Result<Output, Condition> {
        Err(unsupported_operation(self.entry(), change.keyword()))
    }

    fn maintain(&self, cx: &StatementContext<'_>, task: TableMaintenance) -> Result<Output, Condition> {
        Err(unsupported_operation(self.entry(), task.keyword()))
    }

    fn describe(&self, cx: &StatementContext<'_>, report: TableReport) -> Result<Output, Condition> {
        let operation = match report {
            TableReport::History { .. } => "DESCRIBE HISTORY",
            TableReport::Detail => "DESCRIBE DETAIL",
        };
        Err(unsupported_operation(self.entry(), operation))
    }

    /// `None` if the format has no such names below a table's.
    fn metadata_table(
        &self,
        cx: &StatementContext<'_>,
        view: LakeView,
        options: &Options,
    ) -> Result<Option<Rows>, Condition> {
        Ok(None)
    }

    fn rename(&self, cx: &StatementContext<'_>, to: &[String]) -> Result<(), Condition> {
        cx.rename_entry(self.entry(), to)
    }

    fn drop_table(&self, cx: &StatementContext<'_>, purge: bool) -> Result<(), Condition> {
        cx.drop_entry(self.entry(), purge)
    }

    /// Drops the cached rows of whatever has read it.
    fn invalidate_caches(&self, cx: &StatementContext<'_>) -> Result<(), Condition> {
        self.entry().files().map_or(Ok(()), |files| cx.changed(&files.location))
    }

    /// Shared code raises Spark's conditions. A format may have names of its own for them.
    fn own_condition(&self, error: Condition) -> Condition {
        error
    }
}

/// An entry that no connector serves, such as a view.
impl SparkTable for Table {
    fn entry(&self) -> &Table {
        self
    }
}

pub fn unsupported_operation(table: &Table, operation: &str) -> Condition {
    let message = format!(
        "`{}` is no lake table, and has no {operation}; write it anew with INSERT OVERWRITE, or copy it \
         with CREATE TABLE … USING delta AS SELECT. With spark.sql.sources.default=delta, a new table \
         without a format is a lake table",
        table.name
    );
    Condition::new("UNSUPPORTED_FEATURE.TABLE_OPERATION", "0A000", message)
        .raised_as(ANALYSIS)
        .with("tableName", format!("`{}`", table.name))
        .with("operation", operation)
}
