//! The group's state and its rounds, without a thread or a clock: whoever drives it says what has come in and what time it is.
//!
//! One round: take what has come in, let Raft work it into a `Ready`, write that in one durable batch, apply what is
//! committed, publish, answer.

mod parts;
mod publish;
mod snapshot;
mod transfer;

pub use parts::*;

use super::log_store::{Batch, Durability, LogStore, Membership, Position};
use super::logging;
use super::membership::{MembershipStep, conf_change_of, contains, refusal, to_conf_change};
use super::raft_storage::RaftStorage;
use super::replies::{Answer, Reads, Reply, SnapshotWaiters, Waiter};
use super::snapshots::SnapshotStore;
use super::state_machine::{StateMachine, decode_command};
use super::transport::Transport;
use super::view::{LeadProof, MembersView};
use super::watchdog::Watchdog;
use super::{ProposeError, Published};
use firesteel_common::Epoch;
use raft::eraftpb::{ConfChangeV2, Entry, EntryType, HardState, Message, MessageType};
use raft::{Config, RawNode, ReadOnlyOption, Ready, SnapshotStatus, StateRole};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Instant;
use tokio::sync::watch;
use transfer::Transfer;

/// Bytes of proposals that go into one `Ready`, and of entries that one round applies.
pub const GROUP_BYTES: u64 = 4 << 20;
const MAX_UNCOMMITTED_BYTES: u64 = 32 << 20;
const MAX_MESSAGE_BYTES: u64 = 256 << 10;
const MAX_INFLIGHT_MESSAGES: usize = 64;

pub struct Node<S: StateMachine, L: LogStore, P: SnapshotStore, T> {
    raw: RawNode<RaftStorage<L, P>>,
    state: Arc<S::State>,
    applied: Position,
    /// Newest known; what is on disk may lag behind in `commit`, which Raft can work out again.
    hard_state: HardState,
    unsaved_commit: bool,
    /// This member has applied its own removal.
    removed: bool,
    waiters: VecDeque<Waiter<S>>,
    /// Answers that wait for the state they speak of to be published.
    finished: Vec<Reply<S>>,
    /// Of the term in which they came.
    reads: Reads,
    reads_term: u64,
    transfer: Option<Transfer>,
    undelivered: Vec<(u64, bool)>,
    /// When each member was last heard of, in the newest term it could know.
    contacts: BTreeMap<u64, Instant>,
    writer: SnapshotWriter<S>,
    being_written: Option<JoinHandle<()>>,
    snapshot: Option<(Position, u64)>,
    snapshot_index: u64,
    snapshot_waiters: SnapshotWaiters,
    /// Set by one that failed: when the next is due.
    snapshot_retry: Option<Instant>,
    bytes_since_snapshot: u64,
    snapshot_bytes: u64,
    /// Entries up to here are not needed any more.
    compact_through: u64,
    published: watch::Sender<Published<S::State>>,
    members: watch::Sender<Arc<MembersView>>,
    contacts_published: Instant,
    /// When this member last led with a majority that it had heard of.
    proof: LeadProof,
    transport: T,
    watchdog: Watchdog,
    timing: RaftTiming,
    policy: SnapshotPolicy,
    election_timeout: Option<ElectionTimeout>,
    now: Instant,
}

