//! The whole group, loop and store, over a small state machine.

mod three_members;

use super::log_store::{BOOTSTRAP, FORMAT_VERSION};
use super::*;
use raft::eraftpb::{ConfState, MessageType};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

const DEADLINE: Duration = Duration::from_secs(60);

/// Remembers every command with its index: anything lost, doubled or out of order shows.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
struct Journal {
    applied: Vec<(u64, String)>,
}

impl StateMachine for Journal {
    type State = Self;
    type Command = String;
    type Outcome = usize;
    fn apply(journal: &mut Self, index: u64, command: String) -> usize {
        journal.applied.push((index, command));
        journal.applied.len()
    }
}

type Group = Consensus<Journal>;

fn small_snapshots() -> SnapshotPolicy {
    SnapshotPolicy { every_entries: 100, every_bytes: u64::MAX, margin: 10 }
}

async fn open(dir: &Path) -> (Group, ConsensusThread) {
    open_with(dir, Settings::default()).await
}

async fn open_with(dir: &Path, settings: Settings) -> (Group, ConsensusThread) {
    let (group, thread) = Group::open_with(dir, settings).unwrap();
    until(&group, |p| p.leader).await;
    (group, thread)
}

async fn until<S: StateMachine>(
    group: &Consensus<S>,
    condition: impl Fn(&Published<S::State>) -> bool,
) -> Published<S::State> {
    let mut state = group.state();
    let found = tokio::time::timeout(DEADLINE, state.wait_for(|p| condition(p))).await.expect("in time");
    found.expect("the loop runs").clone()
}

async fn propose(group: &Group, commands: &[&str]) -> Vec<(u64, usize)> {
    group.propose(commands.iter().map(|c| (*c).to_owned()).collect()).await.unwrap()
}

fn journal(group: &Group) -> Vec<String> {
    group.state().borrow().state.applied.iter().map(|(_, c)| c.clone()).collect()
}

#[tokio::test]
async fn a_new_directory_leads_at_once_and_remembers() {
    let temp = tempfile::tempdir().unwrap();
    let (group, thread) = open(temp.path()).await;
    assert_eq!(propose(&group, &[]).await, []);
    let first = propose(&group, &["a", "b"]).await;
    assert_eq!(first.iter().map(|(_, outcome)| *outcome).collect::<Vec<_>>(), [1, 2]);
    assert_eq!(first[0].0 + 1, first[1].0, "consecutive places in the log");
    let before = group.state().borrow().clone();
    assert_eq!(before.applied, first[1].0, "the published state shows what was answered");
    let identity = group.identity().clone();
    assert!(identity.raft_id != 0 && before.leader_id == Some(identity.raft_id));
    group.stop().await;
    thread.ended().await.unwrap();

    let (group, _thread) = open(temp.path()).await;
    let after = group.state().borrow().clone();
    assert_eq!(after.state, before.state);
    assert!(after.epoch > before.epoch, "every leadership is a new epoch");
    assert_eq!(*group.identity(), identity);
    assert_eq!(propose(&group, &["c"]).await[0].1, 3);
    group.stop().await;
}

#[tokio::test]
async fn a_thousand_concurrent_proposals_are_applied_once_and_in_order() {
    let temp = tempfile::tempdir().unwrap();
    let (group, _thread) = open(temp.path()).await;
    let tasks: Vec<_> = (0..1000)
        .map(|n| {
            let group = group.clone();
            tokio::spawn(async move {
                let answer = group.propose(vec![format!("{n}a"), format!("{n}b")]).await.unwrap();
                // What one caller proposes together stands together.
                assert_eq!(answer[1].0, answer[0].0 + 1);
                (n, answer)
            })
        })
        .collect();
    let mut expected = BTreeMap::new();
    for task in tasks {
        let (n, answer) = task.await.unwrap();
        for ((index, _), suffix) in answer.into_iter().zip(["a", "b"]) {
            assert_eq!(expected.insert(index, format!("{n}{suffix}")), None);
        }
    }
    let expected: Vec<_> = expected.into_iter().collect();
    assert_eq!(group.state().borrow().state.applied, expected);
    assert!(expected.windows(2).all(|w| w[0].0 < w[1].0));
    group.stop().await;
    let (group, _thread) = open(temp.path()).await;
    assert_eq!(group.state().borrow().state.applied, expected);
    group.stop().await;
}

