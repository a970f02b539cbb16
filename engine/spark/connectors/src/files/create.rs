//! `CREATE TABLE` of plain files.

use super::entry::NewEntry;
use super::write::{Destination, write_files};
use crate::{FileConnector, lost_partitions};
use firesteel_sources::catalog::{PARTITION_LIST, TableFiles, TableMetadata};
use firesteel_sources::directory::{
    self, Directory, DirectoryTarget, DirectoryWrite, IfExists, OverwriteScope,
};
use firesteel_sources::replacement::{FILE_TAG, announce, file_tag};
use firesteel_sources::warehouse::file_access::FileAccess;
use firesteel_sources::write::{CatalogChange, commit_with_catalog};
use firesteel_spark_files::place::Address;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Table, TableName, exists, same_kind};
use firesteel_spark_session::connector::{Connector, WriteMode, WriteRequest};
use firesteel_spark_session::directory::Directory as Location;
use firesteel_spark_session::tables::stored;
use firesteel_spark_tree::{Condition, DataType, Field, SaveMode, TableDefinition};
use std::sync::Arc;

/// Without a query.
pub fn declare(cx: &StatementContext<'_>, new: TableDefinition) -> Result<(), Condition> {
    let name = cx.qualify(&new.name)?;
    let old = cx.load(&name)?;
    if old.is_some() && new.if_not_exists {
        return Ok(());
    }
    let mut table = cx.new_table(&name, &new, old.as_ref())?;
    if let Some(DataType::Struct(fields)) = &new.schema {
        let mut defaults = cx.initial_defaults(fields)?;
        // A declaration that is only repeated leaves the first one's records.
        let kept = old.as_ref().filter(|_| !new.replace).and_then(Table::metadata);
        defaults.retain(|key, _| kept.is_none_or(|kept| !kept.properties.contains_key(key)));
        table.properties.extend(defaults.into_iter().filter(|_| name.catalog.metastore().is_none()));
    }
    match &old {
        Some(old) if !new.replace => {
            cx.redeclare(&name, &table)?;
            if let Some(old) = old.metadata().filter(|old| old.properties.contains_key(PARTITION_LIST)) {
                cx.session.shared.own_partitions.begin(old);
                cx.changed(old.files().map_or("", |files| &files.location))?;
                cx.engine.notify(only_added_partitions(&table.name));
            }
            return Ok(());
        }
        Some(old) if old.is_in_metastore() => return replace_by_empty(cx, &name, old, &table),
        Some(old) if table.managed_location().is_some() => cx.delete_rows(old, None)?,
        _ => {}
    }

    if cx.takes_partition_list(&Table::stored(&name.catalog, table.clone())?)? {
        table.properties.insert(PARTITION_LIST.to_owned(), String::new());
        if cx.has_directory(table.files().map_or("", |files| &files.location))? {
            cx.engine.notify(only_added_partitions(&table.name));
        }
    }
    match cx.store(&name, &table, old.is_some()) {
        Err(error) if error.name == "TABLE_OR_VIEW_ALREADY_EXISTS" && new.if_not_exists => Ok(()),
        outcome => outcome,
    }
}

fn only_added_partitions(table: &str) -> String {
    format!(
        "as in Spark, {table} has no partition until MSCK REPAIR TABLE {table}, ADD PARTITION or a write adds it"
    )
}

/// The old files go by a commit without rows, so that a failure leaves all of them, and the old entry.
fn replace_by_empty(
    cx: &StatementContext<'_>,
    name: &TableName,
    old: &Table,
    new: &TableMetadata,
) -> Result<(), Condition> {
    let Some((metastore, entry)) = old.metastore() else { return Ok(()) };
    same_kind(entry, new)?;
    let Some(location) = new.managed_location().filter(|location| entry.managed_location() == Some(location))
    else {
        let replaced = cx.in_catalog(metastore.replace_entry(Some(entry), new, &[]))?;
        cx.note_stored(name, new)?;
        return cx.in_catalog(replaced.finish());
    };

    let address = Address::parse(&cx.data_path(location)?)?;
    let write = DirectoryWrite {
        id: uuid::Uuid::new_v4().to_string(),
        overwrite: OverwriteScope::Within(Vec::new()),
        if_exists: IfExists::Write,
        success_marker: false,
        has_exact_names: false,
        names_outermost: false,
        relocated: Default::default(),
    };
    let target = DirectoryTarget { path: address.path()?, store: address.store, write };
    let table = Table::stored(&name.catalog, new.clone())?;
    let change: Arc<dyn CatalogChange> =
        Arc::new(NewEntry::new(table, Some(entry.clone()), Default::default()));
    let runtime = cx.engine.context().runtime_env();

    let committed = cx.wait(async {
        let directory = Directory::for_target(&target)?;
        let committed = async {
            directory::prepare(&runtime, &directory).await?;
            commit_with_catalog(&runtime, &directory, &[], &change, None).await
        };
        let committed = committed.await;
        directory::abandon(&runtime, &directory).await;
        committed
    })?;
    cx.changed(location)?;
    committed.map_err(|error| {
        let text = error.strip_backtrace();
        Condition::found_in(&text).unwrap_or_else(|| Condition::unopened_store(text))
    })?;
    cx.note_stored(name, new)
}

