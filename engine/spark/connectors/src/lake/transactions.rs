//! Lake tables inside `START TRANSACTION`: files are written at once, and the commits wait to become one.

use firesteel_lake::{LakeTable, Transaction, commit_all};
use firesteel_sources::file_counts::CommittedFiles;
use firesteel_spark_session::StatementContext;
use firesteel_spark_session::transaction::{OpenTransaction, PendingWrites};
use firesteel_spark_tree::Condition;

/// One for each table.
#[derive(Default)]
struct PendingCommits(Vec<Transaction>);

impl PendingWrites for PendingCommits {
    fn target(&self) -> String {
        self.0.first().map(|change| change.base().name().to_owned()).unwrap_or_default()
    }

    fn commit(self: Box<Self>, cx: &StatementContext<'_>) -> Result<(), Condition> {
        commit_together(cx, &self.0)
    }

    fn roll_back(self: Box<Self>, cx: &StatementContext<'_>) -> Result<(), Condition> {
        self.0.iter().try_for_each(|change| cx.wait(change.abort()))
    }
}

fn changes_in(open: &OpenTransaction) -> &[Transaction] {
    open.pending::<PendingCommits>().map_or(&[], |pending| &pending.0)
}

fn written(table: &str) -> Condition {
    let message = format!("this transaction has changed {table}, so it can only append to it until COMMIT");
    Condition::new("LAKE_TABLE_WRITTEN_IN_TRANSACTION", "25000", message)
}

/// A query would not see the transaction's own rows.
pub(super) fn check_not_written(cx: &StatementContext<'_>, table: &dyn LakeTable) -> Result<(), Condition> {
    let open = cx.session.transaction();
    match open.iter().flat_map(changes_in).find(|change| change.base().id() == table.id()) {
        Some(_) => Err(written(table.name())),
        None => Ok(()),
    }
}

pub(super) fn check_joinable(cx: &StatementContext<'_>, table: &dyn LakeTable) -> Result<(), Condition> {
    let open = cx.session.transaction();
    if let Some(open) = open.as_ref() {
        open.check_kind::<PendingCommits>(table.name())?;
    }
    let mut others = open.iter().flat_map(changes_in).filter(|change| change.base().name() != table.name());
    others.try_for_each(|change| change.base().check_joinable(table))
}

/// Commits, unless the session has a transaction.
pub(super) fn commit_or_keep(cx: &StatementContext<'_>, change: Transaction) -> Result<(), Condition> {
    let mut open = cx.session.transaction();
    let Some(transaction) = open.as_mut() else {
        drop(open);
        return commit_together(cx, &[change]);
    };
    let PendingCommits(changes) = transaction.join(change.base().name())?;
    match changes.iter_mut().find(|earlier| earlier.base().name() == change.base().name()) {
        None => changes.push(change),
        Some(earlier)
            if change.is_blind_append()
                && change.write_id.is_none()
                && earlier.definition() == change.definition()
                && earlier.overwrite != Some(firesteel_lake::Overwrite::Partitions) =>
        {
            earlier.added.extend(change.added);
        }
        Some(_) => {
            drop(open);
            cx.wait(change.abort())?;
            return Err(written(change.base().name()));
        }
    }
    Ok(())
}

fn commit_together(cx: &StatementContext<'_>, changes: &[Transaction]) -> Result<(), Condition> {
    for done in cx.wait(commit_all(changes))??.into_iter().filter(|done| done.added + done.removed > 0) {
        let files = CommittedFiles {
            table: &firesteel_common::redacted(&done.location),
            version: done.snapshot_id,
            added: done.added as u64,
            removed: done.removed as u64,
        };
        cx.engine.committed(files, &cx.label, &cx.source_line);
    }
    changes.iter().try_for_each(|change| cx.changed(change.base().location()))
}
