//! `START TRANSACTION … COMMIT`: statements write their files or stage their rows at once, and their commits wait to become one.

use crate::context::StatementContext;
use crate::engine::EngineSession;
use firesteel_jdbc::read::JdbcTable;
use firesteel_jdbc::write::{JdbcWrite, Staged};
use firesteel_lake::{LakeTable, Transaction, commit_all};
use firesteel_sources::file_counts::CommittedFiles;
use firesteel_spark_tree::Condition;
use std::sync::Arc;

pub struct OpenTransaction {
    /// One for each table.
    changes: Vec<Transaction>,
    /// Or one for each write to a database.
    staged: Vec<Staged>,
    engine: Arc<dyn EngineSession>,
}

impl Drop for OpenTransaction {
    fn drop(&mut self) {
        if !self.changes.is_empty() || !self.staged.is_empty() {
            self.engine.notify(
                "the session has ended without COMMIT, so its transaction has changed nothing".to_owned(),
            );
        }
    }
}

fn is_append(change: &Transaction) -> bool {
    change.removed.is_empty()
        && change.reads.is_empty()
        && change.overwrite.is_none()
        && change.write_id.is_none()
}

fn written(table: &str) -> Condition {
    let message = format!("this transaction has changed {table}, so it can only append to it until COMMIT");
    Condition::new("LAKE_TABLE_WRITTEN_IN_TRANSACTION", "25000", message)
}

fn apart(table: &str, first: &str) -> Condition {
    let message = format!(
        "{table} cannot be committed together with {first}; a transaction has one catalog, or one database and user"
    );
    Condition::new("ACTIVE_TRANSACTION", "25001", message)
}

impl StatementContext<'_> {
    pub(super) fn start_transaction(&self) -> Result<(), Condition> {
        self.check_no_transaction("START TRANSACTION")?;
        *self.session.transaction() = Some(OpenTransaction {
            changes: Vec::new(),
            staged: Vec::new(),
            engine: Arc::clone(&self.engine),
        });
        Ok(())
    }

    pub(super) fn end_transaction(&self, commits: bool) -> Result<(), Condition> {
        let open = self.session.transaction().take();
        let mut open = open.ok_or_else(|| {
            Condition::new(
                "NO_ACTIVE_TRANSACTION",
                "25P01",
                "there is no transaction; START TRANSACTION begins one",
            )
        })?;
        let changes = std::mem::take(&mut open.changes);
        let staged = std::mem::take(&mut open.staged);
        match commits {
            true if staged.is_empty() => self.commit_together(&changes),
            true => self.publish_jdbc(staged),
            false => {
                staged.into_iter().try_for_each(|staged| self.wait(staged.remove()))?;
                changes.iter().try_for_each(|change| self.wait(change.abort()))
            }
        }
    }

    /// For what would take effect at once.
    pub fn check_no_transaction(&self, what: &str) -> Result<(), Condition> {
        let message = format!(
            "{what} cannot be part of a transaction, which only changes rows of Iceberg or Paimon tables, or tables of a database; COMMIT first"
        );
        self.session
            .transaction()
            .as_ref()
            .map_or(Ok(()), |_| Err(Condition::new("ACTIVE_TRANSACTION", "25001", message)))
    }

    /// A query would not see the transaction's own rows.
    pub(super) fn check_not_written(&self, table: &dyn LakeTable) -> Result<(), Condition> {
        let open = self.session.transaction();
        match open.iter().flat_map(|open| &open.changes).find(|change| change.base().id() == table.id()) {
            Some(_) => Err(written(table.name())),
            None => Ok(()),
        }
    }

    pub(super) fn check_joinable(&self, table: &dyn LakeTable) -> Result<(), Condition> {
        let open = self.session.transaction();
        if let Some(staged) = open.iter().flat_map(|open| &open.staged).next() {
            return Err(apart(table.name(), &staged.write.endpoint.to_string()));
        }
        let mut others =
            open.iter().flat_map(|open| &open.changes).filter(|change| change.base().name() != table.name());
        others.try_for_each(|change| change.base().check_joinable(table))
    }

    /// Whether the session has a transaction. Fails if that cannot take this write.
    pub fn joins_transaction(&self, write: &JdbcWrite) -> Result<bool, Condition> {
        let open = self.session.transaction();
        let Some(open) = open.as_ref() else { return Ok(false) };
        let lake = open.changes.first().map(|change| change.base().name().to_owned());
        let other = open
            .staged
            .iter()
            .map(|staged| &staged.write.endpoint)
            .find(|other| !other.is_same_login(&write.endpoint));
        match lake.or(other.map(|other| format!("{other} as {}", other.user))) {
            Some(first) => Err(apart(&format!("{} in {}", write.table, write.endpoint), &first)),
            None => Ok(true),
        }
    }

    pub fn keep_staged(&self, staged: Vec<Staged>) {
        if let Some(open) = self.session.transaction().as_mut() {
            open.staged.extend(staged);
        }
    }

    /// A query would not see the transaction's own rows.
    pub fn check_not_staged(&self, table: &JdbcTable) -> Result<(), Condition> {
        let open = self.session.transaction();
        let staged =
            open.iter().flat_map(|open| &open.staged).find(|staged| table.is_target_of(&staged.write));
        staged.map_or(Ok(()), |staged| {
            let message = format!(
                "this transaction has written {}, which cannot be read until COMMIT; read it first",
                staged.write.table
            );
            Err(Condition::new("TABLE_WRITTEN_IN_TRANSACTION", "25000", message))
        })
    }

    /// Commits, unless the session has a transaction.
    pub(super) fn commit_or_keep(&self, change: Transaction) -> Result<(), Condition> {
        let mut open = self.session.transaction();
        let Some(OpenTransaction { changes, .. }) = open.as_mut() else {
            drop(open);
            return self.commit_together(&[change]);
        };
        match changes.iter_mut().find(|earlier| earlier.base().name() == change.base().name()) {
            None => changes.push(change),
            Some(earlier)
                if is_append(&change)
                    && earlier.definition() == change.definition()
                    && earlier.overwrite != Some(firesteel_lake::Overwrite::Partitions) =>
            {
                earlier.added.extend(change.added);
            }
            Some(_) => {
                drop(open);
                self.wait(change.abort())?;
                return Err(written(change.base().name()));
            }
        }
        Ok(())
    }

    fn commit_together(&self, changes: &[Transaction]) -> Result<(), Condition> {
        for done in self.wait(commit_all(changes))?? {
            let files = CommittedFiles {
                table: &done.location,
                version: done.snapshot_id,
                added: done.added as u64,
                removed: done.removed as u64,
            };
            self.engine.committed(files, &self.label, &self.source_line);
        }
        changes.iter().try_for_each(|change| self.changed(change.base().location()))
    }
}
