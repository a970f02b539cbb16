//! Whether a lake table is still the one that the checkpoint describes. A table with a new instance is copied again.
//!
//! The checkpoint lies in the first table, and is restored with it. Each further table records its last batch.

use super::columns::TableColumns;
use super::statements::fresh;
use firesteel_jdbc::error::CONFLICT;
use firesteel_spark_session::StatementContext;
use firesteel_spark_streaming::last_committed_batch;
use firesteel_spark_tree::Condition;

const INSTANCE: &str = "instance";
const LAST_BATCH: &str = "last-batch";

fn new_instance() -> String {
    uuid::Uuid::new_v4().to_string()
}

pub fn renew(table: &TableColumns) -> Result<(), Condition> {
    table.directory.overwrite(INSTANCE, new_instance().into_bytes())
}

/// A table gets a batch before the checkpoint commits it.
fn is_current(written: Option<u64>, committed: Option<u64>) -> bool {
    committed.is_none_or(|batch| written == Some(batch) || written == batch.checked_add(1))
}

pub fn last_batch(table: &TableColumns) -> Result<Option<u64>, Condition> {
    Ok(table.directory.text(LAST_BATCH)?.and_then(|text| text.parse().ok()))
}

/// At the start of a run. A table that has come back from a backup or from `UNDROP TABLE` gets a new one.
pub fn instances(tables: &[TableColumns]) -> Result<Vec<String>, Condition> {
    // A new checkpoint counts its batches from 0 again, so no older backup may pass.
    let is_new_checkpoint = tables[0].directory.text(INSTANCE)?.is_none();
    let committed = last_committed_batch(&tables[0].directory)?;

    for table in &tables[1..] {
        if is_new_checkpoint || !is_current(last_batch(table)?, committed) {
            renew(table)?;
        }
    }

    tables.iter().map(|table| table.directory.pinned(INSTANCE, || Ok(new_instance()))).collect()
}

fn dropped(name: &str) -> Condition {
    let message = format!("{name} was dropped or renamed while the sync ran; the next run creates it again");
    Condition::new("SYNC_TABLE_DROPPED", CONFLICT, message)
}

/// After a failure: a drop in the middle of a batch shows as any error.
pub fn dropped_table(cx: &StatementContext<'_>, names: &[Vec<String>]) -> Option<Condition> {
    let missing = names.iter().find(|name| fresh(cx).find(name).is_ok_and(|table| table.is_none()))?;
    Some(dropped(&missing.join(".")))
}

/// Of a further table, after its write. `previous` is its last batch as this run knows it.
pub fn record_batch(table: &TableColumns, previous: Option<u64>, batch: u64) -> Result<(), Condition> {
    if table.directory.text(INSTANCE)?.is_none() {
        return Err(dropped(&table.sync.table));
    }
    if last_batch(table)? != previous {
        let message =
            format!("{} was restored while the sync ran; the next run copies it again", table.sync.table);
        return Err(Condition::new("SYNC_TABLE_RESTORED", CONFLICT, message));
    }
    table.directory.overwrite(LAST_BATCH, batch.to_string().into_bytes())
}
