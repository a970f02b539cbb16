//! What a cluster keeps of a backup.

use crate::apply::kill;
use crate::standing::Standing;
use crate::state::ClusterState;
use std::sync::Arc;

const KILLED_BY: &str = "a restore of the masters";

impl ClusterState {
    /// Nothing runs again that may have run since the backup. A sync may have been altered or replaced, and would undo
    /// that in its table, so it waits to be started. `next_due_ms` reads a schedule's calendar.
    pub fn restored(mut self, now_ms: u64, next_due_ms: impl Fn(&Standing) -> Option<u64>) -> Self {
        let due = self.active().filter(|app| app.not_before_ms.is_none_or(|ms| ms <= now_ms));
        for id in &Vec::from_iter(due.map(|app| app.id.clone())) {
            // It may have ended with one that it has waited for.
            let _ = kill(&mut self, id, KILLED_BY, now_ms);
        }
        for standing in self.standing.values_mut().filter(|standing| standing.due_ms.is_some()) {
            Arc::make_mut(standing).due_ms = next_due_ms(standing);
        }

        for one in self.always.values_mut().filter(|one| one.is_started).map(Arc::make_mut) {
            one.is_started = false;
            "[MASTERS_RESTORED] start it again unless it was changed or dropped after the backup"
                .clone_into(&mut one.failure);
        }
        self.workers.values_mut().for_each(|worker| Arc::make_mut(worker).draining = false);

        self.members.clear();
        self.warehouse.forget_members();
        self
    }

    /// Nothing starts by itself, because it may have been cancelled after the backup.
    pub fn paused(mut self, now_ms: u64) -> Self {
        for id in &Vec::from_iter(self.active().map(|app| app.id.clone())) {
            let _ = kill(&mut self, id, KILLED_BY, now_ms);
        }
        for standing in self.standing.values_mut() {
            Arc::make_mut(standing).due_ms = None;
        }
        self
    }
}