fn snapshot_files(dir: &Path) -> Vec<PathBuf> {
    std::fs::read_dir(dir.join("raft/snapshots")).unwrap().map(|e| e.unwrap().path()).collect()
}

#[tokio::test]
async fn restarting_reads_the_snapshot_and_the_log_behind_it() {
    let temp = tempfile::tempdir().unwrap();
    let settings = || Settings { snapshots: small_snapshots(), ..Settings::default() };
    let mut expected = Vec::new();
    for round in 0..4 {
        let (group, _thread) = open_with(temp.path(), settings()).await;
        assert_eq!(journal(&group), expected, "round {round}");
        for n in 0..150 {
            let command = format!("{round}/{n}");
            propose(&group, &[&command]).await;
            expected.push(command);
        }
        group.stop().await;
        let files = snapshot_files(temp.path());
        assert!(!files.is_empty(), "round {round}");
    }
    // The log itself no longer has the beginning: what came back came from a snapshot.
    let log =
        SledStore::open(SledKv::open(&temp.path().join("raft/log")).unwrap(), Bootstrap::alone).unwrap();
    assert!(log.first_index() > 300, "{}", log.first_index());
    assert!(log.load().snapshot.is_some());
}

#[tokio::test]
async fn a_damaged_snapshot_is_refused_with_a_way_out() {
    let temp = tempfile::tempdir().unwrap();
    let (group, _thread) =
        open_with(temp.path(), Settings { snapshots: small_snapshots(), ..Settings::default() }).await;
    for n in 0..250 {
        propose(&group, &[&n.to_string()]).await;
    }
    group.stop().await;
    for file in snapshot_files(temp.path()) {
        let mut bytes = std::fs::read(&file).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&file, bytes).unwrap();
    }
    let error = Group::open_with(temp.path(), Settings::default()).err().unwrap();
    assert!(
        matches!(error, OpenError::State(FatalError::Snapshot(SnapshotError::Corrupt { .. }))),
        "{error}"
    );
    assert!(error.to_string().contains("--data-dir"), "{error}");
}

#[tokio::test]
async fn one_directory_has_one_master() {
    let temp = tempfile::tempdir().unwrap();
    let (group, _thread) = open(temp.path()).await;
    let error = Group::open_with(temp.path(), Settings::default()).err().unwrap();
    let OpenError::DataDir(DataDirError::Locked { pid: Some(pid), .. }) = error else { panic!("{error}") };
    assert_eq!(pid, std::process::id());
    propose(&group, &["still works"]).await;
    group.stop().await;
    let (group, _thread) = open(temp.path()).await;
    assert_eq!(journal(&group), ["still works"]);
    group.stop().await;
}

#[tokio::test]
async fn commands_that_are_too_large_or_too_late_are_refused() {
    let temp = tempfile::tempdir().unwrap();
    let (group, thread) = open(temp.path()).await;
    let error = group.propose(vec!["x".repeat(MAX_COMMAND_BYTES)]).await.unwrap_err();
    assert!(matches!(error, ProposeError::TooLarge { .. }), "{error}");
    propose(&group, &[&"x".repeat(MAX_COMMAND_BYTES - 100)]).await;
    let late = group.clone();
    group.stop().await;
    thread.ended().await.unwrap();
    assert_eq!(late.propose(vec!["late".into()]).await, Err(ProposeError::Stopped));
}

