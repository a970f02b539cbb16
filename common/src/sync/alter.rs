//! `ALTER SYNC`.

use super::{ColumnMapping, SyncDefinition};
use serde::Deserialize;

/// What can be changed of a sync. Its checkpoint and its table depend on the rest.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SyncChange {
    pub columns: Vec<ColumnMapping>,
    pub every_ms: Option<u64>,
    pub queue: Option<String>,
    pub cores: Option<u32>,
    pub stops_on_loss: Option<bool>,
    pub copies_again: bool,
}

impl SyncChange {
    pub fn applied_to(self, mut sync: SyncDefinition) -> SyncDefinition {
        for column in self.columns {
            column.put_into(&mut sync.columns);
        }

        SyncDefinition {
            every_ms: self.every_ms.unwrap_or(sync.every_ms),
            queue: self.queue.unwrap_or(sync.queue),
            cores: self.cores.unwrap_or(sync.cores),
            stops_on_loss: self.stops_on_loss.unwrap_or(sync.stops_on_loss),
            ..sync
        }
    }
}
