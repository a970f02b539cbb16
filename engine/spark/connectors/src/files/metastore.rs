//! A write to a metastore's table: first the commit of the files, then the partitions are registered.

use super::unregistered::{RegistrationNote, finish_registrations};
use super::write::Destination;
use async_trait::async_trait;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::directory;
use firesteel_sources::partitions::{CatalogPartition, PartitionValues, partition_name, partition_values};
use firesteel_sources::warehouse::normalized;
use firesteel_sources::write::{CommitCheck, CommitMessage};
use firesteel_spark_files::place::Address;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::catalog::{Table, empty_partition_value};
use firesteel_spark_session::connector::{WriteMode, WriteRequest};
use firesteel_spark_tree::{Condition, Expression, Literal, Options, SqlConf};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// Learns which partitions have new files, and refuses those whose readers would not find them.
#[derive(Debug)]
struct WrittenPartitions {
    table: Table,
    /// There for an append by Hive's rules, which deletes the files that a new partition's directory has.
    runtime: Option<Arc<RuntimeEnv>>,
    note: RegistrationNote,
    values: Mutex<BTreeSet<PartitionValues>>,
}

#[async_trait]
impl CommitCheck for WrittenPartitions {
    async fn before_commit(&self, messages: &[CommitMessage]) -> Result<()> {
        let Some((metastore, entry)) = self.table.metastore() else { return Ok(()) };
        let mut written = BTreeSet::new();
        for message in messages {
            written.extend(String::from_utf8_lossy(&message.payload).lines().map(partition_values));
        }

        let refused = |refusal: Condition| DataFusionError::Execution(refusal.carried());
        let mut new = written.clone();
        for partition in metastore.load_partitions(entry, &Vec::from_iter(written.clone())).await? {
            check_format(&self.table, &partition)
                .and_then(|()| check_location(&self.table, &partition))
                .map_err(refused)?;
            new.remove(&partition.values);
        }

        for values in &new {
            let Some(runtime) = &self.runtime else { break };
            let partition = self.table.default_partition(values.clone());
            let address = Address::parse(&partition.location).map_err(refused)?;
            if directory::exists(runtime, &address.store, &address.path().map_err(refused)?).await? {
                let why = "is not registered, and has files; INSERT OVERWRITE replaces them, ADD PARTITION keeps them";
                return Err(refused(refusal(&self.table, &partition, why)));
            }
        }

        if !new.is_empty() {
            self.note.write_partitions(&self.table, new).await?;
        }
        *self.values.lock().unwrap_or_else(PoisonError::into_inner) = written;
        Ok(())
    }
}

fn refusal(table: &Table, partition: &CatalogPartition, why: &str) -> Condition {
    let name = partition_name(table.partition_by(), &partition.values);
    let message = format!("nothing was written: the partition {name} of `{}` {why}", table.name);
    Condition { message, ..Condition::unsupported("this partition") }
}

fn check_format(table: &Table, partition: &CatalogPartition) -> Result<(), Condition> {
    match partition.own_format {
        Some(_) => Err(refusal(table, partition, "has another format than the table; drop it first")),
        None => Ok(()),
    }
}

/// One commit changes one directory.
fn check_location(table: &Table, partition: &CatalogPartition) -> Result<(), Condition> {
    let usual = table.default_partition(partition.values.clone()).location;
    let key = |location: &str| normalized(location).replacen("s3a://", "s3://", 1);
    if key(&usual) == key(&partition.location) {
        return Ok(());
    }
    Err(refusal(
        table,
        partition,
        "has a location of its own; write it alone, with all its values in PARTITION (…)",
    ))
}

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

pub fn unregistered(table: &Table, cause: Condition) -> Condition {
    let message = format!(
        "the files of `{}` are written, but not all partitions are registered, which the next statement on the table or MSCK REPAIR TABLE does: {}",
        table.name, cause.message
    );
    Condition { message, ..cause }
}

/// Only calls `write` for a table of the warehouse.
pub fn insert(
    cx: &StatementContext<'_>,
    table: &Table,
    request: &WriteRequest,
    destination: Destination<'_>,
    write: impl FnOnce(Destination<'_>) -> Result<(), Condition>,
) -> Result<(), Condition> {
    check_writable(table)?;
    finish_registrations(cx, table);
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
    let Some((metastore, entry)) = table.metastore() else { return Ok(Vec::new()) };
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

    if let Some(values) = &only
        && let Some(partition) = cx.registered_partition(table, values.clone())?
        && check_location(table, &partition).is_err()
    {
        check_format(table, &partition)?;
        write(Destination { is_one_partition: true, ..Destination::directory(&partition.location) })?;
        cx.changed(table.location())?;
        return Ok(vec![partition.values]);
    }

    // Listed first: a partition that another write adds after this commit has to stay.
    let mut replaced = match request.mode {
        WriteMode::Overwrite | WriteMode::OverwriteWhere(_) if only.is_none() => {
            cx.in_catalog(metastore.list_partitions(entry))?
        }
        _ => Vec::new(),
    };

    let may_have_old_files =
        request.mode == WriteMode::Append && cx.is_left_to_hive(table) && entry.managed_location().is_none();
    let runtime = may_have_old_files.then(|| cx.engine.context().runtime_env());
    let note = RegistrationNote::new(cx.engine.context().runtime_env(), table);
    let check = Arc::new(WrittenPartitions { table: table.clone(), runtime, note, values: Mutex::default() });

    // With a check, the commit tells directories apart by their exact names.
    let in_directories = |(column, value): &(String, String)| {
        let name = table.directory_columns().into_iter().find(|name| name.eq_ignore_ascii_case(column));
        (name.unwrap_or_else(|| column.clone()), value.clone())
    };
    let named = scope.iter().map(in_directories).collect();
    write(Destination { check: Some(Arc::clone(&check) as _), replaced: named, ..destination }).inspect_err(
        |_| {
            // Only the commit's answer may have been lost.
            if check.note.register(cx, table).is_ok() {
                check.note.delete(cx);
            }
        },
    )?;
    let mut written = check.values.lock().unwrap_or_else(PoisonError::into_inner).clone();
    written.extend(only);

    let is_in_scope = |values: &PartitionValues| {
        scope.iter().all(|(column, value)| columns.iter().zip(values).any(|own| own == (column, value)))
    };
    replaced.retain(|values| is_in_scope(values) && !written.contains(values));

    let register = async {
        let found = metastore.load_partitions(entry, &Vec::from_iter(written.clone())).await?;
        let old: BTreeSet<_> = found.into_iter().map(|partition| partition.values).collect();
        let new = written.difference(&old).map(|values| table.default_partition(values.clone()));
        metastore.add_partitions(entry, &Vec::from_iter(new)).await?;
        metastore.drop_partitions(entry, &replaced, false).await?;
        Ok(Vec::from_iter(old))
    };
    let changed = cx.in_catalog(register).map_err(|error| unregistered(table, error))?;
    check.note.delete(cx);
    Ok(changed)
}