/// Writes the files, and enters the table. `saved` is the mode of `saveAsTable`.
pub fn create_table_as(
    cx: &StatementContext<'_>,
    new: TableDefinition,
    saved: Option<SaveMode>,
) -> Result<(), Condition> {
    let name = cx.qualify(&new.name)?;
    let old = cx.load(&name)?;
    // The files that the option keeps are those of the old definition, so that stays too.
    if let Some(saved) = saved
        && let mode @ WriteMode::OverwritePartitions { is_explicit: true } =
            cx.write_mode(&FileConnector, saved, &new.options)?
        && let Some(old) = old.as_ref().filter(|old| old.files().is_some_and(|files| files.is_managed))
        && !new.partition_by.is_empty()
        && cx.open(old).is_partitioned_by(cx, &new.partition_by)?
    {
        return cx.save_into(old, new, mode);
    }

    let mode = cx.write_mode(&FileConnector, SaveMode::Overwrite, &new.options);
    let is_dynamic = new.replace && matches!(mode, Ok(WriteMode::OverwritePartitions { .. }));
    let is_at_risk = |old: &&Table| is_dynamic && !old.partition_by().is_empty() && !cx.is_versioned(old);
    let Some(at_risk) = old.as_ref().filter(is_at_risk) else {
        return write_and_store(cx, &name, old.as_ref(), new, saved);
    };

    let becomes_managed = new.location.is_none() && !new.options.contains_key("path");
    let replace = || write_and_store(cx, &name, Some(at_risk), new, saved);
    let Some(kept) = cx.keep_replaced(at_risk, replace)? else {
        if becomes_managed {
            cx.engine.notify(format!(
                "{} is now a managed table with only the new rows, as in Spark. Its earlier partitions are still in {}; \
                 insertInto would have kept them in the table",
                at_risk.name,
                firesteel_common::redacted(at_risk.location())
            ));
        }
        return Ok(());
    };
    // The statement has succeeded, whatever becomes of the report.
    let lost = lost_partitions::between(&kept.files, &cx.in_catalog(kept.new_files()).unwrap_or_default());
    if lost.is_empty() {
        let _ = cx.in_catalog(kept.forget());
    } else {
        cx.engine.notify(lost_partitions::notice(&at_risk.name, lost.len(), &lost, &kept.how_to_undo()));
    }
    Ok(())
}

/// Replaces the files of a managed table, which may have been a lake table: `keep_replaced` has its copy then.
fn overwrite_managed(
    cx: &StatementContext<'_>,
    format: &str,
    location: &str,
    request: &WriteRequest,
) -> Result<(), Condition> {
    cx.check_format(format)?;
    super::write::check_given_options(format, request)?;

    let path = cx.data_path(location)?;
    let destination = Destination { is_undoable: true, ..Destination::directory(&path) };
    write_files(cx, &cx.resolve(&request.input)?, format, destination, request)
}

