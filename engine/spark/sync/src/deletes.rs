//! The positions of the deletes that a sync of change data has applied.
//!
//! A connector that restarts sends changes again. A row keeps the position of its last change, but a deleted
//! row would come back. So its position is kept in a Delta table in the checkpoint, under a hash of its key.

use super::merge::{ChangeBatch, is_before};
use super::sql::{listed, quoted};
use super::statements::execute;
use super::upkeep::DEFAULT_RETENTION;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::directory::Directory;
use firesteel_spark_tree::Condition;

const FOLDER: &str = "deletes";
/// The file that says that the table is there.
const MADE: &str = "has-deletes";

fn table(checkpoint: &Directory) -> String {
    format!("delta.{}", quoted(&checkpoint.below(FOLDER).address()))
}

fn key_hash(changes: &ChangeBatch<'_>) -> String {
    format!("sha2(to_json(array({})), 256)", listed(changes.key_names(), |name| format!("string(s.{name})")))
}

/// [`ChangeBatch::source`] without the changes that a delete has followed.
pub fn source(checkpoint: &Directory, changes: &ChangeBatch<'_>) -> Result<String, Condition> {
    if checkpoint.read(MADE)?.is_none() {
        return Ok(changes.source());
    }
    Ok(format!(
        "SELECT s.* FROM ({}) s LEFT ANTI JOIN {} d ON d.key_hash = {} AND {}",
        changes.source(),
        table(checkpoint),
        key_hash(changes),
        is_before("s.__position__", "d.position", "d.sent")
    ))
}

/// `source` is a view of [`source`]. A batch that comes twice only repeats rows.
pub fn record(
    cx: &StatementContext<'_>,
    checkpoint: &Directory,
    changes: &ChangeBatch<'_>,
    source: &str,
) -> Result<(), Condition> {
    let table = table(checkpoint);
    if checkpoint.read(MADE)?.is_none() {
        let columns = "key_hash STRING, position STRING, sent TIMESTAMP, applied TIMESTAMP";
        execute(cx, &format!("CREATE TABLE IF NOT EXISTS {table} ({columns}) USING delta"))?;
        checkpoint.overwrite(MADE, Vec::new())?;
    }

    let insert = format!(
        "INSERT INTO {table} SELECT {}, __position__, __timestamp__, current_timestamp() FROM {source} s \
         WHERE __op__ = 'd' AND __position__ IS NOT NULL",
        key_hash(changes)
    );
    execute(cx, &insert).map(drop)
}

/// A connector repeats the changes of minutes, not of days.
pub fn compact(cx: &StatementContext<'_>, checkpoint: &Directory) -> Result<(), Condition> {
    if checkpoint.read(MADE)?.is_none() {
        return Ok(());
    }

    let table = table(checkpoint);
    let old = format!("applied < current_timestamp() - INTERVAL {DEFAULT_RETENTION}");
    [format!("DELETE FROM {table} WHERE {old}"), format!("OPTIMIZE {table}"), format!("VACUUM {table}")]
        .iter()
        .try_for_each(|statement| execute(cx, statement).map(drop))
}
