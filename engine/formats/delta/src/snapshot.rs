//! A table at one version: what is left when its actions are replayed. Pure.

use crate::actions::{
    Action, AddFile, DomainMetadata, FileKey, Metadata, Protocol, RemoveFile, SetTransaction,
};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    pub version: u64,
    pub protocol: Protocol,
    pub metadata: Arc<Metadata>,
    pub(crate) files: BTreeMap<FileKey, Arc<AddFile>>,
    /// Removed files that older versions may still read.
    pub(crate) tombstones: BTreeMap<FileKey, Arc<RemoveFile>>,
    transactions: BTreeMap<String, SetTransaction>,
    pub(crate) domains: BTreeMap<String, DomainMetadata>,
}

impl Snapshot {
    /// In the order of their paths.
    pub fn files(&self) -> impl ExactSizeIterator<Item = &Arc<AddFile>> {
        self.files.values()
    }

    pub fn has_tombstones(&self) -> bool {
        !self.tombstones.is_empty()
    }

    pub fn contains(&self, file: &AddFile) -> bool {
        self.files.contains_key(&file.key())
    }

    /// The last `txnVersion` that was committed with this `txnAppId`.
    pub fn transaction_version(&self, app_id: &str) -> Option<i64> {
        self.transactions.get(app_id).map(|transaction| transaction.version)
    }

    /// The actions of one commit, or of a part of a checkpoint. Their order means nothing.
    pub(crate) fn apply(&mut self, actions: Vec<Action>) {
        for remove in actions.iter().filter_map(|action| action.remove.as_ref()) {
            self.files.remove(&remove.key());
            self.tombstones.insert(remove.key(), Arc::clone(remove));
        }
        for action in actions {
            if let Some(add) = action.add {
                self.tombstones.remove(&add.key());
                self.files.insert(add.key(), add);
            }
            if let Some(protocol) = action.protocol {
                self.protocol = protocol;
            }
            if let Some(metadata) = action.meta_data {
                self.metadata = metadata;
            }
            self.transactions.extend(action.txn.map(|txn| (txn.app_id.clone(), txn)));
            self.domains.extend(action.domain_metadata.map(|domain| (domain.domain.clone(), domain)));
        }
    }

    /// What a checkpoint holds. Tombstones from before `expired_ms` are left out.
    pub(crate) fn actions(&self, expired_ms: i64) -> impl Iterator<Item = Action> {
        let none = Action::default;
        let head = [
            Action { protocol: Some(self.protocol.clone()), ..none() },
            Action { meta_data: Some(Arc::clone(&self.metadata)), ..none() },
        ];
        let transactions =
            self.transactions.values().map(move |txn| Action { txn: Some(txn.clone()), ..none() });
        let domains = self.domains.values().filter(|domain| !domain.removed);
        let domains = domains.map(move |domain| Action { domain_metadata: Some(domain.clone()), ..none() });
        let files = self.files().map(move |file| Action { add: Some(Arc::clone(file)), ..none() });
        let tombstones =
            self.tombstones.values().filter(move |file| file.deletion_timestamp > Some(expired_ms));
        let tombstones = tombstones.map(move |file| Action { remove: Some(Arc::clone(file)), ..none() });
        head.into_iter().chain(transactions).chain(domains).chain(files).chain(tombstones)
    }
}
