//! `START TRANSACTION … COMMIT`: statements write their files or stage their rows at once, and their commits
//! wait to become one.

use crate::catalog::Names;
use crate::{EngineSession, StatementContext};
use firesteel_spark_tree::Condition;
use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The writes of one connector that wait for `COMMIT`.
pub trait PendingWrites: Any + Send {
    /// The first table or database, for messages.
    fn target(&self) -> String;

    fn commit(self: Box<Self>, cx: &StatementContext<'_>) -> Result<(), Condition>;

    fn roll_back(self: Box<Self>, cx: &StatementContext<'_>) -> Result<(), Condition>;
}

/// The number of an application's transactions that have written, and have got neither `COMMIT` nor `ROLLBACK`.
#[derive(Debug, Clone, Default)]
pub struct Uncommitted(Arc<AtomicUsize>);

impl Uncommitted {
    /// Fails a script that has ended with such a transaction, because its writes have not happened.
    pub fn check_none(&self) -> Result<(), Condition> {
        if self.0.load(Ordering::SeqCst) == 0 {
            return Ok(());
        }
        let message = "the script has left a transaction open, and its writes are discarded; end it with COMMIT or ROLLBACK";
        Err(Condition::new("ACTIVE_TRANSACTION", "25001", message))
    }
}

pub struct OpenTransaction {
    pending: Option<Box<dyn PendingWrites>>,
    uncommitted: Uncommitted,
    engine: Arc<dyn EngineSession>,
}

impl OpenTransaction {
    /// `None` if it has no writes of this kind.
    pub fn pending<T: PendingWrites>(&self) -> Option<&T> {
        (self.pending.as_deref()? as &dyn Any).downcast_ref()
    }

    /// Fails if it has writes of another kind, with which `table` cannot be committed.
    pub fn check_kind<T: PendingWrites>(&self, table: &str) -> Result<(), Condition> {
        match &self.pending {
            Some(other) if self.pending::<T>().is_none() => Err(not_in_one_commit(table, &other.target())),
            _ => Ok(()),
        }
    }

    /// Its writes, to add one of `table`. Fails as [`Self::check_kind`] does.
    pub fn join<T: PendingWrites + Default>(&mut self, table: &str) -> Result<&mut T, Condition> {
        let pending = self.pending.get_or_insert_with(|| {
            self.uncommitted.0.fetch_add(1, Ordering::SeqCst);
            Box::new(T::default())
        });
        let first = pending.target();
        (pending.as_mut() as &mut dyn Any).downcast_mut().ok_or_else(|| not_in_one_commit(table, &first))
    }
}

impl Drop for OpenTransaction {
    fn drop(&mut self) {
        if self.pending.is_some() {
            self.engine.notify(
                "the session has ended without COMMIT, so its transaction has changed nothing".to_owned(),
            );
        }
    }
}

pub fn not_in_one_commit(table: &str, first: &str) -> Condition {
    let message = format!(
        "{table} cannot be committed together with {first}; a transaction has one catalog, or one database and user"
    );
    Condition::new("ACTIVE_TRANSACTION", "25001", message)
}

impl StatementContext<'_> {
    pub(crate) fn start_transaction(&self) -> Result<(), Condition> {
        self.check_no_transaction("START TRANSACTION")?;
        *self.session.transaction() = Some(OpenTransaction {
            pending: None,
            uncommitted: self.session.shared.uncommitted.clone(),
            engine: Arc::clone(&self.engine),
        });
        Ok(())
    }

    pub(crate) fn commit_transaction(&self) -> Result<(), Condition> {
        self.end_transaction()?.map_or(Ok(()), |pending| pending.commit(self))
    }

    pub(crate) fn roll_back_transaction(&self) -> Result<(), Condition> {
        self.end_transaction()?.map_or(Ok(()), |pending| pending.roll_back(self))
    }

    fn end_transaction(&self) -> Result<Option<Box<dyn PendingWrites>>, Condition> {
        let Some(mut open) = self.session.transaction().take() else {
            let message = "there is no transaction; START TRANSACTION begins one";
            return Err(Condition::new("NO_ACTIVE_TRANSACTION", "25P01", message));
        };
        Ok(open.pending.take().inspect(|_| _ = open.uncommitted.0.fetch_sub(1, Ordering::SeqCst)))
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
}

impl Names<'_> {
    /// Fails with `written`, unless this DataFrame was made before the transaction wrote the table. It then
    /// reads the old rows, which are there until `COMMIT`.
    pub fn check_read_first(&self, table: &str, written: Result<(), Condition>) -> Result<(), Condition> {
        let was_first = self.binding.remember("read before a write", table, || written.is_ok());
        if was_first { Ok(()) } else { written }
    }
}
