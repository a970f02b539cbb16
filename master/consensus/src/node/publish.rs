//! What a node shows of itself, and its answers to whoever has proposed something.

use super::Node;
use crate::log_store::{LogStore, Position};
use crate::replies::Reply;
use crate::snapshots::SnapshotStore;
use crate::state_machine::StateMachine;
use crate::transport::Transport;
use crate::view::{LeadProof, MembersView, PeerView};
use crate::{ProposeError, Published};
use firesteel_common::Epoch;
use raft::StateRole;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A view in which only times of contact differ is published this often.
const CONTACTS_EVERY: Duration = Duration::from_secs(1);

impl<S: StateMachine, L: LogStore, P: SnapshotStore, T: Transport> Node<S, L, P, T> {
    /// Hands an outcome to the proposer that waits for this entry, if it is the entry that was proposed.
    pub(super) fn answer(
        &mut self,
        position: Position,
        outcome: Option<S::Outcome>,
        refused: Option<String>,
    ) {
        let Some(waiter) = self.waiters.front_mut().filter(|w| w.first <= position.index) else {
            return;
        };
        if waiter.term != position.term {
            // Another leader's entry stands where ours was.
            while let Some(lost) = self.waiters.pop_front() {
                lost.reply.fail(ProposeError::LeadershipLost);
            }
            return;
        }
        if let (Reply::Commands { outcomes, .. }, Some(outcome)) = (&mut waiter.reply, outcome) {
            outcomes.push((position.index, outcome));
        }
        if waiter.last == position.index
            && let Some(waiter) = self.waiters.pop_front()
        {
            match refused {
                Some(why) => waiter.reply.fail(ProposeError::InvalidChange(why)),
                None => self.finished.push(waiter.reply),
            }
        }
    }

    pub(super) fn fail_lost_waiters(&mut self) {
        let (role, term) = (self.raw.raft.state, self.raw.raft.term);
        if self.waiters.front().is_some_and(|w| role != StateRole::Leader || w.term != term) {
            for waiter in self.waiters.drain(..) {
                waiter.reply.fail(ProposeError::LeadershipLost);
            }
        }
        if !self.reads.is_empty() && (role != StateRole::Leader || self.reads_term != term) {
            let error = self.not_leader();
            self.reads.fail(&error);
        }
    }

    /// Shows the new state, then answers: who has an answer finds its effect in the published state.
    pub(super) fn publish(&mut self) {
        let raft = &self.raw.raft;
        let new = Published {
            state: self.state.clone(),
            epoch: Epoch(raft.term),
            leader: self.leads(),
            applied: self.applied.index,
            committed: raft.raft_log.committed,
            leader_id: (raft.leader_id != 0).then_some(raft.leader_id),
            member_id: raft.id,
        };
        self.published.send_if_modified(|old| {
            let changed = !old.same(&new);
            if changed {
                *old = new;
            }
            changed
        });
        for reply in self.finished.drain(..) {
            reply.succeed();
        }
        self.reads.answer(self.applied.index);
    }

    pub fn proof(&self) -> LeadProof {
        self.proof.clone()
    }

    pub(super) fn renew_view(&mut self) {
        let raft = &self.raw.raft;
        let group = raft.prs();
        let leads = raft.state == StateRole::Leader;
        let mut peers = BTreeMap::new();
        if leads {
            for (id, progress) in group.iter().filter(|(id, _)| **id != raft.id) {
                let last_contact = self.contacts.get(id).copied();
                peers.insert(*id, PeerView { matched: progress.matched, last_contact });
            }
        }
        let quorum = match raft.leader_id {
            _ if self.removed => false,
            0 => false,
            _ if leads => {
                group.has_quorum(&group.iter().map(|(id, _)| *id).filter(|id| self.lives(*id)).collect())
            }
            leader => self.lives(leader),
        };
        if leads && quorum {
            self.proof.renew(self.now);
        }
        let log = &self.raw.store().log;
        let view = MembersView {
            term: raft.term,
            leader_id: (raft.leader_id != 0).then_some(raft.leader_id),
            member_id: raft.id,
            leading: self.leads(),
            voters: group.conf().voters().ids().iter().collect(),
            learners: group.conf().learners().iter().chain(group.conf().learners_next()).copied().collect(),
            first_index: log.first_index(),
            last_index: log.last_index(),
            committed: raft.raft_log.committed,
            applied: self.applied.index,
            snapshot: self.snapshot,
            peers,
            quorum,
        };
        let rest_is_due = self.now.saturating_duration_since(self.contacts_published) >= CONTACTS_EVERY;
        let changed = self.members.send_if_modified(|old| {
            let changed = if rest_is_due { **old != view } else { !old.same_but_contacts(&view) };
            if changed {
                *old = Arc::new(view);
            }
            changed
        });
        if changed {
            self.contacts_published = self.now;
        }
    }
}