#[tokio::test]
async fn dropping_the_last_handle_ends_the_thread() {
    let temp = tempfile::tempdir().unwrap();
    let (group, thread) = open(temp.path()).await;
    drop(group.clone());
    propose(&group, &["a"]).await;
    drop(group);
    tokio::time::timeout(DEADLINE, thread.ended()).await.unwrap().unwrap();
}

#[tokio::test]
async fn entries_of_another_version_end_the_process_with_a_reason() {
    /// Writes what [`Journal`] cannot read.
    #[derive(Debug, Clone, Default, Serialize, Deserialize)]
    struct Newer;
    impl StateMachine for Newer {
        type State = Self;
        type Command = BTreeMap<String, u32>;
        type Outcome = ();
        fn apply(_: &mut Self, _: u64, _: Self::Command) {}
    }
    let temp = tempfile::tempdir().unwrap();
    let (group, _thread) = Consensus::<Newer>::open_with(temp.path(), Settings::default()).unwrap();
    group.propose(vec![BTreeMap::new()]).await.unwrap();
    group.stop().await;

    let (_group, thread) = Group::open_with(temp.path(), Settings::default()).unwrap();
    let error = thread.ended().await.unwrap_err();
    assert!(matches!(error, FatalError::Command { .. }), "{error}");
    assert!(error.to_string().contains("another version"), "{error}");
}

/// A log whose writes fail from some point on.
struct Failing<L> {
    inner: L,
    writes_left: u32,
}

impl<L: LogStore> LogStore for Failing<L> {
    fn load(&self) -> Loaded {
        self.inner.load()
    }
    fn first_index(&self) -> u64 {
        self.inner.first_index()
    }
    fn last_index(&self) -> u64 {
        self.inner.last_index()
    }
    fn term(&self, index: u64) -> Result<u64, StoreError> {
        self.inner.term(index)
    }
    fn entries(
        &self,
        low: u64,
        high: u64,
        max: Option<u64>,
    ) -> Result<Vec<raft::eraftpb::Entry>, StoreError> {
        self.inner.entries(low, high, max)
    }
    fn write(&mut self, batch: Batch<'_>, durability: Durability) -> Result<(), StoreError> {
        match self.writes_left.checked_sub(1) {
            Some(left) => self.writes_left = left,
            None => {
                let source = std::io::ErrorKind::StorageFull.into();
                return Err(StoreError::Io { what: "cannot sync", path: "disk".into(), source });
            }
        }
        self.inner.write(batch, durability)
    }
}

#[tokio::test]
async fn a_failed_write_is_the_end_and_nothing_unwritten_is_answered() {
    let temp = tempfile::tempdir().unwrap();
    let snapshots = SnapshotDir::open(temp.path(), "c").unwrap();
    let log = MemoryStore::open(MemoryKv::new(&MemoryDisk::default()), Bootstrap::alone).unwrap();
    let log = Failing { inner: log, writes_left: 2 };
    let (group, thread) = Group::start(log, snapshots, Settings::default(), ()).unwrap();
    until(&group, |p| p.leader).await;
    propose(&group, &["written"]).await;
    assert_eq!(group.propose(vec!["not written".into()]).await, Err(ProposeError::Stopped));
    let error = thread.ended().await.unwrap_err();
    assert!(matches!(error, FatalError::Store(StoreError::Io { .. })), "{error}");
    assert_eq!(journal(&group), ["written"]);
}

#[tokio::test]
async fn a_stored_membership_survives_restart_and_replay() {
    let temp = tempfile::tempdir().unwrap();
    let (group, _thread) = open(temp.path()).await;
    propose(&group, &["a"]).await;
    group.change_membership(vec![MembershipStep::AddLearner(42)]).await.unwrap();
    propose(&group, &["b"]).await;
    group.stop().await;
    for _ in 0..2 {
        let (group, _thread) = open(temp.path()).await;
        assert_eq!(journal(&group), ["a", "b"]);
        group.stop().await;
    }
    let log =
        SledStore::open(SledKv::open(&temp.path().join("raft/log")).unwrap(), Bootstrap::alone).unwrap();
    assert_eq!(log.load().membership.conf_state.learners, [42]);
    assert!(log.load().membership.applied > BOOTSTRAP.index);
}

