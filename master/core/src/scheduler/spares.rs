//! What a driver is told of the room beside its executors.

use crate::state::{Application, ClusterState, Worker};
use firesteel_common::settings::LABELS;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A worker on another host that has room for one of its executors. `None` also if these run on several hosts already,
/// which its driver can compare with each other.
///
/// This is asked for each update to a driver, so it is only an estimate. A driver that gets no executors elsewhere goes back.
pub fn spare_worker<'a>(state: &'a ClusterState, app: &Application, now_ms: u64) -> Option<&'a Arc<Worker>> {
    let workers = app.live_executors().filter_map(|(_, executor)| state.worker(&executor.worker));
    let hosts = BTreeSet::from_iter(workers.map(|worker| &worker.host));
    let host = *hosts.first().filter(|_| hosts.len() == 1)?;

    let axes = Vec::from_iter(app.spec.required_axes());
    let selector = app.spec.said(&LABELS);
    state.alive_workers().find(|worker| {
        worker.host != *host
            && worker.takes_work()
            && worker.free().fits(app.spec.executor)
            && !worker.exclusions_at(now_ms).any(|(by, _)| *by == app.id)
            && worker.isolates(&axes)
            && (selector.is_empty() || worker.equipment.satisfies(selector))
    })
}

/// Whether it would get no further executor by asking: none fits anywhere, and nobody else has one to give back.
pub fn has_whole_cluster(state: &ClusterState, app: &Application) -> bool {
    !state.grows_on_demand()
        && state.active().all(|other| other.id == app.id || other.live_executors().next().is_none())
        && !state.alive_workers().any(|worker| worker.takes_work() && worker.free().fits(app.spec.executor))
}
