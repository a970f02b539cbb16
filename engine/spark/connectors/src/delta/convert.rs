//! Between plain Parquet files and Delta tables: `CONVERT TO DELTA`, and reading a table's files as Parquet.

use super::create::define;
use super::write::DeltaWrite;
use super::{begin, delta_log};
use crate::lake::find_by_path;
use crate::row_level::commit_after;
use datafusion::object_store::ObjectMeta;
use firesteel_delta::{AddFile, Delta, DeltaLog, DeltaTable, FORMAT, encode_path, properties};
use firesteel_lake::definition::index_of;
use firesteel_lake::evolution::of_query;
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::TableKind;
use firesteel_sources::files::hive::unescape;
use firesteel_spark_files::scan;
use firesteel_spark_plans::Rows;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Definition, Names, Table};
use firesteel_spark_session::connector::{ReadRequest, WriteMode};
use firesteel_spark_tree::{Condition, Field, Options};
use std::sync::Arc;

const NULL_PARTITION: &str = "__HIVE_DEFAULT_PARTITION__";

pub fn convert(cx: &StatementContext<'_>, name: &[String], partitions: Vec<Field>) -> Result<(), Condition> {
    match name {
        [format, path] if format.eq_ignore_ascii_case("parquet") && path.contains('/') => {
            let path = cx.data_path(path)?;
            cx.authorize_path(&path, Privilege::Manage)?;
            write_log(cx, &path, None, &partitions)
        }
        _ => convert_table(cx, name, &*cx.table(name)?),
    }
}

/// First the log, then the catalog. If the second step fails, the statement can run again.
fn convert_table(cx: &StatementContext<'_>, name: &[String], table: &Table) -> Result<(), Condition> {
    cx.authorize(table, Privilege::Manage)?;
    let format = table.files().map(|files| firesteel_spark_files::format_name(&files.format));
    let mut entry = match (&table.definition, format.as_deref()) {
        (_, Some(FORMAT)) => return Ok(()),
        (Definition::Stored(_, entry), Some("parquet")) => entry.as_ref().clone(),
        _ => {
            let message =
                format!("`{}` is no table of Parquet files; use CREATE TABLE … AS SELECT", table.name);
            return Err(Condition::new("DELTA_CONVERT_NON_PARQUET_TABLE", "0AKDC", message));
        }
    };
    if table.registered_partitions().is_some() {
        return Err(Condition::unsupported("converting a table with registered partitions")
            .instead("CREATE TABLE … AS SELECT"));
    }
    let has_options = table.files().is_some_and(|files| files.options.keys().any(|key| key != "compression"));
    if has_options || table.schema.iter().any(|column| column.default_sql().is_some()) {
        return Err(Condition::unsupported("converting a table with options or defaults")
            .instead("CREATE TABLE … AS SELECT"));
    }

    let partitions = table.partition_by().iter().filter_map(|name| index_of(&table.schema, name));
    write_log(
        cx,
        table.location(),
        Some(table),
        &Vec::from_iter(partitions.map(|index| table.schema[index].clone())),
    )?;
    if let TableKind::Table(files) = &mut entry.kind {
        FORMAT.clone_into(&mut files.format);
        files.options.clear();
    }
    entry.properties.retain(|key, _| !belongs_in_log(key));
    cx.store(&cx.qualify(name)?, &entry, true)
}

fn belongs_in_log(property: &str) -> bool {
    !property.starts_with("firesteel.")
}

