//! Whether a transaction can still commit after another one has. The isolation level is serializable. Pure.

use crate::actions::{Action, AddFile, FileKey};
use crate::history::commit_info;
use crate::{DeltaError, Snapshot};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What a transaction has read of its table.
pub trait ReadSet: Send + Sync {
    /// Whether one of these files may hold a row that it has looked for.
    fn may_match(&self, files: &[Arc<AddFile>]) -> bool;
}

impl<F: Fn(&[Arc<AddFile>]) -> bool + Send + Sync> ReadSet for F {
    fn may_match(&self, files: &[Arc<AddFile>]) -> bool {
        self(files)
    }
}

/// The side of a conflict that has lost the race.
pub(crate) struct Loser<'a> {
    pub table: String,
    pub base: Option<&'a Snapshot>,
    pub reads: &'a [Arc<dyn ReadSet>],
    pub removed: BTreeSet<FileKey>,
    pub app_id: Option<&'a str>,
}

impl Loser<'_> {
    /// `winner` are the actions of the commit with this version.
    pub fn conflict(&self, version: u64, winner: &[Action]) -> Option<DeltaError> {
        let any = |is_it: &dyn Fn(&Action) -> bool| winner.iter().any(is_it);
        let was_read = |files: Vec<Arc<AddFile>>| {
            !files.is_empty() && self.reads.iter().any(|reads| reads.may_match(&files))
        };
        let added = winner.iter().filter_map(|action| action.add.clone()).filter(|file| file.data_change);
        let removed: Vec<FileKey> =
            winner.iter().filter_map(|action| Some(action.remove.as_ref()?.key())).collect();
        let (condition, what) = if self.base.is_none() {
            ("DELTA_PROTOCOL_CHANGED", "has created the table")
        } else if any(&|action| action.protocol.is_some()) {
            ("DELTA_PROTOCOL_CHANGED", "has changed its protocol")
        } else if any(&|action| action.meta_data.is_some()) {
            ("DELTA_METADATA_CHANGED", "has changed its columns or properties")
        } else if any(&|action| {
            action.txn.as_ref().is_some_and(|txn| Some(txn.app_id.as_str()) == self.app_id)
        }) {
            ("DELTA_CONCURRENT_TRANSACTION", "has the same txnAppId")
        } else if was_read(added.collect()) {
            ("DELTA_CONCURRENT_APPEND", "has added files that this statement would have read")
        } else if was_read(removed.iter().filter_map(|key| self.base?.files.get(key).cloned()).collect()) {
            ("DELTA_CONCURRENT_DELETE_READ", "has removed files that this statement has read")
        } else if removed.iter().any(|key| self.removed.contains(key)) {
            ("DELTA_CONCURRENT_DELETE_DELETE", "has removed files that this statement removes, too")
        } else {
            return None;
        };
        let said = |key: &str| commit_info(winner)?.get(key)?.as_str();
        let by = said("userName").map(|user| format!(" by {user}")).unwrap_or_default();
        let with = said("engineInfo").map(|engine| format!(" with {engine}")).unwrap_or_default();
        let message = format!(
            "another writer of {} was faster: version {version} ({}{by}{with}) {what}. Nothing was changed; run the statement again",
            self.table,
            said("operation").unwrap_or("an unnamed operation")
        );
        Some(DeltaError::new(condition, DeltaError::CONFLICT, message))
    }
}