impl<S: StateMachine, L: LogStore, P: SnapshotStore, T: Transport> Node<S, L, P, T> {
    /// Brings the state machine up to what is known to be applied: newest snapshot, then the log behind it. A member that
    /// votes alone leads after its first round.
    pub fn new(parts: Parts<S, L, P, T>, now: Instant) -> Result<(Self, Views<S::State>), FatalError> {
        let Parts { log, snapshots, transport, watchdog, failure, timing, policy, writer, election_timeout } =
            parts;
        let loaded = log.load();
        let conf_state = &loaded.membership.conf_state;
        if !conf_state.voters.is_empty() && !contains(conf_state, loaded.identity.raft_id) {
            return Err(FatalError::Removed);
        }
        let mut state = match loaded.snapshot {
            Some(position) => snapshots.parse(position, &snapshots.read(position)?.state)?,
            None => S::State::default(),
        };
        let snapshot_index = loaded.snapshot.unwrap_or(loaded.truncated).index;
        // Raft hands out what lies behind the membership's index. What lies before, membership changes among it, has
        // been worked into the stored membership: only the commands are missing, because the state is not on disk.
        let mut bytes_since_snapshot = 0;
        let mut next = snapshot_index + 1;
        while next <= loaded.membership.applied {
            let entries = log.entries(next, loaded.membership.applied + 1, Some(GROUP_BYTES))?;
            for entry in &entries {
                bytes_since_snapshot += entry.data.len() as u64;
                apply_command::<S>(&mut state, entry)?;
            }
            next += entries.len() as u64;
        }
        let applied =
            Position { index: loaded.membership.applied, term: log.term(loaded.membership.applied)? };
        snapshots.keep_only(loaded.snapshot.unwrap_or(loaded.truncated));
        let snapshot_bytes = loaded.snapshot.map_or(0, |position| snapshots.bytes(position));
        let snapshot =
            loaded.snapshot.map(|position| (position, snapshots.written_ms(position).unwrap_or_default()));

        let config = Config {
            id: loaded.identity.raft_id,
            election_tick: timing.election_ticks,
            heartbeat_tick: timing.heartbeat_ticks,
            applied: applied.index,
            max_size_per_msg: MAX_MESSAGE_BYTES,
            max_inflight_msgs: MAX_INFLIGHT_MESSAGES,
            check_quorum: true,
            pre_vote: true,
            read_only_option: ReadOnlyOption::Safe,
            max_uncommitted_size: MAX_UNCOMMITTED_BYTES,
            max_committed_size_per_ready: GROUP_BYTES,
            ..Config::default()
        };
        let storage = RaftStorage::new(log, snapshots, failure);
        let raw = RawNode::new(&config, storage, &logging::logger())?;
        let state = Arc::new(state);
        let (published, published_view) = watch::channel(Published {
            state: state.clone(),
            epoch: Epoch(loaded.hard_state.term),
            leader: false,
            applied: applied.index,
            committed: loaded.hard_state.commit,
            leader_id: None,
            member_id: loaded.identity.raft_id,
        });
        let (members, members_view) = watch::channel(Arc::default());
        let mut node = Self {
            raw,
            state,
            applied,
            hard_state: loaded.hard_state,
            unsaved_commit: false,
            removed: false,
            waiters: VecDeque::new(),
            finished: Vec::new(),
            reads: Reads::default(),
            reads_term: 0,
            transfer: None,
            undelivered: Vec::new(),
            contacts: BTreeMap::new(),
            writer,
            being_written: None,
            snapshot,
            snapshot_index,
            snapshot_waiters: SnapshotWaiters::default(),
            snapshot_retry: None,
            bytes_since_snapshot,
            snapshot_bytes,
            compact_through: snapshot_index.saturating_sub(policy.margin),
            published,
            members,
            contacts_published: now,
            proof: LeadProof::default(),
            transport,
            watchdog,
            timing,
            policy,
            election_timeout,
            now,
        };
        node.fix_election_timeout();
        if node.votes_alone() {
            // Nobody else could be leading: waiting for the election timeout would only delay the start.
            node.raw.campaign()?;
        }
        node.renew_view();
        Ok((node, Views { published: published_view, members: members_view }))
    }

    pub fn log(&self) -> &L {
        &self.raw.store().log
    }

    fn votes_alone(&self) -> bool {
        let members = self.raw.raft.prs().conf().to_conf_state();
        members.voters == [self.raw.raft.id] && members.voters_outgoing.is_empty()
    }

    /// Takes what has come in, and a tick of the clock if it is time for one, and does all that follows from it.
    pub fn round(
        &mut self,
        now: Instant,
        inputs: impl IntoIterator<Item = Input<S>>,
        tick: bool,
    ) -> Result<(), FatalError> {
        self.now = now;
        for input in inputs {
            self.take(input)?;
            self.fix_election_timeout();
        }
        if tick {
            self.raw.tick();
            self.fix_election_timeout();
        }
        self.work()?;
        if tick {
            self.renew_compaction();
            self.renew_view();
        }
        Ok(())
    }

    /// Raft chooses anew whenever it resets its timer.
    fn fix_election_timeout(&mut self) {
        if let Some(choose) = &self.election_timeout {
            let ticks = choose(self.raw.raft.term);
            self.raw.raft.set_randomized_election_timeout(ticks);
        }
    }

