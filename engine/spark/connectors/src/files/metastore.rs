//! A write to a metastore's table.

use super::registration::{Registration, check_format, check_holds_no_other, has_own_location};
use super::write::Destination;
use firesteel_sources::partitions::{PartitionFilter, PartitionValues};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Table, empty_partition_value};
use firesteel_spark_session::connector::{WriteMode, WriteRequest};
use firesteel_spark_session::errors::of_engine;
use firesteel_spark_tree::{Condition, Expression, Literal, Options, SqlConf};
use std::sync::Arc;

pub fn check_writable(table: &Table) -> Result<(), Condition> {
    if table.is_in_metastore() && table.buckets().is_some() {
        let what =
            format!("a write to the bucketed table `{}`, which Spark would then join wrongly,", table.name);
        return Err(Condition::unsupported(what).instead("a table without buckets"));
    }
    table.check_supported()
}

/// The settings and options under which Hive's classes can read the new files.
pub fn for_hive<'a>(cx: &StatementContext<'a>, table: &Table, options: &mut Options) -> StatementContext<'a> {
    let format = table.files().filter(|_| cx.is_left_to_hive(table)).map(|files| files.format.as_str());
    if format == Some("parquet") {
        let mut settings = cx.functions.conf.all().clone();
        settings.insert("spark.sql.parquet.writeLegacyFormat".to_owned(), "true".to_owned());
        return cx.with_conf(&SqlConf::new(settings));
    }

    if format == Some("avro") {
        let in_files = &table.schema[..table.schema.len().saturating_sub(table.partition_by().len())];
        options.entry("avroschema".to_owned()).or_insert_with(|| firesteel_hive::avro_schema(in_files));
    }
    cx.clone()
}

/// Only calls `write` for a warehouse's table without a list of partitions.
pub fn insert(
    cx: &StatementContext<'_>,
    table: &Table,
    request: &WriteRequest,
    destination: Destination<'_>,
    write: impl FnOnce(Destination<'_>) -> Result<(), Condition>,
) -> Result<(), Condition> {
    check_writable(table)?;
    let changed = match table.registered_partitions() {
        Some(_) => write_partitions(cx, table, request, destination, write)?,
        None => write(destination).map(|()| Vec::new())?,
    };

    // An error would make the user write the rows again.
    if let Some((metastore, entry)) = table.metastore()
        && let Err(error) = cx.in_catalog(metastore.remove_statistics(entry, &changed))
    {
        cx.engine.notify(format!("the statistics of `{}` are out of date: {}", table.name, error.message));
    }
    Ok(())
}

/// Returns the partitions that were there before and have changed.
fn write_partitions(
    cx: &StatementContext<'_>,
    table: &Table,
    request: &WriteRequest,
    destination: Destination<'_>,
    write: impl FnOnce(Destination<'_>) -> Result<(), Condition>,
) -> Result<Vec<PartitionValues>, Condition> {
    let Some((metastore, entry)) = table.registered_partitions() else { return Ok(Vec::new()) };
    let empty = Expression::Literal(Literal::String(String::new()));
    if let Some((column, _)) =
        request.static_partition.iter().find(|(_, value)| table.is_hive_serde() && *value == empty)
    {
        return Err(empty_partition_value(column));
    }

    let columns = table.partition_by();
    let scope = destination.replaced.clone();
    let only: Option<PartitionValues> = (request.static_partition.len() == columns.len())
        .then(|| scope.iter().map(|(_, value)| value.clone()).collect());

    let overwrites = request.mode != WriteMode::Append;
    let runtime = cx.engine.context().runtime_env();

    if let Some(values) = &only
        && let Some(partition) = cx.registered_partition(table, values.clone())?
        && has_own_location(table, &partition)
    {
        check_format(table, &partition)?;
        if overwrites {
            cx.wait(check_holds_no_other(table, &runtime, &partition, &[]))?
                .map_err(|error| of_engine(&error))?;
        }
        write(Destination { is_one_partition: true, ..Destination::directory(&partition.location) })?;
        cx.changed(table.location())?;
        return Ok(vec![partition.values]);
    }

    // Listed first: a partition that another write adds after this commit has to stay.
    let mut replaced = match request.mode {
        WriteMode::Overwrite | WriteMode::OverwriteWhere(_) if only.is_none() => {
            let filter = PartitionFilter::of_values(
                columns,
                scope.iter().map(|(column, value)| (column.as_str(), value.as_str())),
            );
            cx.in_catalog(metastore.list_partitions(entry, &filter))?
        }
        _ => Vec::new(),
    };
    replaced.retain(|values| {
        scope.iter().all(|(column, value)| columns.iter().zip(values).any(|own| own == (column, value)))
    });

    let registration = Arc::new(Registration {
        table: table.clone(),
        runtime,
        overwrites,
        refuses_old_files: request.mode == WriteMode::Append
            && table.is_in_metastore()
            && cx.is_left_to_hive(table)
            && entry.managed_location().is_none(),
        named: only,
        replaced,
        state: Default::default(),
    });

    // With a change of the catalog, the commit tells directories apart by their exact names.
    let in_directories = |(column, value): &(String, String)| {
        let name = table.directory_columns().into_iter().find(|name| name.eq_ignore_ascii_case(column));
        (name.unwrap_or_else(|| column.clone()), value.clone())
    };
    let named = scope.iter().map(in_directories).collect();
    write(Destination { change: Some(Arc::clone(&registration) as _), replaced: named, ..destination })?;

    // The rows are right without this, and an error would make the user write them again.
    let changes = std::mem::take(&mut *cx.wait(registration.state.lock())?);
    if let Err(error) = cx.in_catalog(metastore.drop_partitions(entry, &changes.emptied, false)) {
        cx.engine.notify(format!(
            "`{}` keeps partitions that have no files any more: {}",
            table.name, error.message
        ));
    }
    Ok(changes.changed)
}
