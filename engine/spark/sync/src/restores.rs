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

/// The file with the table's sequence number after the last batch, the task's `copies` then, and the id and
/// the time of the table's newest commit. The `txnAppId` and the last `txnVersion` follow, if it appends to an existing table.
const SEQUENCE_NUMBER: &str = "sequence-number";

pub fn record(
    cx: &StatementContext<'_>,
    table: &TableColumns,
    copies: u32,
    app_id: Option<&str>,
) -> Result<(), Condition> {
    let Some(lake) = LakeSink::table(&fresh(cx), &table.table.name)? else { return Ok(()) };
    let mut text = format!("{} {copies}", lake.sequence_number());
    if let Some(id) = lake.snapshot_id()
        && let Some(time) = cx.wait(lake.commit_time(id))?
    {
        text += &format!(" {id} {time}");
        if let Some(app_id) = app_id.filter(|_| table.sync.into_existing)
            && let Some(version) = cx.wait(lake.write_version(app_id))??
        {
            text += &format!(" write:{app_id} {version}");
        }
    }
    table.directory.overwrite(SEQUENCE_NUMBER, text.into_bytes())
}

/// The recorded `copies`, if the table lacks the recorded commit. Others may have committed since a restore,
/// so a run that starts does not rely on the sequence number alone.
fn behind(cx: &StatementContext<'_>, table: &TableColumns, is_start: bool) -> Result<Option<u32>, Condition> {
    let text = table.directory.text(SEQUENCE_NUMBER)?.unwrap_or_default();
    let numbers = Vec::from_iter(text.split(' ').map_while(|number| number.parse::<i64>().ok()));
    let Some(recorded) = numbers.first() else { return Ok(None) };
    let Some(lake) = LakeSink::table(&fresh(cx), &table.table.name)? else { return Ok(None) };

    let is_behind = lake.sequence_number() < *recorded
        || match numbers[..] {
            [_, _, id, time] if is_start => match cx.wait(lake.commit_time(id))? {
                Some(found) => found != time,
                // The other writers of an existing table let its commits expire, and a write id outlasts that.
                None if let Some((app_id, version)) =
                    text.split_once(" write:").and_then(|(_, own)| own.rsplit_once(' ')) =>
                {
                    cx.wait(lake.write_version(app_id))?? < version.parse().ok()
                }
                None => true,
            },
            _ => false,
        };
    Ok(is_behind.then(|| numbers.get(1).and_then(|copies| (*copies).try_into().ok()).unwrap_or(0)))
}

/// The batch would overwrite the record, by which the next run knows what to do.
pub fn check_before_batch(cx: &StatementContext<'_>, table: &TableColumns) -> Result<(), Condition> {
    if behind(cx, table, false)?.is_none() {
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
        let Some(copies) = behind(cx, table, true)? else { continue };

        let may_copy = index > 0 || !table.sync.stops_on_loss || copies < task.copies;
        if !(table.is_of_database && may_copy) {
            return Err(behind_error(table));
        }

        instance::renew(table)?;
        record(cx, table, task.copies, None)?;
    }
    Ok(())
}

fn behind_error(table: &TableColumns) -> Condition {
    let way_out = if table.is_of_database {
        "ALTER SYNC … COPY AGAIN copies it anew".to_owned()
    } else {
        format!(
            "restore a backup that was made while the sync was stopped, or delete {} to go on as it is",
            table.directory.below(SEQUENCE_NUMBER).address()
        )
    };

    let name = &table.sync.table;
    let message = format!(
        "{name} lacks the sync's last commit, so it may be older than its checkpoint and lack rows; {way_out}"
    );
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