#[tokio::test]
async fn a_snapshot_can_be_asked_for() {
    let temp = tempfile::tempdir().unwrap();
    let (group, _thread) = open(temp.path()).await;
    let last = propose(&group, &["a", "b"]).await[1].0;
    let written = group.snapshot_now().await.unwrap();
    assert!(written.index >= last, "{written:?}");
    assert_eq!(group.snapshot_now().await.unwrap(), written, "nothing new to write");
    assert_eq!(snapshot_files(temp.path()).len(), 1);
    let mut members = group.members();
    let view = members.wait_for(|view| view.snapshot.is_some_and(|(at, _)| at == written));
    let view = tokio::time::timeout(DEADLINE, view).await.unwrap().unwrap().clone();
    let (_, written_ms) = view.snapshot.unwrap();
    let age = std::time::UNIX_EPOCH + Duration::from_millis(written_ms);
    assert!(age.elapsed().unwrap() < DEADLINE);
    group.stop().await;
    let (group, _thread) = open(temp.path()).await;
    assert_eq!(journal(&group), ["a", "b"]);
    assert_eq!(group.members().borrow().snapshot.unwrap().1, written_ms);
    group.stop().await;
}

#[tokio::test]
async fn the_view_of_a_lone_member_shows_what_it_has_applied() {
    let temp = tempfile::tempdir().unwrap();
    let (group, _thread) = open(temp.path()).await;
    let applied = group.propose(vec!["x".to_owned(); 100]).await.unwrap()[99].0;
    let mut members = group.members();
    let view = members.wait_for(|view| view.applied == applied);
    let view = tokio::time::timeout(DEADLINE, view).await.unwrap().unwrap().clone();
    assert!(view.quorum && view.leading && view.peers.is_empty());
    group.stop().await;
}

#[tokio::test]
async fn a_group_cannot_lose_its_last_voter() {
    let temp = tempfile::tempdir().unwrap();
    let (group, _thread) = open(temp.path()).await;
    let own = group.identity().raft_id;
    for steps in [vec![], vec![MembershipStep::Remove(own)], vec![MembershipStep::AddLearner(own)]] {
        let refused = group.change_membership(steps.clone()).await;
        assert!(matches!(refused, Err(ProposeError::InvalidChange(_))), "{steps:?}: {refused:?}");
    }
    propose(&group, &["still works"]).await;
    assert_eq!(group.transfer_leadership(None).await, Err(ProposeError::TransferFailed));
    assert_eq!(group.transfer_leadership(Some(own)).await, Ok(()));
    group.read_barrier().await.unwrap();
    group.stop().await;
}