fn write_and_store(
    cx: &StatementContext<'_>,
    name: &TableName,
    old: Option<&Table>,
    mut new: TableDefinition,
    saved: Option<SaveMode>,
) -> Result<(), Condition> {
    let Some(input) = new.query.take().filter(|_| old.is_none() || !new.if_not_exists) else {
        return Ok(());
    };
    let fields = cx.resolve(&input)?.fields().into_iter().map(Field::with_lengths_in_type);
    new.schema = Some(DataType::Struct(stored(&Vec::from_iter(fields), &[])));
    let table = cx.new_table(name, &new, old)?;
    if old.is_some() && !new.replace && !cx.session.shared.declare(&table.full_name()) {
        return Err(exists(&name.name, false));
    }
    let Some(TableFiles { format, mut options, location, is_managed, .. }) = table.files().cloned() else {
        return Ok(());
    };
    // Of two creators, only one can commit files to a new directory.
    let is_exclusive = is_managed && !old.and_then(Table::files).is_some_and(|old| old.is_managed);
    let mode = if is_exclusive {
        SaveMode::ErrorIfExists
    } else if new.replace {
        SaveMode::Overwrite
    } else {
        match saved.unwrap_or(SaveMode::ErrorIfExists) {
            SaveMode::ErrorIfExists if is_empty_directory(cx, &location) => SaveMode::Append,
            mode => mode,
        }
    };
    if let Some(old) = old.and_then(Table::metadata)
        && new.replace
        && name.catalog.metastore().is_none()
        && firesteel_spark_files::is_built_in(&format)
    {
        cx.in_catalog(announce(name.catalog.as_ref(), old, &table))?;
        options.insert(FILE_TAG.to_owned(), file_tag(&table));
    }
    let mut mode = cx.write_mode(&FileConnector, mode, &options)?;
    // Spark drops a managed table first, with its files. Those of an external table stay.
    if is_managed && matches!(mode, WriteMode::OverwritePartitions { .. }) {
        mode = WriteMode::Overwrite;
    }

    let declared = Table::stored(&name.catalog, table.clone())?;
    let cx = &super::metastore::for_hive(cx, &declared, &mut options);
    let request = WriteRequest::saved(input, mode, declared.directory_columns(), options);
    let is_in_commit = declared.is_in_metastore() && firesteel_spark_files::is_built_in(&format);
    let written = match is_in_commit {
        true => write_with_entry(cx, &declared, old, &request),
        false if is_managed && !is_exclusive => {
            overwrite_managed(cx, &format, &location, &request).map(|()| false)
        }
        false => FileConnector.save(cx, &format, Some(&location), request).map(|()| false),
    };

    let is_entered = matches!(written, Ok(true));
    let outcome = match written {
        // Another creator was faster, or the table was declared again with files that are still there.
        Err(error)
            if (old.is_none() && !is_in_commit || error.name == "PATH_ALREADY_EXISTS")
                && matches!(cx.load(name), Ok(Some(_))) =>
        {
            Err(exists(&name.name, false))
        }
        Err(error) => Err(error),
        Ok(true) => cx.note_stored(name, &table),
        Ok(false) => cx.store(name, &table, old.is_some()).inspect_err(|error| {
            // Our rows must not appear in the table that another application has just declared.
            if is_exclusive && error.name == "TABLE_OR_VIEW_ALREADY_EXISTS" {
                let _ = cx.in_catalog(name.catalog.truncate_table(&table, None));
            }
        }),
    };
    // Until a warehouse's table has its list, it shows all its directories.
    let has_own_list = !is_managed && !declared.partition_by().is_empty();
    if outcome.is_ok()
        && (declared.is_in_metastore() || has_own_list)
        && !is_entered
        && let Some(created) = cx.load(name)?
    {
        match created.is_in_metastore() {
            true => cx.recover_partitions(&created, true, false)?,
            false => drop(cx.with_partition_list(&created)?),
        }
    }

    outcome.or_else(|error| {
        if new.if_not_exists && error.name == "TABLE_OR_VIEW_ALREADY_EXISTS" { Ok(()) } else { Err(error) }
    })
}

/// Returns whether the table has been entered. It has not if the write is ignored.
fn write_with_entry(
    cx: &StatementContext<'_>,
    new: &Table,
    old: Option<&Table>,
    request: &WriteRequest,
) -> Result<bool, Condition> {
    let Some((metadata, files)) = new.metadata().zip(new.files()) else { return Ok(false) };
    let old = old.and_then(Table::metadata);
    old.map_or(Ok(()), |old| same_kind(old, metadata))?;

    let keeps_files = matches!(request.mode, WriteMode::Append | WriteMode::OverwritePartitions { .. });
    let kept = if keeps_files && !new.partition_by().is_empty() {
        cx.partition_directories(new)?
    } else {
        Default::default()
    };
    let entry = Arc::new(NewEntry::new(new.clone(), old.cloned(), kept));

    let path = cx.data_path(&files.location)?;
    let destination = Destination {
        change: Some(Arc::clone(&entry) as _),
        is_undoable: files.is_managed,
        ..Destination::directory(&path)
    };
    write_files(cx, &cx.resolve(&request.input)?, &files.format, destination, request)?;

    let Some(replaced) = cx.wait(entry.replaced.lock())?.take() else { return Ok(false) };
    if let Err(error) = cx.in_catalog(replaced.finish()) {
        cx.engine.notify(format!(
            "the files of the table that `{}` has replaced stay: {}",
            new.name, error.message
        ));
    }
    Ok(true)
}

/// Spark creates a table in such a directory. In an object store there is none.
fn is_empty_directory(cx: &StatementContext<'_>, location: &str) -> bool {
    let is_empty = |path: &std::path::Path| Ok(std::fs::read_dir(path)?.next().is_none());
    Location::open(cx, location)
        .ok()
        .and_then(|directory| directory.with_disk(FileAccess::List, is_empty)?.ok())
        == Some(true)
}
