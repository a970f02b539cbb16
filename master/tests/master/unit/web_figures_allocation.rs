use crate::small_cluster::{SmallCluster, spec};
use firesteel_common::{
    ApplicationSpec, ExecutorCount, ExecutorId, ExecutorState, ProcessEnd, ProcessId, Resources,
};
use firesteel_master::web::figures::allocation::*;
use firesteel_master_core::Command;

/// 2026-11-21 12:00 UTC.
const NOON: u64 = 1_795_262_400_000;

#[test]
fn what_ran_at_one_time_counts() {
    let mut cluster = SmallCluster::with_worker(NOON);
    let two = ExecutorCount::Exactly(2);
    let id =
        cluster.submit(ApplicationSpec { executor: Resources::new(2, 1024), executors: two, ..spec() }, NOON);
    cluster.grant(NOON);
    let process = ProcessId::Executor(ExecutorId { application: id.clone(), number: 0 });
    let (state, end) = (ExecutorState::Exited, ProcessEnd::Exited { code: 0 });
    cluster.apply(Command::ProcessEnded { process, state, end, at_ms: NOON + 1000 });
    let app = cluster.state.application(&id).unwrap();
    assert_eq!(peak_cores(app), 4);
    let by_minute = peak_cores_by_minute(std::iter::once(&**app), NOON + 2 * MINUTE_MS, 4);
    assert_eq!(by_minute, [0, 4, 2, 2]);
}