/// A member of a lost group begins a new one with what it had.
#[tokio::test]
async fn a_new_cluster_can_be_forced() {
    let temp = tempfile::tempdir().unwrap();
    let mut storage = Storage::open(temp.path()).unwrap();
    assert!(storage.identity().unwrap().is_none());
    assert!(matches!(storage.force_new_cluster(), Err(OpenError::NothingToForce { .. })));
    drop(storage);

    let settings = || Settings { snapshots: small_snapshots(), ..Settings::default() };
    let (group, _thread) = open_with(temp.path(), settings()).await;
    for n in 0..150 {
        propose(&group, &[&n.to_string()]).await;
    }
    group.change_membership(vec![MembershipStep::AddLearner(42)]).await.unwrap();
    let lost = vec![MembershipStep::AddVoter(43)];
    group.change_membership(lost).await.unwrap();
    // From here on it is one of two, and the other does not exist: nothing is committed any more.
    let stranded = group.propose(vec!["stranded".to_owned()]).await;
    assert!(matches!(stranded, Err(ProposeError::LeadershipLost)), "{stranded:?}");
    let old = group.identity().clone();
    let before = group.state().borrow().clone();
    group.stop().await;

    let mut storage = Storage::open(temp.path()).unwrap();
    assert_eq!(storage.path(), temp.path());
    assert_eq!(storage.identity().unwrap().as_ref(), Some(&old));
    let first = storage.force_new_cluster().unwrap();
    let new = storage.force_new_cluster().unwrap();
    assert_eq!(storage.identity().unwrap().as_ref(), Some(&new));
    assert!(new.cluster_id != first.cluster_id && first.cluster_id != old.cluster_id);
    assert_eq!(new.raft_id, old.raft_id);
    let (group, _thread) = Group::open_storage(storage, Bootstrap::alone(), |_| settings()).unwrap();
    until(&group, |p| p.leader).await;
    assert_eq!(*group.identity(), new);
    let after = group.state().borrow().clone();
    assert!(after.epoch.0 > before.epoch.0 + 1_000_000, "workers obey the new cluster only");
    let commands = journal(&group);
    assert_eq!(commands[..150], (0..150).map(|n| n.to_string()).collect::<Vec<_>>());
    assert_eq!(commands[150..], ["stranded"], "what was in the log is now committed");
    let view = group.members().borrow().clone();
    assert_eq!(
        (view.voters.iter().copied().collect::<Vec<_>>(), view.learners.len()),
        (vec![new.raft_id], 0)
    );
    propose(&group, &["and on"]).await;
    group.stop().await;
}

/// Wherever the power goes while a cluster is forced, the directory belongs to the old cluster or to the new one, whole.
#[tokio::test]
async fn forcing_a_new_cluster_may_be_interrupted() {
    for interrupted_after_the_log in [false, true] {
        let temp = tempfile::tempdir().unwrap();
        let (group, _thread) = open(temp.path()).await;
        propose(&group, &["a"]).await;
        let position = group.snapshot_now().await.unwrap();
        let old = group.identity().clone();
        group.stop().await;
        {
            let snapshots = SnapshotDir::open(&temp.path().join("raft/snapshots"), &old.cluster_id).unwrap();
            let only = ConfState::from((vec![old.raft_id], vec![]));
            snapshots.stage_for("new", position, &only).unwrap();
            if interrupted_after_the_log {
                let kv = SledKv::open(&temp.path().join("raft/log")).unwrap();
                SledStore::open(kv, Bootstrap::alone).unwrap().force_new_cluster("new".to_owned()).unwrap();
            }
        }
        let (group, _thread) = open(temp.path()).await;
        let expected = if interrupted_after_the_log { "new" } else { &old.cluster_id };
        assert_eq!(group.identity().cluster_id, expected);
        assert_eq!(journal(&group), ["a"]);
        group.stop().await;
    }
}

/// Nodes without threads: their ticks are counted, not waited for.
mod without_a_clock {
    use super::super::node::Parts;
    use super::super::snapshots::Snapshot;
    use super::*;
    use raft::eraftpb::MessageType;
    use std::sync::atomic::{AtomicUsize, Ordering};

    #[derive(Clone, Default)]
    struct Sent(Arc<Mutex<Vec<Message>>>);

    impl Transport for Sent {
        fn send(&mut self, message: Message) -> Result<(), Unreachable> {
            self.0.lock().unwrap().push(message);
            Ok(())
        }
    }

    /// Member 1 of these.
    fn parts<P>(voters: Vec<u64>, snapshots: P, transport: Sent) -> Parts<Journal, MemoryStore, P, Sent> {
        let bootstrap = || Bootstrap::founders("c".to_owned(), 1, voters);
        Parts {
            log: MemoryStore::open(MemoryKv::new(&MemoryDisk::default()), bootstrap).unwrap(),
            snapshots,
            transport,
            watchdog: Watchdog::none(),
            failure: StorageFailure::default(),
            timing: RaftTiming { election_ticks: 10, ..RaftTiming::default() },
            policy: SnapshotPolicy::default(),
            writer: SnapshotWriter::Inline,
            election_timeout: Some(Box::new(|_| 16)),
        }
    }

