//! Statements on lake tables. Each reads one version of a table, has tasks write new files, and commits once.
//!
//! `connector`, `create`, `alter`, `procedures` and `stream_source` are for the formats with catalogs and
//! field ids. The other modules serve every format.

mod alter;
mod any_schema;
mod connector;
mod create;
pub mod describe;
pub mod metadata_tables;
mod procedures;
pub mod read;
pub mod stream_sink;
mod stream_source;
mod transactions;
mod upkeep;
pub mod write;

pub use connector::{ICEBERG, PAIMON};
pub use stream_sink::LakeSink;
pub use upkeep::Upkeep;

use crate::row_level::trees;
use firesteel_lake::catalog::full_name;
use firesteel_lake::{LakeCatalog, LakeTable, keys};
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::DEFAULT_CATALOG;
use firesteel_spark_files::Scan;
use firesteel_spark_lakes::lake::{self, OpenTable, SparkFormat, catalog_format, lake_io};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Definition, Names, Table, TableName};
use firesteel_spark_session::constants::text_of;
use firesteel_spark_settings::{Direction, FormatOption};
use firesteel_spark_tree::{Condition, DataType, Options, TIMESTAMP_EXPRESSION};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use transactions::check_not_written;

/// A format's name, and a table's directory or name.
type TableKey = (&'static str, String);

/// The version of each table that a statement has opened. So one query reads one version.
#[derive(Default)]
struct OpenTables(Mutex<BTreeMap<TableKey, OpenTable>>);

impl OpenTables {
    fn of(cx: &StatementContext<'_>) -> Arc<Self> {
        cx.extensions.get()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<TableKey, OpenTable>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn forget(&self, table: &dyn LakeTable) {
        self.all().retain(|_, open| open.table.name() != table.name());
    }
}

/// The format and the directory in `` iceberg.`/data/t` ``.
fn path_in(name: &[String]) -> Option<(&'static dyn SparkFormat, &str)> {
    match name {
        [format, path] if path.contains('/') => Some((catalog_format(format)?, path)),
        _ => None,
    }
}

/// With the value of the expression behind `TIMESTAMP AS OF`.
pub fn with_timestamp(cx: &StatementContext<'_>, options: &Options) -> Result<Options, Condition> {
    let mut options = options.clone();
    if let Some(sql) = options.remove(TIMESTAMP_EXPRESSION) {
        let time = trees::cast(cx.parse_sql(&sql)?, &DataType::Timestamp);
        let text = text_of(cx.value_of(&time)?, &cx.functions)?;
        options.insert("timestampasof".to_owned(), text.unwrap_or_else(|| "NULL".to_owned()));
    }
    Ok(options)
}

/// The catalog that commits for this table; `None` if the table is known by its directory.
pub fn lake_catalog(
    cx: &StatementContext<'_>,
    format: &dyn SparkFormat,
    table: &TableName,
) -> Result<Option<Arc<dyn LakeCatalog>>, Condition> {
    let settings = cx.functions.conf.all();
    let runtime = || cx.begun_engine().map(|engine| engine.context().runtime_env());
    if table.catalog.name() != DEFAULT_CATALOG {
        return lake::catalog(settings, table.catalog.name(), &runtime()?).transpose();
    }

    let is_in_metastore = table.catalog.metastore().is_some()
        && format.name() == firesteel_iceberg::FORMAT
        && !table.name.contains('/');
    is_in_metastore.then(|| lake::open_catalog(format, settings, DEFAULT_CATALOG, &runtime()?)).transpose()
}

/// The table as this statement has first seen it; `None` if there is none.
fn opened(
    cx: &StatementContext<'_>,
    format: &'static dyn SparkFormat,
    name: String,
    load: impl Future<Output = Result<Option<Arc<dyn LakeTable>>, Condition>>,
) -> Result<Option<OpenTable>, Condition> {
    let key = (format.name(), name);
    if let Some(table) = OpenTables::of(cx).all().get(&key) {
        return Ok(Some(table.clone()));
    }

    // A sandbox would only say that a file cannot be opened.
    cx.authorize_path(&key.1, Privilege::Select)?;
    let Some(table) = cx.wait(load)?? else { return Ok(None) };
    if table.location() != key.1 {
        cx.authorize_path(table.location(), Privilege::Select)?;
    }

    for key in keys::check_settings(table.as_ref(), Direction::Read.name(), cx.functions.conf.all())? {
        cx.engine.notify(format!("{key} is no setting for {}, so it is ignored", table.name()));
    }
    Ok(Some(OpenTables::of(cx).all().entry(key).or_insert(OpenTable::new(format, table)).clone()))
}

fn find_by_name(
    cx: &StatementContext<'_>,
    format: &'static dyn SparkFormat,
    catalog: &dyn LakeCatalog,
    namespace: &str,
    name: &str,
) -> Result<Option<OpenTable>, Condition> {
    opened(cx, format, full_name(catalog.name(), namespace, name), catalog.load_table(namespace, name))
}

pub fn lake_location(
    cx: &StatementContext<'_>,
    path: &str,
) -> Result<(String, firesteel_lake::FileIO), Condition> {
    let path = cx.data_path(path)?;
    cx.check_store(&path)?;
    cx.with_files(async |files| Ok((lake::location(&path)?, lake_io(&files))))
}

pub fn find_by_path(
    cx: &StatementContext<'_>,
    format: &'static dyn SparkFormat,
    path: &str,
) -> Result<Option<OpenTable>, Condition> {
    let (location, io) = lake_location(cx, path)?;
    opened(cx, format, location.clone(), format.open(&io, &location, &location))
}

/// `None` unless its format is one with catalogs.
pub fn lake_table(cx: &StatementContext<'_>, table: &Table) -> Result<Option<OpenTable>, Condition> {
    let (Some(format), Some(files), Definition::Stored(_, entry)) =
        (table.files().and_then(|files| catalog_format(&files.format)), table.files(), &table.definition)
    else {
        return Ok(None);
    };
    let found = match lake_catalog(cx, format, &table.stored_name()?)? {
        Some(catalog) => find_by_name(cx, format, catalog.as_ref(), &entry.database, &entry.name)?,
        None => find_by_path(cx, format, &files.location)?,
    };
    found.map(Some).ok_or_else(|| lake::no_table(format.name(), &files.location))
}

fn check_options(
    cx: &StatementContext<'_>,
    open: &OpenTable,
    direction: Direction,
    options: &Options,
) -> Result<(), Condition> {
    let format = open.format.name();
    for (name, value) in options {
        let repeats_property = open.table.definition().property(name) == Some(value.trim());
        if open.format.takes_settings_as_options()
            && !FormatOption::is_listed(format, name)
            && !repeats_property
        {
            let subject = format!("the option {name} of {format}");
            keys::check(open.table.as_ref(), direction.name(), name, value, &subject)?;
        }
    }
    cx.check_files(direction, Some(format), options)
}

pub fn read_lake(names: &Names<'_>, open: &OpenTable, options: &Options) -> Result<Scan, Condition> {
    let cx = names.cx;
    check_options(cx, open, Direction::Read, options)?;
    names.check_read_first(open.table.name(), check_not_written(cx, open.table.as_ref()))?;
    let options = with_timestamp(cx, options)?;
    cx.with_files(async |files| open.read(&files, &options).await)
}

pub fn open_by_path(
    cx: &StatementContext<'_>,
    format: &'static dyn SparkFormat,
    path: &str,
) -> Result<OpenTable, Condition> {
    match find_by_path(cx, format, path)? {
        Some(open) => Ok(open),
        None => cx.with_files(async |files| Err(format.no_table(&files, &cx.absolute(path)).await)),
    }
}

/// The table that `load` or `save` means: a directory if it has a slash, and else a name.
pub fn named_by_path(format: &'static dyn SparkFormat, path: &str) -> Result<Vec<String>, Condition> {
    match path.contains('/') {
        true => Ok(vec![format.name().to_owned(), path.to_owned()]),
        false => firesteel_spark_sql::parse_name(path),
    }
}