    fn take(&mut self, input: Input<S>) -> Result<(), FatalError> {
        match input {
            Input::Propose(proposal) => self.propose(proposal),
            Input::ChangeMembership { steps, answer } => self.propose_membership(&steps, answer),
            Input::Transfer { to, answer } => self.start_transfer(to, answer),
            Input::SnapshotNow(answer) => {
                self.snapshot_waiters.add(self.applied.index, answer);
            }
            Input::ReadBarrier(answer) => {
                if self.raw.raft.state == StateRole::Leader {
                    self.reads_term = self.raw.raft.term;
                    self.reads.add(answer);
                } else {
                    // The caller may have gone away.
                    let _ = answer.send(Err(self.not_leader()));
                }
            }
            Input::Message(message) => self.step(message),
            Input::Unreachable(id) => self.raw.report_unreachable(id),
            Input::SnapshotSent { to, ok } => {
                let status = if ok { SnapshotStatus::Finish } else { SnapshotStatus::Failure };
                self.raw.report_snapshot(to, status);
            }
            Input::ConnectionLost(from) => {
                let raft = &mut self.raw.raft;
                if raft.state == StateRole::Follower && raft.leader_id == from {
                    // What remains is the random part, which keeps followers from standing at the same time.
                    raft.election_elapsed = raft.election_elapsed.max(raft.election_timeout());
                }
            }
            Input::Removed => return Err(FatalError::Removed),
            Input::SnapshotWritten { position, membership, result } => {
                self.being_written = None;
                self.snapshot_written(position, membership, result)?;
            }
            Input::Stop => {}
        }
        Ok(())
    }

    fn step(&mut self, message: Message) {
        // A proposal is made where the caller waits; raft 0.7 would take a forwarded one with nobody to answer.
        if message.get_msg_type() == MessageType::MsgPropose {
            return;
        }
        // Raft would end the process over a commit index that it cannot have been told of by an honest leader.
        if message.get_msg_type() == MessageType::MsgHeartbeat
            && message.commit > self.raw.raft.raft_log.last_index()
        {
            tracing::warn!(
                from = message.from,
                "a heartbeat speaks of entries that were never sent: ignored"
            );
            return;
        }
        // What an old term sends may have been under way for long; strangers are not remembered.
        let known =
            self.raw.raft.prs().get(message.from).is_some() || message.from == self.raw.raft.leader_id;
        if message.term >= self.raw.raft.term && known {
            self.contacts.insert(message.from, self.now);
        }
        if let Err(error) = self.raw.step(message) {
            tracing::debug!(%error, "a message was not taken");
        }
    }

    fn not_leader(&self) -> ProposeError {
        let leader = self.raw.raft.leader_id;
        ProposeError::NotLeader { leader: (leader != 0).then_some(leader), term: self.raw.raft.term }
    }

    /// Leads, and has applied everything that leaders before it committed, which an applied entry of its own term shows.
    fn leads(&self) -> bool {
        let raft = &self.raw.raft;
        raft.state == StateRole::Leader && self.applied.term == raft.term && !self.removed
    }

    fn propose(&mut self, proposal: Proposal<S>) {
        let Proposal { commands, answer, permit } = proposal;
        let reply = Reply::Commands { outcomes: Vec::with_capacity(commands.len()), answer, _permit: permit };
        if self.raw.raft.state != StateRole::Leader {
            return reply.fail(self.not_leader());
        }
        let entries: Vec<Entry> =
            commands.into_iter().map(|data| Entry { data: data.into(), ..Default::default() }).collect();
        let first = self.raw.raft.raft_log.last_index() + 1;
        let last = first + entries.len() as u64 - 1;
        let mut message = Message { from: self.raw.raft.id, entries: entries.into(), ..Default::default() };
        message.set_msg_type(MessageType::MsgPropose);
        match self.raw.step(message) {
            Ok(()) => self.wait_for(first, last, reply),
            Err(_) => reply.fail(ProposeError::Busy),
        }
    }

