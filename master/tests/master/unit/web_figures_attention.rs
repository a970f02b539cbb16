use crate::small_cluster::{SmallCluster, spec};
use firesteel_common::{ExecutorId, ExecutorState, ProcessEnd, ProcessId, Resources, WorkerStatus};
use firesteel_master::consensus::MembersView;
use firesteel_master::web::figures::attention::*;
use firesteel_master_core::{ClusterState, Command, Outcome, Reasons, apply};
use std::time::Instant;

fn items(state: &ClusterState, now_ms: u64) -> Vec<Item> {
    attention(state, &Reasons::of(state, now_ms), &MembersView::default(), Instant::now(), now_ms)
}

#[test]
fn lost_workers_are_urgent_for_an_hour_and_drained_ones_are_not() {
    let mut state = ClusterState::default();
    for (n, name) in ["worker-1", "worker-2"].into_iter().enumerate() {
        let register = Command::RegisterWorker {
            equipment: Default::default(),
            id: name.parse().unwrap(),
            incarnation: 1,
            host: "h".into(),
            port: n as u16 + 1,
            capacity: Resources::new(1, 1024),
            version: String::new(),
            ui_url: String::new(),
            axes: Default::default(),
            at_ms: 1,
        };
        assert_eq!(apply(&mut state, n as u64 + 1, register), Outcome::Ok);
    }
    assert_eq!(items(&state, 2), []);
    let id = "worker-1".parse().unwrap();
    let dead = Command::SetWorkerStatus { id, incarnation: 1, status: WorkerStatus::Dead, at_ms: 5 };
    assert_eq!(apply(&mut state, 3, dead), Outcome::Ok);
    let found = items(&state, 10);
    assert_eq!(found.len(), 1);
    assert!(found[0].urgent && found[0].text.contains("worker-1"), "{found:?}");
    assert_eq!(items(&state, 5 + RECENT_MS), []);
}

#[test]
fn a_worker_that_cannot_launch_is_named_with_its_reason() {
    let mut cluster = SmallCluster::with_worker(1);
    cluster.all_features();
    for urgent in [false, true] {
        let application = cluster.submit(spec(), 2);
        cluster.grant(2);
        let process = ProcessId::Executor(ExecutorId { application: application.clone(), number: 0 });
        let end = ProcessEnd::LaunchFailed { reason: "no space left on device\nand more".into() };
        cluster.apply(Command::ProcessEnded { process, state: ExecutorState::Failed, end, at_ms: 3 });
        let found = items(&cluster.state, 4);
        let text =
            format!("worker-1: {application}/executor-0 could not be started: no space left on device");
        assert!(found.iter().any(|item| item.text == text && item.urgent == urgent), "{found:?}");
    }
}