fn write_log(
    cx: &StatementContext<'_>,
    location: &str,
    table: Option<&Table>,
    partitions: &[Field],
) -> Result<(), Condition> {
    if find_by_path(cx, &Delta, location)?.is_some() {
        return Ok(());
    }

    let paths = [location.to_owned()];
    let no_options = Options::new();
    // VACUUM would delete a file that is left out.
    let mut options = Options::from([("recursivefilelookup".to_owned(), "true".to_owned())]);
    let found = cx.with_files(async |files| scan::find(&files, Some(partitions), &options, &paths).await)?;
    if let Some(table) = table {
        let listed = cx.scanned_partitions(table)?.map(|list| (scan::ONLY_PARTITIONS.to_owned(), list));
        let listed = Options::from_iter(listed);
        let own = cx.with_files(async |files| scan::find(&files, Some(partitions), &listed, &paths).await)?;
        if own.files.len() < found.files.len() {
            return Err(Condition::unsupported(
                "converting a table whose directory has other Parquet files, too",
            )
            .instead("CREATE TABLE … USING delta AS SELECT"));
        }
    }

    let log = delta_log(cx, location)?;
    let objects = found.files.iter().map(|(file, _)| file).filter(|file| file.size > 0);
    let added = objects.map(|file| add_file(&log, file, partitions)).collect::<Result<Vec<_>, _>>()?;

    let columns = match table {
        Some(table) => table.schema.clone(),
        None => {
            options.insert("mergeschema".to_owned(), "true".to_owned());
            let mut columns = cx.read(Some("parquet"), None, &options, &paths)?.schema;
            columns.retain(|column| index_of(partitions, &column.name).is_none());
            [&columns, partitions].concat()
        }
    };
    let partition_by = Vec::from_iter(partitions.iter().map(|column| column.name.clone()));
    let mut kept = table.and_then(Table::metadata).map(|entry| entry.properties.clone()).unwrap_or_default();
    kept.retain(|key, _| belongs_in_log(key));
    if kept.keys().any(|key| key.starts_with(properties::CONSTRAINTS)) {
        return Err(Condition::unsupported("converting with constraints").instead("ALTER TABLE afterwards"));
    }

    let write = DeltaWrite {
        properties: kept,
        comment: table.and_then(|table| table.comment.clone()),
        ..DeltaWrite::new(WriteMode::ErrorIfExists, &partition_by, &no_options)
    };

    let mut lake = begin(cx, location, "CONVERT")?;
    define(cx, &mut lake.transaction, &of_query(&columns), &write)?;
    if lake.transaction.definition().property(properties::COLUMN_MAPPING).is_some_and(|mode| mode != "none") {
        return Err(
            Condition::unsupported("converting with column mapping").instead("ALTER TABLE afterwards")
        );
    }
    // Not `added`: those would be deleted if the commit failed.
    lake.transaction.restored = DeltaTable::of(&lake.open.table)?.tasks(&added)?;
    lake.transaction.info.metrics.insert("numConvertedFiles", added.len() as u64);
    commit_after(cx, &mut lake, |_| Ok(()))
}

fn add_file(log: &DeltaLog, file: &ObjectMeta, partitions: &[Field]) -> Result<Arc<AddFile>, Condition> {
    let relative =
        file.location.as_ref().strip_prefix(log.root.as_ref()).unwrap_or_default().trim_start_matches('/');
    let directories = Vec::from_iter(relative.rsplit('/').skip(1).filter_map(|name| name.split_once('=')));
    let value = |column: &Field| {
        let (_, text) =
            directories.iter().find(|(key, _)| unescape(key).eq_ignore_ascii_case(&column.name))?;
        Some((column.name.clone(), (*text != NULL_PARTITION).then(|| unescape(text))))
    };

    let fits = !relative.is_empty() && directories.len() == partitions.len();
    let Some(partition_values) = partitions.iter().map(value).collect::<Option<_>>().filter(|_| fits) else {
        let message =
            format!("the directories of /{} are not those of PARTITIONED BY (name type, …)", file.location);
        return Err(Condition::new(
            "DELTA_UNEXPECTED_NUM_PARTITION_COLUMNS_FROM_FILE_NAME",
            "42000",
            message,
        ));
    };
    Ok(Arc::new(AddFile {
        path: encode_path(relative),
        partition_values,
        size: file.size,
        modification_time: file.last_modified.timestamp_millis(),
        ..AddFile::default()
    }))
}

/// `spark.read.parquet` of a Delta table. `None` unless its files hold just its rows.
pub fn read_as_parquet(names: &Names<'_>, request: &ReadRequest<'_>) -> Option<Rows> {
    let [path] = request.paths else { return None };
    let table = DeltaTable::of(&find_by_path(names.cx, &Delta, path).ok()??.table).ok()?;
    let snapshot = &table.snapshot;
    let has_deleted_rows =
        snapshot.has_tombstones() || snapshot.files().any(|file| file.deletion_vector.is_some());
    if has_deleted_rows || properties::column_mapping(&snapshot.metadata).is_some() {
        return None;
    }

    let paths = Vec::from_iter(table.tasks(snapshot.files()).ok()?.iter().map(|task| task.file.path.clone()));
    let mut options = request.options.clone();
    options.entry("basepath".to_owned()).or_insert_with(|| path.clone());
    names.bound_files(&ReadRequest { paths: &paths, options: &options, ..*request }).ok()
}