    fn propose_membership(&mut self, steps: &[MembershipStep], answer: Answer<()>) {
        let reply = Reply::Membership(answer);
        if self.raw.raft.state != StateRole::Leader {
            return reply.fail(self.not_leader());
        }
        // Raft turns a change into an empty entry when one is under way; ask first, to be able to say so.
        if self.raw.raft.has_pending_conf() || !self.leads() {
            return reply.fail(ProposeError::Busy);
        }
        let change = to_conf_change(steps);
        let own = self.raw.raft.id;
        // Raft would go on leading without a vote.
        let demoted = steps.contains(&MembershipStep::AddLearner(own));
        let wrong = if steps.is_empty() {
            Some("it is empty".to_owned())
        } else if demoted {
            Some("the leader must hand over before it can give up its vote".to_owned())
        } else {
            refusal(self.raw.raft.prs(), &change)
        };
        if let Some(wrong) = wrong {
            return reply.fail(ProposeError::InvalidChange(wrong));
        }
        let context = match serde_json::to_vec(steps) {
            Ok(context) => context,
            Err(error) => return reply.fail(ProposeError::NotEncodable(error.to_string())),
        };
        let first = self.raw.raft.raft_log.last_index() + 1;
        match self.raw.propose_conf_change(context, change) {
            Ok(()) => self.wait_for(first, first, reply),
            Err(_) => reply.fail(ProposeError::Busy),
        }
    }

    fn wait_for(&mut self, first: u64, last: u64, reply: Reply<S>) {
        self.waiters.push_back(Waiter { first, last, term: self.raw.raft.term, reply });
    }

    /// Works off everything that Raft has ready.
    fn work(&mut self) -> Result<(), FatalError> {
        loop {
            self.ask_for_reads();
            self.leave_joint();
            if !self.raw.has_ready() {
                break;
            }
            let mut ready = self.raw.ready();
            self.send(ready.take_messages());
            self.persist(&ready)?;
            self.send(ready.take_persisted_messages());
            for read in ready.take_read_states() {
                self.reads.confirm(&read.request_ctx, read.index);
            }
            self.apply(ready.take_committed_entries())?;
            self.stop_if_removed()?;
            let mut light = self.raw.advance_append(ready);
            if let Some(commit) = light.commit_index() {
                // Not worth a sync of its own: the state machine is rebuilt from the log at every start, and a group
                // works its commit index out again.
                self.hard_state.commit = commit;
                self.unsaved_commit = true;
            }
            self.send(light.take_messages());
            self.apply(light.take_committed_entries())?;
            self.stop_if_removed()?;
            self.raw.advance_apply();
            self.fix_election_timeout();
            // Only now: between `ready` and `advance` nothing may be stepped.
            self.report_undelivered();
            self.fail_lost_waiters();
            self.publish();
        }
        self.fail_lost_waiters();
        self.publish();
        self.watch_transfer();
        self.maybe_snapshot()
    }

    /// Raft must not be touched any more once this member has no place in it. The commit that removed it has been sent.
    fn stop_if_removed(&mut self) -> Result<(), FatalError> {
        if self.removed {
            self.publish();
            self.renew_view();
            return Err(FatalError::Removed);
        }
        Ok(())
    }

    fn ask_for_reads(&mut self) {
        // Before the first commit of its term a leader does not know yet what is committed, and Raft would drop this.
        if !self.reads.is_queued() || !self.leads() {
            return;
        }
        let known = |raft: &raft::Raft<_>| raft.pending_read_count() + raft.ready_read_count();
        let before = known(&self.raw.raft);
        let context = self.reads.ask();
        self.raw.read_index(context);
        if known(&self.raw.raft) == before {
            self.reads.dropped();
        }
    }

