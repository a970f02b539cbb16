//! The table of a sync: made once, and known again by a property.

use super::sql::{self, table_name};
use super::upkeep::{DEFAULT_RETENTION, DEFAULT_RETENTION_MS, RETENTION};
use super::{execute, fresh};
use firesteel_common::sync::{ColumnMapping, MessageFormat, SyncDefinition, TableFormat, quoted_text};
use firesteel_lake::{Properties, SYNC_ERRORS_SUFFIX};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::Table;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::Condition;

/// Its value is the id of the sync that has made the table.
const PROPERTY: &str = "firesteel.sync";

pub struct SyncedTable {
    pub name: Vec<String>,
    pub location: String,
    /// That of a table that was there before may be another than the sync names.
    pub format: TableFormat,
    /// Only then are its columns widened unasked.
    pub is_made_by_a_sync: bool,
}

pub fn is_made_by(table: &Table, id: &str) -> bool {
    table.metadata().is_some_and(|metadata| metadata.properties.get(PROPERTY).is_some_and(|own| own == id))
}

fn name_of(sync: &SyncDefinition) -> Vec<String> {
    sync.table.split('.').map(str::to_owned).collect()
}

fn refused(sync: &SyncDefinition, why: &str) -> Condition {
    invalid_stream("INVALID_SYNC_TABLE", format!("the table {} {why}", sync.table))
}

pub fn find(cx: &StatementContext<'_>, sync: &SyncDefinition) -> Result<SyncedTable, Condition> {
    let name = name_of(sync);
    let table = cx.table(&name)?;
    let no_lake = || refused(sync, "is no Iceberg, Paimon or Delta table; sync into another");
    let files = table.files().ok_or_else(no_lake)?;
    let format = files.format.parse().map_err(|_| no_lake())?;

    // A table whose metadata cannot be read has no properties, and its error may pass.
    cx.open(&table).metadata(cx)?;
    let is_made_by_a_sync =
        table.metadata().is_some_and(|metadata| metadata.properties.contains_key(PROPERTY));
    Ok(SyncedTable { name, location: files.location.clone(), format, is_made_by_a_sync })
}

/// Creates it if it is not there.
pub fn open(
    cx: &StatementContext<'_>,
    id: &str,
    sync: &SyncDefinition,
    mapping: &[ColumnMapping],
) -> Result<SyncedTable, Condition> {
    let name = name_of(sync);
    let refused = |why| refused(sync, why);
    if let Some((_, database @ [_, ..])) = name.split_last() {
        execute(cx, &format!("CREATE DATABASE IF NOT EXISTS {}", table_name(database)))?;
    }
    if fresh(cx).find(&name)?.is_none() {
        create(cx, id, sync, &name, mapping)?;
    }

    let cx = fresh(cx);
    let synced = find(&cx, sync)?;
    let table = cx.table(&name)?;
    let format = synced.format;
    if !is_made_by(&table, id) {
        let normalized = firesteel_sources::warehouse::normalized;
        if !sync.into_existing {
            return Err(refused(
                "exists already; create the sync INTO EXISTING to add to it, or into another table",
            ));
        }
        if !sync.location.is_empty()
            && normalized(&cx.location(&sync.location)?) != normalized(&synced.location)
        {
            return Err(refused("lies in another location than the sync names; leave LOCATION out"));
        }
        if format != sync.using || !sync.partitioned_by.is_empty() {
            cx.engine.notify(format!(
                "{} was there before, and keeps its format ({}) and its partitions",
                sync.table,
                format.as_str()
            ));
        }
    }
    Ok(synced)
}

fn create(
    cx: &StatementContext<'_>,
    id: &str,
    sync: &SyncDefinition,
    name: &[String],
    mapping: &[ColumnMapping],
) -> Result<(), Condition> {
    let (table, format, location) = (table_name(name), sync.using.as_str(), location(sync, ""));
    if !sync.location.is_empty() && !Directory::open(cx, &sync.location)?.files()?.is_empty() {
        // The last run may have ended between the table's first commit and its entry in the catalog.
        let found = fresh(cx).table_by_path(&[format.to_owned(), sync.location.clone()])?;
        if !found.is_some_and(|found| sync.into_existing || is_made_by(&found, id)) {
            return Err(invalid_stream(
                "INVALID_SYNC_TABLE",
                format!("the location {} is not empty; choose another", sync.location),
            ));
        }
        return execute(cx, &format!("CREATE TABLE {table} USING {format}{location}")).map(drop);
    }
    let (columns, partitions) = (sql::declared(&sql::columns(sync, mapping, "m")), sql::partitioned_by(sync));
    let properties = properties(id, sync)
        .into_iter()
        .map(|(key, value)| format!("{} = {}", quoted_text(&key), quoted_text(&value)));
    let properties = Vec::from_iter(properties).join(", ");
    execute(
        cx,
        &format!(
            "CREATE TABLE {table} ({columns}) USING {format}{partitions}{location} TBLPROPERTIES ({properties})"
        ),
    )
    .map(drop)
}

/// Of a new table.
fn properties(id: &str, sync: &SyncDefinition) -> Properties {
    let mut properties = Properties::from(
        [(PROPERTY, id), (RETENTION, DEFAULT_RETENTION)]
            .map(|(key, value)| (key.to_owned(), value.to_owned())),
    );
    if let Some(format) =
        firesteel_spark_lakes::FORMATS.into_iter().find(|format| format.name() == sync.using.as_str())
    {
        properties.extend(format.retention_properties(DEFAULT_RETENTION_MS));
        properties.extend(format.retention_defaults());
        if sync.format == MessageFormat::Debezium {
            properties.extend(format.merge_on_read_properties());
        }
    }
    properties
}

fn location(sync: &SyncDefinition, suffix: &str) -> String {
    match sync.location.trim_end_matches('/') {
        "" => String::new(),
        location => format!(" LOCATION {}", quoted_text(&format!("{location}{suffix}"))),
    }
}

impl SyncedTable {
    /// The sync's own, inside the table's.
    pub fn directory(&self, cx: &StatementContext<'_>, id: &str) -> Result<Directory, Condition> {
        Ok(Directory::open(cx, &self.location)?.below(firesteel_lake::SYNC_DIRECTORY).below(id))
    }

    pub fn errors_name(&self) -> Vec<String> {
        let mut name = self.name.clone();
        name.last_mut().into_iter().for_each(|last| last.push_str(SYNC_ERRORS_SUFFIX));
        name
    }

    /// Makes the table of bad messages, if it is not there.
    pub fn create_errors(&self, cx: &StatementContext<'_>, sync: &SyncDefinition) -> Result<(), Condition> {
        let name = self.errors_name();
        let (table, format, location) =
            (table_name(&name), self.format.as_str(), location(sync, SYNC_ERRORS_SUFFIX));
        execute(
            cx,
            &format!("CREATE TABLE IF NOT EXISTS {table} ({}) USING {format}{location}", sql::ERROR_COLUMNS),
        )?;
        Ok(())
    }
}
