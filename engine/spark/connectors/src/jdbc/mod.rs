//! Databases in statements: `format("jdbc")`, `USING jdbc`, and the tables of a database's catalog.

mod connector;
mod create;
mod driver_manager;
mod recording;
mod row_level;
mod through_driver;
mod transactions;
mod write;

pub use connector::JdbcConnector;

use datafusion::catalog::TableProvider;
use datafusion::common::ScalarValue;
use datafusion::datasource::provider_as_source;
use datafusion::logical_expr::{Expr, LogicalPlanBuilder, lit};
use firesteel_jdbc::catalog::{JdbcCatalog, SchemaChange};
use firesteel_jdbc::error::condition;
use firesteel_jdbc::read::JdbcTable;
use firesteel_jdbc::{FORMAT, JdbcOptions, is_jdbc};
use firesteel_sources::split_table::SplitTable;
use firesteel_spark_files::Scan;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Definition, Names, Table};
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_session::extensions::lock;
use firesteel_spark_settings::Direction;
use firesteel_spark_tree::{
    ColumnPosition, Condition, DataType, Field, NewColumn, Node, Options, TableChange,
};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};
use transactions::check_not_staged;

/// What a session remembers of databases.
#[derive(Default)]
struct JdbcState {
    /// The options with which tables `USING jdbc` were declared, by the stored ones, which lack the password.
    declared_logins: Mutex<BTreeMap<Options, Options>>,
}

impl JdbcState {
    fn of(cx: &StatementContext<'_>) -> Arc<Self> {
        cx.session.extensions.get()
    }
}

/// The options that name a table in its database, if it is a database's table or a temporary view `USING jdbc`.
fn jdbc_options(table: &Table) -> Option<&Options> {
    match &table.definition {
        Definition::Stored(_, entry) => {
            entry.files().filter(|files| is_jdbc(&files.format)).map(|files| &files.options)
        }
        Definition::Temporary(view) => match &view.query.relation.node {
            Node::Read { format: Some(format), options, .. } if is_jdbc(format) => Some(options),
            _ => None,
        },
    }
}

pub fn jdbc_catalog(cx: &StatementContext<'_>, name: &str) -> Option<JdbcCatalog> {
    JdbcCatalog::named(cx.functions.conf.all(), name)
        .filter(|_| name != firesteel_sources::catalog::DEFAULT_CATALOG)
}

/// A table's own options, with the password that this session has declared it with, and then a statement's.
pub fn jdbc_options_of(cx: &StatementContext<'_>, own: &Options, given: &Options) -> Options {
    let declared = lock(&JdbcState::of(cx).declared_logins).get(own).cloned();
    declared.unwrap_or_else(|| own.clone()).into_iter().chain(given.clone()).collect()
}

fn parse_jdbc(
    cx: &StatementContext<'_>,
    direction: Direction,
    options: &Options,
) -> Result<JdbcOptions, Condition> {
    cx.check_files(direction, Some(FORMAT), &Options::new())?;
    JdbcOptions::parse(options, cx.functions.conf.all()).map_err(condition)
}

/// What a session's caches know a table by.
fn address_of(
    cx: &StatementContext<'_>,
    direction: Direction,
    options: &Options,
) -> Result<String, Condition> {
    match through_driver::parse(cx, options)? {
        Some(options) => Ok(options.address()),
        None => Ok(parse_jdbc(cx, direction, options)?.address()),
    }
}

/// `declared` are the columns that the statement or the catalog lists.
pub fn open_jdbc(
    cx: &StatementContext<'_>,
    options: &Options,
    declared: Option<&[Field]>,
) -> Result<Arc<JdbcTable>, Condition> {
    let options = parse_jdbc(cx, Direction::Read, options)?;
    let table = cx.wait(JdbcTable::open(options, declared))?.map_err(condition)?;
    table.notices.iter().for_each(|notice| cx.engine.notify(notice.clone()));
    Ok(Arc::new(table))
}

pub fn scan(table: Arc<JdbcTable>) -> Result<Scan, Condition> {
    let fields = table.fields();
    let split_count = table.split_count();
    scan_of(table, fields, split_count)
}

fn scan_of(
    table: Arc<dyn TableProvider>,
    fields: Vec<Field>,
    split_count: Option<usize>,
) -> Result<Scan, Condition> {
    let schema = fields.into_iter().map(Field::with_lengths_in_metadata).collect();
    let table = Arc::new(SplitTable::new(table, split_count));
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
        _ => {
            let message = "this ALTER TABLE is not supported in a database; there are ADD, RENAME and \
                           DROP COLUMN, and RENAME TO";
            Err(Condition::new("UNSUPPORTED_TABLE_CHANGE_IN_JDBC_CATALOG", "42000", message))
        }
    }
}

/// A DataFrame keeps the columns that it has first found. Each action reads the rows as they are then.
pub(super) fn read_jdbc(
    names: &Names<'_>,
    declared: Option<&DataType>,
    options: &Options,
) -> Result<Rows, Condition> {
    let columns = if let Some(DataType::Struct(fields)) = declared { Some(fields.as_slice()) } else { None };
    let key = format!("{options:?} {columns:?}");
    if let Some(options) = through_driver::parse(names.cx, options)? {
        return through_driver::read(names, &key, options, columns);
    }
    let known = names.binding.remember("table of a database", &key, Arc::<OnceLock<_>>::default);
    let table = match known.get() {
        Some(table) => Arc::clone(table),
        None => open_jdbc(names.cx, options, columns).map(|table| Arc::clone(known.get_or_init(|| table)))?,
    };
    table.options.check_not_recorded().map_err(condition)?;
    let declared = table.fields();
    names.check_read_first(&table.options.address(), check_not_staged(names.cx, &table))?;
    let scan = scan(Arc::new(table.with_sparks_filters()))?;
    Rows::of(scan.with_files, &scan.schema)?.padded(&declared, names, &names.cx.functions)
}
