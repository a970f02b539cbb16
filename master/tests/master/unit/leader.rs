use crate::small_cluster::{SmallCluster, spec, worker};
use firesteel_common::{ApplicationId, WorkerStatus};
use firesteel_master::cluster::Timing;
use firesteel_master::leader::*;
use firesteel_master::soft::{Soft, Usage};
use firesteel_master_core::{ClusterState, Command};
use std::time::{Duration, Instant};

const NOW_MS: u64 = 1_795_247_100_000;

/// One worker and one client-mode application.
fn cluster() -> (SmallCluster, ApplicationId) {
    let mut cluster = SmallCluster::with_worker(NOW_MS);
    let id = cluster.submit(spec(), NOW_MS);
    (cluster, id)
}

/// Who is overdue so many seconds after the start, as words; and the seconds to the next look.
fn at(state: &ClusterState, soft: &Soft, start: Instant, seconds: u64) -> (Vec<String>, Option<u64>) {
    let now = start + Duration::from_secs(seconds);
    let clock = Clock { now, leading_since: start, now_ms: NOW_MS + seconds * 1000 };
    let (commands, next) = overdue(state, soft, Timing::default(), clock);
    let words = commands.into_iter().map(|command| match command {
        Command::SetWorkerStatus { id, status, .. } => format!("{id} {status}"),
        Command::FinishApplication { message, .. } => message,
        other => panic!("{other:?}"),
    });
    (words.collect(), next.map(|at| (at - now).as_secs()))
}

#[test]
fn silence_counts_from_the_start_of_leadership() {
    let state = cluster().0.state;
    let (soft, start) = (Soft::new(), Instant::now());
    assert_eq!(at(&state, &soft, start, 14), (vec![], Some(1)));
    assert_eq!(at(&state, &soft, start, 15).0, ["worker-1 DEAD"]);
}

#[test]
fn a_heartbeat_puts_the_end_off_but_only_the_right_incarnations() {
    let state = cluster().0.state;
    let (soft, start) = (Soft::new(), Instant::now());
    let session = soft.attach_worker(&worker(), 1, start);
    soft.heartbeat(&session, Usage::default(), start + Duration::from_secs(10));
    assert_eq!(at(&state, &soft, start, 24), (vec![], Some(1)));
    assert_eq!(at(&state, &soft, start, 25).0, ["worker-1 DEAD"]);
    soft.attach_worker(&worker(), 2, start + Duration::from_secs(20));
    assert_eq!(at(&state, &soft, start, 15).0, ["worker-1 DEAD"], "not yet the one that is registered");
}

#[test]
fn a_client_mode_driver_may_be_late_once_and_away_for_a_while() {
    let (mut cluster, app) = cluster();
    let left =
        Command::SetWorkerStatus { id: worker(), incarnation: 1, status: WorkerStatus::Left, at_ms: NOW_MS };
    cluster.apply(left);
    let state = cluster.state;
    let (soft, start) = (Soft::new(), Instant::now());
    assert_eq!(at(&state, &soft, start, 59), (vec![], Some(1)));
    assert_eq!(
        at(&state, &soft, start, 60).0,
        ["the driver has not connected within 60 s of the submission"]
    );
    soft.attach_driver(&app);
    assert_eq!(at(&state, &soft, start, 600), (vec![], None));
    soft.detach_driver(&app, start + Duration::from_secs(600));
    assert_eq!(at(&state, &soft, start, 700), (vec![], Some(20)));
    assert_eq!(at(&state, &soft, start, 720).0, ["the driver has not been heard of for 120 s"]);
}
