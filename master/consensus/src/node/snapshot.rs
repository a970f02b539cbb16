//! When a snapshot is written, and what of the log is not needed any more.

use super::{FatalError, Input, Node, SnapshotWriter};
use crate::ProposeError;
use crate::log_store::{Batch, Durability, LogStore, Membership, Position};
use crate::snapshots::{SnapshotError, SnapshotStore};
use crate::state_machine::StateMachine;
use crate::transport::Transport;
use raft::StateRole;
use std::thread;
use std::time::Duration;

/// After a snapshot that could not be written: a disk that is full is not written to again and again.
const RETRY_PAUSE: Duration = Duration::from_secs(60);
/// A larger snapshot is written again only when the log has grown by as much, so that an entry costs the same in a cluster of any size.
const SMALL_BYTES: u64 = 4 << 20;
/// Entries dropped per round while the log is being compacted: proposals must not wait for the whole of it.
const COMPACT_STEP: u64 = 250;
/// A live follower that is slow may hold up the truncation of the log to so many margins behind the snapshot.
const MAX_MARGINS: u64 = 10;

impl<S: StateMachine, L: LogStore, P: SnapshotStore, T: Transport> Node<S, L, P, T> {
    /// Writes a snapshot when enough has been applied since the last, or a member or an operator needs one. After a failure
    /// only an operator gets one at once.
    pub(super) fn maybe_snapshot(&mut self) -> Result<(), FatalError> {
        let wanted = self.raw.store().take_snapshot_wanted();
        let entries = self.applied.index - self.snapshot_index;
        if entries == 0 {
            // The newest snapshot is as new as one could be.
            self.snapshot_waiters.written(self.applied);
            return Ok(());
        }
        let due = match self.snapshot_retry {
            Some(at) => self.now >= at,
            None => {
                let is_long = entries >= self.policy.every_entries
                    || self.bytes_since_snapshot >= self.policy.every_bytes;
                wanted || (is_long && self.bytes_since_snapshot + SMALL_BYTES >= self.snapshot_bytes)
            }
        };
        let is_time = due || !self.snapshot_waiters.is_empty();
        if self.being_written.is_some() || !is_time {
            return Ok(());
        }
        self.snapshot_retry = None;
        self.bytes_since_snapshot = 0;
        let position = self.applied;
        let conf_state = self.raw.raft.prs().conf().to_conf_state();
        let membership = Membership { conf_state: conf_state.clone(), applied: position.index };
        let snapshots = self.raw.store().snapshots.clone();
        let to_self = match &self.writer {
            SnapshotWriter::Inline => {
                let result = snapshots.write(position, &conf_state, &*self.state);
                return self.snapshot_written(position, membership, result);
            }
            SnapshotWriter::Background(to_self) => to_self.clone(),
        };
        let state = self.state.clone();
        let writer = thread::Builder::new().name("snapshot".into()).spawn(move || {
            let result = snapshots.write(position, &conf_state, &*state);
            // The loop may have ended; the file is then found useless and removed at the next start.
            let _ = to_self.send(Input::SnapshotWritten { position, membership, result });
        });
        match writer {
            Ok(writer) => self.being_written = Some(writer),
            Err(error) => self.snapshot_failed(&format!("cannot start a thread: {error}")),
        }
        Ok(())
    }

    /// The log still has everything. If the disk is full, the log's own next write will be what is fatal.
    fn snapshot_failed(&mut self, error: &str) {
        tracing::error!(error, "no snapshot was written; the log stays as long as it is");
        self.snapshot_retry = Some(self.now + RETRY_PAUSE);
        self.snapshot_waiters.fail(&ProposeError::SnapshotFailed(error.to_owned()));
    }

    pub(super) fn snapshot_written(
        &mut self,
        position: Position,
        membership: Membership,
        result: Result<(), SnapshotError>,
    ) -> Result<(), FatalError> {
        if let Err(error) = result {
            self.snapshot_failed(&error.to_string());
            return Ok(());
        }
        if position.index <= self.snapshot_index {
            return Ok(());
        }
        let log = &mut self.raw.mut_store().log;
        // A change applied while the file was being written has stored a newer membership.
        let newer = log.load().membership.applied > position.index;
        let batch = Batch {
            hard_state: Some(&self.hard_state),
            membership: (!newer).then_some(&membership),
            snapshot: Some(position),
            ..Batch::default()
        };
        self.watchdog.watch(|| log.write(batch, Durability::Synced))?;
        self.unsaved_commit = false;
        self.note_snapshot(position);
        self.renew_compaction();
        self.raw.store().snapshots.keep_only(position);
        tracing::debug!(index = position.index, "snapshot written");
        Ok(())
    }

    /// How much of the log nobody needs: a leader keeps what live followers lack, within limits, because sending entries
    /// is cheaper than sending the whole state.
    pub(super) fn renew_compaction(&mut self) {
        let behind =
            |margins: u64| self.snapshot_index.saturating_sub(self.policy.margin.saturating_mul(margins));
        let mut through = behind(1);
        let raft = &self.raw.raft;
        if raft.state == StateRole::Leader {
            let slowest = raft
                .prs()
                .iter()
                .filter(|(id, _)| **id != raft.id && self.lives(**id))
                .map(|(_, progress)| progress.matched.max(progress.pending_snapshot))
                .min();
            if let Some(slowest) = slowest {
                through = through.min(slowest.max(behind(MAX_MARGINS)));
            }
        }
        self.compact_through = through;
    }

    /// Drops some of the entries that the snapshot covers; says whether there are more. Not synced: what a crash brings
    /// back is dropped again.
    pub fn compact_step(&mut self) -> Result<bool, FatalError> {
        let log = &mut self.raw.mut_store().log;
        let first = log.first_index();
        if first > self.compact_through {
            return Ok(false);
        }
        let through = self.compact_through.min(first + COMPACT_STEP);
        log.write(Batch { compact_through: Some(through), ..Batch::default() }, Durability::Buffered)?;
        Ok(through < self.compact_through)
    }

    pub(super) fn note_snapshot(&mut self, position: Position) {
        let written_ms = self.raw.store().snapshots.written_ms(position).unwrap_or_default();
        self.snapshot = Some((position, written_ms));
        self.snapshot_index = position.index;
        self.snapshot_bytes = self.raw.store().snapshots.bytes(position);
        self.snapshot_waiters.written(position);
    }
}
