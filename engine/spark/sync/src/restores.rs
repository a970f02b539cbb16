//! A table that has come apart from its checkpoint: a backup of a running sync copies them at different moments, and a
//! catalog's database goes back by itself.

use super::columns::TableColumns;
use super::instance;
use super::sql::table_name;
use super::statements::{execute, fresh};
use firesteel_common::sync::{MessageFormat, SyncTask};
use firesteel_jdbc::error::CONFLICT;
use firesteel_spark_connectors::LakeSink;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::errors::invalid_stream;
use firesteel_spark_tree::Condition;

/// The file with the table's sequence number after the last batch, and the task's `copies` then.
const SEQUENCE_NUMBER: &str = "sequence-number";

pub fn record(cx: &StatementContext<'_>, table: &TableColumns, copies: u32) -> Result<(), Condition> {
    let Some(number) = LakeSink::sequence_number(&fresh(cx), &table.table.name)? else { return Ok(()) };
    table.directory.overwrite(SEQUENCE_NUMBER, format!("{number} {copies}").into_bytes())
}

/// The recorded `copies`, if the table is older than the record.
fn behind(cx: &StatementContext<'_>, table: &TableColumns) -> Result<Option<u32>, Condition> {
    let text = table.directory.text(SEQUENCE_NUMBER)?.unwrap_or_default();
    let (number, copies) = text.split_once(' ').unwrap_or((&text, ""));
    let Ok(recorded) = number.parse::<i64>() else { return Ok(None) };

    let found = LakeSink::sequence_number(&fresh(cx), &table.table.name)?;
    Ok(found.is_some_and(|found| found < recorded).then(|| copies.parse().unwrap_or(0)))
}

/// The batch would overwrite the record, by which the next run knows what to do.
pub fn check_before_batch(cx: &StatementContext<'_>, table: &TableColumns) -> Result<(), Condition> {
    if behind(cx, table)?.is_none() {
        return Ok(());
    }

    let message = format!("{} has gone back to an older version while the sync ran", table.sync.table);
    Err(Condition::new("SYNC_TABLE_RESTORED", CONFLICT, message))
}

pub fn check_at_start(
    cx: &StatementContext<'_>,
    task: &SyncTask,
    tables: &[TableColumns],
) -> Result<(), Condition> {
    for (index, table) in tables.iter().enumerate() {
        check_has_checkpoint(cx, &task.id, table)?;
        let Some(copies) = behind(cx, table)? else { continue };

        let may_copy = index > 0 || !table.sync.stops_on_loss || copies < task.copies;
        if !(table.is_of_database && may_copy) {
            return Err(behind_error(table));
        }

        instance::renew(table)?;
        record(cx, table, task.copies)?;
    }
    Ok(())
}

fn behind_error(table: &TableColumns) -> Condition {
    let way_out = if table.is_of_database {
        "ALTER SYNC … COPY AGAIN copies it anew".to_owned()
    } else {
        format!(
            "restore a backup that was made while the sync was stopped, or delete {} to go on without them",
            table.directory.below(SEQUENCE_NUMBER).address()
        )
    };

    let name = &table.sync.table;
    let message =
        format!("{name} is older than its checkpoint, and lacks rows that the sync has read; {way_out}");
    invalid_stream("SYNC_TABLE_BEHIND_CHECKPOINT", message)
}

/// A sync that appends would write each message a second time. Changes can be applied twice.
fn check_has_checkpoint(cx: &StatementContext<'_>, id: &str, table: &TableColumns) -> Result<(), Condition> {
    let name = &table.table.name;
    let appends = !table.is_of_database && table.sync.format == MessageFormat::Json;
    if !appends
        || table.directory.read("metadata")?.is_some()
        || !super::table::is_made_by(fresh(cx).table(name)?.as_ref(), id)
    {
        return Ok(());
    }
    if execute(cx, &format!("SELECT 1 FROM {} LIMIT 1", table_name(name)))?.is_empty() {
        return Ok(());
    }

    let message = format!(
        "{} has rows of this sync, but its checkpoint {} is gone; restore that, or drop the table to begin anew",
        table.sync.table,
        table.directory.address()
    );
    Err(invalid_stream("SYNC_CHECKPOINT_LOST", message))
}
