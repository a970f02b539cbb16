//! Databases in Spark's dialect: `format("jdbc")`, `USING jdbc`, and the tables of a database's catalog.

mod create;
mod write;

use crate::catalog::{Definition, Table};
use crate::context::StatementContext;
use crate::faults::of_engine;
use datafusion::common::ScalarValue;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, lit};
use firesteel_jdbc::catalog::JdbcCatalog;
use firesteel_jdbc::catalog::SchemaChange;
use firesteel_jdbc::error::condition;
use firesteel_jdbc::read::JdbcTable;
use firesteel_jdbc::{FORMAT, JdbcOptions, is_jdbc};
use firesteel_spark_files::Scan;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{ColumnPosition, Condition, Field, NewColumn, Node, Options, TableChange};
use std::sync::Arc;

impl Table {
    /// Those that name it in its database, if it is a database's table or a temporary view `USING jdbc`.
    pub fn jdbc_options(&self) -> Option<&Options> {
        match &self.definition {
            Definition::Stored(_, metadata) => {
                metadata.files().filter(|files| is_jdbc(&files.format)).map(|files| &files.options)
            }
            Definition::Temporary(view) => match &view.query.relation.node {
                Node::Read { format: Some(format), options, .. } if is_jdbc(format) => Some(options),
                _ => None,
            },
        }
    }
}

impl StatementContext<'_> {
    pub fn jdbc_catalog(&self, name: &str) -> Option<JdbcCatalog> {
        JdbcCatalog::named(self.functions.conf.all(), name)
            .filter(|_| name != firesteel_sources::catalog::DEFAULT_CATALOG)
    }

    /// A table's own options, with the password that this session has declared it with, and then a statement's.
    pub fn jdbc_options_of(&self, own: &Options, given: &Options) -> Options {
        let declared = self.session.declared_logins().get(own).cloned();
        declared.unwrap_or_else(|| own.clone()).into_iter().chain(given.clone()).collect()
    }

    fn parse_jdbc(&self, direction: Direction, options: &Options) -> Result<JdbcOptions, Condition> {
        self.check_files(direction, Some(FORMAT), &Options::new())?;
        JdbcOptions::parse(options, self.functions.conf.all()).map_err(condition)
    }

    /// `declared` are the columns that the statement or the catalog lists.
    pub fn open_jdbc(
        &self,
        options: &Options,
        declared: Option<&[Field]>,
    ) -> Result<Arc<JdbcTable>, Condition> {
        let options = self.parse_jdbc(Direction::Read, options)?;
        let table = self.wait(JdbcTable::open(options, declared))?.map_err(condition)?;
        table.notices.iter().for_each(|notice| self.engine.notify(notice.clone()));
        Ok(Arc::new(table))
    }

    pub fn scan_jdbc(&self, table: Arc<JdbcTable>) -> Result<Scan, Condition> {
        self.check_not_staged(&table)?;
        scan(table)
    }
}

pub fn scan(table: Arc<JdbcTable>) -> Result<Scan, Condition> {
    let schema = table.fields().into_iter().map(Field::with_lengths_in_metadata).collect();
    let plans = || {
        let rows =
            LogicalPlanBuilder::scan(firesteel_spark_plans::DATABASE_SCAN, provider_as_source(table), None)?;
        let no_file =
            lit(ScalarValue::try_from(firesteel_spark_files::file_type())?).alias("file of the row");
        let columns: Vec<Expr> =
            rows.schema().columns().into_iter().map(Expr::Column).chain([no_file]).collect();
        Ok((rows.clone().build()?, rows.project(columns)?.build()?))
    };
    let (plan, with_files) = plans().map_err(|error| of_engine(&error))?;
    Ok(Scan { plan, with_files, schema, partition_by: Vec::new(), has_files: true })
}

pub(crate) fn schema_change(change: TableChange) -> Result<SchemaChange, Condition> {
    let is_plain = |new: &NewColumn| {
        new.parent.is_empty() && new.position == ColumnPosition::Last && new.field.metadata.is_none()
    };
    match change {
        TableChange::AddColumns(added) if added.iter().all(is_plain) => {
            Ok(SchemaChange::AddColumns(added.into_iter().map(|new| new.field).collect()))
        }
        TableChange::RenameColumn { column, to } => Ok(SchemaChange::RenameColumn { column, to }),
        TableChange::DropColumns { columns, if_exists } => {
            Ok(SchemaChange::DropColumns { columns, if_exists })
        }
        _ => Err(condition(firesteel_jdbc::error::unsupported(
            "this ALTER TABLE in a database",
            "there are ADD, RENAME and DROP COLUMN, and RENAME TO",
        ))),
    }
}
