//! Writes to a database inside `START TRANSACTION`: their rows are staged at once, and published by `COMMIT`.

use super::write::publish_jdbc;
use firesteel_jdbc::read::JdbcTable;
use firesteel_jdbc::write::{JdbcWrite, Staged};
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::transaction::{OpenTransaction, PendingWrites, not_in_one_commit};
use firesteel_spark_tree::Condition;

#[derive(Default)]
struct StagedWrites {
    writes: Vec<Staged>,
    /// The tables whose cached rows go with the commit.
    invalidated: Vec<String>,
}

impl PendingWrites for StagedWrites {
    fn target(&self) -> String {
        self.writes.first().map(|staged| staged.write.endpoint.to_string()).unwrap_or_default()
    }

    fn commit(self: Box<Self>, cx: &StatementContext<'_>) -> Result<(), Condition> {
        publish_jdbc(cx, self.writes)?;
        self.invalidated.iter().for_each(|address| cx.session.cache().changed(address));
        Ok(())
    }

    fn roll_back(self: Box<Self>, cx: &StatementContext<'_>) -> Result<(), Condition> {
        self.writes.into_iter().try_for_each(|staged| cx.wait(staged.remove()))
    }
}

fn staged_in(open: &OpenTransaction) -> &[Staged] {
    open.pending::<StagedWrites>().map_or(&[], |pending| &pending.writes)
}

fn table_of(write: &JdbcWrite) -> String {
    format!("{} in {}", write.table, write.endpoint)
}

/// Whether the session has a transaction. Fails if that cannot take this write.
pub fn joins_transaction(cx: &StatementContext<'_>, write: &JdbcWrite) -> Result<bool, Condition> {
    let open = cx.session.transaction();
    let Some(open) = open.as_ref() else { return Ok(false) };
    open.check_kind::<StagedWrites>(&table_of(write))?;

    let mut endpoints = staged_in(open).iter().map(|staged| &staged.write.endpoint);
    match endpoints.find(|other| !other.is_same_login(&write.endpoint)) {
        Some(other) => Err(not_in_one_commit(&table_of(write), &format!("{other} as {}", other.user))),
        None => Ok(true),
    }
}

pub fn keep_staged(cx: &StatementContext<'_>, writes: Vec<Staged>) -> Result<(), Condition> {
    if let Some(open) = cx.session.transaction().as_mut() {
        for staged in writes {
            open.join::<StagedWrites>(&table_of(&staged.write))?.writes.push(staged);
        }
    }
    Ok(())
}

/// Now, and again when the session's transaction is committed.
pub fn invalidate_caches(cx: &StatementContext<'_>, address: String) -> Result<(), Condition> {
    cx.session.cache().changed(&address);
    if let Some(open) = cx.session.transaction().as_mut().filter(|open| !staged_in(open).is_empty()) {
        open.join::<StagedWrites>(&address)?.invalidated.push(address);
    }
    Ok(())
}

/// A query would not see the transaction's own rows.
pub fn check_not_staged(cx: &StatementContext<'_>, table: &JdbcTable) -> Result<(), Condition> {
    let open = cx.session.transaction();
    let staged = open.iter().flat_map(staged_in).find(|staged| table.is_target_of(&staged.write));
    staged.map_or(Ok(()), |staged| {
        let message = format!(
            "this transaction has written {}, which cannot be read until COMMIT; read it first",
            staged.write.table
        );
        Err(Condition::new("TABLE_WRITTEN_IN_TRANSACTION", "25000", message))
    })
}