    /// How many ticks a follower of 2 waits before it asks for votes, after what it is told.
    fn patience(told: Vec<Input<Journal>>) -> usize {
        let sent = Sent::default();
        let now = Instant::now();
        let parts = parts(vec![1, 2, 3], MemorySnapshots::default(), sent.clone());
        let (mut node, _views) = Node::new(parts, now).unwrap();
        let mut heartbeat = Message { from: 2, to: 1, term: 5, commit: 1, ..Default::default() };
        heartbeat.set_msg_type(MessageType::MsgHeartbeat);
        node.round(now, [Input::Message(heartbeat)], false).unwrap();
        node.round(now, told, false).unwrap();
        (1..100)
            .find(|_| {
                node.round(now, [], true).unwrap();
                sent.0.lock().unwrap().iter().any(|m| m.get_msg_type() == MessageType::MsgRequestPreVote)
            })
            .unwrap()
    }

    #[test]
    fn a_follower_that_lost_its_leaders_connection_waits_only_the_random_part() {
        assert_eq!(patience(vec![]), 16);
        assert_eq!(patience(vec![Input::ConnectionLost(3)]), 16, "that one does not lead");
        assert_eq!(patience(vec![Input::ConnectionLost(2)]), 6);
        assert_eq!(patience(vec![Input::ConnectionLost(2), Input::ConnectionLost(2)]), 6);
    }

    /// Takes no snapshot; counts the attempts.
    #[derive(Clone, Default)]
    struct FullDisk(Arc<AtomicUsize>);

    impl SnapshotStore for FullDisk {
        fn write<S: Serialize>(&self, at: Position, conf: &ConfState, _: &S) -> Result<(), SnapshotError> {
            self.write_received(at, conf, &[])
        }
        fn write_received(&self, at: Position, _: &ConfState, _: &[u8]) -> Result<(), SnapshotError> {
            self.0.fetch_add(1, Ordering::Relaxed);
            let source = std::io::ErrorKind::StorageFull.into();
            Err(SnapshotError::Write { path: self.file(at), source })
        }
        fn read(&self, at: Position) -> Result<Snapshot, SnapshotError> {
            Err(SnapshotError::Read { path: self.file(at), source: std::io::ErrorKind::NotFound.into() })
        }
        fn keep_only(&self, _: Position) {}
        fn written_ms(&self, _: Position) -> Option<u64> {
            None
        }
        fn file(&self, _: Position) -> PathBuf {
            PathBuf::from("full")
        }
    }

    #[test]
    fn a_snapshot_that_cannot_be_written_is_tried_again_after_a_pause_or_when_an_operator_asks() {
        let (disk, start) = (FullDisk::default(), Instant::now());
        let policy = SnapshotPolicy { every_entries: 1, ..SnapshotPolicy::default() };
        let parts = Parts { policy, ..parts(vec![1], disk.clone(), Sent::default()) };
        let (mut node, _views) = Node::new(parts, start).unwrap();
        let mut attempts_by = |seconds, inputs: Vec<Input<Journal>>| {
            node.round(start + Duration::from_secs(seconds), inputs, true).unwrap();
            disk.0.load(Ordering::Relaxed)
        };
        assert_eq!([0, 1, 59].map(|seconds| attempts_by(seconds, vec![])), [1, 1, 1]);
        assert_eq!([60, 61].map(|seconds| attempts_by(seconds, vec![])), [2, 2]);
        let (answer, mut answered) = oneshot::channel();
        assert_eq!(attempts_by(62, vec![Input::SnapshotNow(answer)]), 3);
        assert!(matches!(answered.try_recv(), Ok(Err(ProposeError::SnapshotFailed(_)))));
        assert_eq!([120, 122].map(|seconds| attempts_by(seconds, vec![])), [3, 4]);
    }
}