    /// A joint configuration that an earlier leader left over.
    fn leave_joint(&mut self) {
        let raft = &self.raw.raft;
        let joint = || !raft.prs().conf().to_conf_state().voters_outgoing.is_empty();
        if self.leads() && !raft.has_pending_conf() && joint() {
            let left = self.raw.propose_conf_change(Vec::new(), ConfChangeV2::default());
            if let Err(error) = left {
                // A transfer is under way, or too much else; the next round tries again.
                tracing::debug!(%error, "a joint configuration cannot be left in this round; the next one tries again");
            }
        }
    }

    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            let to = message.to;
            let is_snapshot = message.get_msg_type() == MessageType::MsgSnapshot;
            if self.transport.send(message).is_err() {
                self.undelivered.push((to, is_snapshot));
            }
        }
    }

    fn report_undelivered(&mut self) {
        for (to, is_snapshot) in std::mem::take(&mut self.undelivered) {
            self.raw.report_unreachable(to);
            if is_snapshot {
                self.raw.report_snapshot(to, SnapshotStatus::Failure);
            }
        }
    }

    /// Snapshot, entries and hard state in one batch.
    fn persist(&mut self, ready: &Ready) -> Result<(), FatalError> {
        let mut install = None;
        let mut membership = None;
        let snapshot = ready.snapshot();
        if !snapshot.is_empty() {
            let metadata = snapshot.get_metadata();
            let position = Position { index: metadata.index, term: metadata.term };
            let snapshots = &self.raw.store().snapshots;
            let state: S::State = snapshots.parse(position, &snapshot.data)?;
            self.watchdog
                .watch(|| snapshots.write_received(position, metadata.get_conf_state(), &snapshot.data))?;
            self.state = Arc::new(state);
            self.applied = position;
            self.note_snapshot(position);
            self.bytes_since_snapshot = 0;
            install = Some(position);
            membership =
                Some(Membership { conf_state: metadata.get_conf_state().clone(), applied: position.index });
        }
        if let Some(hard_state) = ready.hs() {
            self.hard_state = hard_state.clone();
        }
        let durability = if ready.must_sync() { Durability::Synced } else { Durability::Buffered };
        if ready.hs().is_some() || !ready.entries().is_empty() || install.is_some() {
            let batch = Batch {
                install,
                entries: ready.entries(),
                hard_state: Some(&self.hard_state),
                membership: membership.as_ref(),
                ..Batch::default()
            };
            let log = &mut self.raw.mut_store().log;
            self.watchdog.watch(|| log.write(batch, durability))?;
            self.unsaved_commit = false;
        }
        Ok(())
    }

    fn apply(&mut self, entries: Vec<Entry>) -> Result<(), FatalError> {
        for entry in entries {
            let position = Position { index: entry.index, term: entry.term };
            self.bytes_since_snapshot += entry.data.len() as u64;
            let mut refused = None;
            let outcome = match entry.get_entry_type() {
                EntryType::EntryNormal => apply_command::<S>(Arc::make_mut(&mut self.state), &entry)?,
                EntryType::EntryConfChange | EntryType::EntryConfChangeV2 => {
                    refused = self.apply_membership(&entry)?;
                    None
                }
            };
            self.applied = position;
            self.answer(position, outcome, refused);
        }
        Ok(())
    }

    /// Returns why the change was refused, which every member does alike.
    fn apply_membership(&mut self, entry: &Entry) -> Result<Option<String>, FatalError> {
        let index = entry.index;
        let change = conf_change_of(entry).map_err(|source| FatalError::Membership { index, source })?;
        if let Some(refused) = refusal(self.raw.raft.prs(), &change) {
            tracing::warn!(index, refused, "a membership change had no effect");
            return Ok(Some(refused));
        }
        let conf_state = self.raw.apply_conf_change(&change)?;
        self.removed = !contains(&conf_state, self.raw.raft.id);
        let membership = Membership { conf_state, applied: index };
        let batch =
            Batch { hard_state: Some(&self.hard_state), membership: Some(&membership), ..Batch::default() };
        let log = &mut self.raw.mut_store().log;
        self.watchdog.watch(|| log.write(batch, Durability::Synced))?;
        self.unsaved_commit = false;
        Ok(None)
    }

    pub fn finish(mut self) -> Result<(), FatalError> {
        for waiter in self.waiters.drain(..) {
            waiter.reply.fail(ProposeError::Stopped);
        }
        if self.unsaved_commit {
            let batch = Batch { hard_state: Some(&self.hard_state), ..Batch::default() };
            let log = &mut self.raw.mut_store().log;
            self.watchdog.watch(|| log.write(batch, Durability::Synced))?;
        }
        if let Some(writer) = self.being_written.take() {
            // A panic there was printed by the thread itself and costs only the snapshot.
            let _ = writer.join();
        }
        Ok(())
    }
}

fn apply_command<S: StateMachine>(
    state: &mut S::State,
    entry: &Entry,
) -> Result<Option<S::Outcome>, FatalError> {
    // A new leader's first entry is empty; membership changes are not for the state machine.
    if entry.data.is_empty() || entry.get_entry_type() != EntryType::EntryNormal {
        return Ok(None);
    }
    let command =
        decode_command(&entry.data).map_err(|source| FatalError::Command { index: entry.index, source })?;
    Ok(Some(S::apply(state, entry.index, command)))
}
