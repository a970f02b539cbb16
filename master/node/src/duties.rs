//! What a master does without being asked.

use crate::cluster::Cluster;
use crate::formation::Plan;
use crate::peers::addresses::Addresses;
use crate::{
    always, billing, disks, dispatch, history, leader, membership, peers, queues, sessions, standing,
    tidying, traces,
};
use firesteel_master_core::{Command, HistoryBounds};
use firesteel_telemetry::traces::{Sending, Traces};
use std::path::PathBuf;
use tokio::task::JoinSet;

/// Starts each duty as a task; they end when the master stops. Futures are compiled where they are spawned: here, and not with the pages.
pub fn start(
    tasks: &mut JoinSet<()>,
    cluster: &Cluster,
    (own, plan): (Addresses, Plan),
    history: HistoryBounds,
    event_log_dir: Option<PathBuf>,
    first_queues: Vec<Command>,
    traces: Option<(Traces, Sending)>,
) {
    tasks.spawn(membership::announce(cluster.clone(), own, plan));
    tasks.spawn(membership::lead(cluster.clone()));
    tasks.spawn(peers::artifacts::keep_complete(cluster.clone()));
    tasks.spawn(leader::run(cluster.clone()));
    tasks.spawn(dispatch::run(cluster.clone()));
    tasks.spawn(standing::run(cluster.clone()));
    tasks.spawn(always::run(cluster.clone()));
    tasks.spawn(sessions::leader::run(cluster.clone()));
    tasks.spawn(billing::run(cluster.clone()));
    cluster.set_seeding(!first_queues.is_empty());
    tasks.spawn(queues::seed(cluster.clone(), first_queues));
    tasks.spawn(disks::run(cluster.clone()));
    tasks.spawn(tidying::run(cluster.clone()));
    tasks.spawn(history::keeper::keep(cluster.clone(), history));
    if let Some(directory) = event_log_dir {
        tasks.spawn(history::export::export_all(cluster.clone(), directory));
    }
    if let Some((traces, sending)) = traces {
        tasks.spawn(traces::tell(cluster.clone(), traces, sending));
    }
}
