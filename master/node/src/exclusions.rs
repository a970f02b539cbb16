//! What a driver says of the workers that it leaves out, against what the state says. Pure.

use firesteel_common::exclusion::{EXCLUSION_SECONDS_MAX, ExclusionReason};
use firesteel_master_core::{
    Application, ClusterState, Command, EXCLUSIONS_LEVEL, Exclusion, Worker, shuffle_workers,
};
use firesteel_proto::v1;

/// The commands that bring the state up to date. An application can only speak of workers that it has run on.
pub fn commands(
    state: &ClusterState,
    app: &Application,
    told: &[v1::ExcludedWorker],
    at_ms: u64,
) -> Vec<Command> {
    if state.feature_level() < EXCLUSIONS_LEVEL {
        return Vec::new();
    }
    let command = |worker: &Worker| {
        let wanted = told.iter().find(|told| told.worker_id == worker.id.as_str()).and_then(|told| {
            let until_ms = at_ms + u64::from(told.seconds.min(EXCLUSION_SECONDS_MAX)) * 1000;
            Some(Exclusion { reason: ExclusionReason::of_code(&told.reason)?, until_ms })
        });
        let known = worker.exclusions.get(&app.id).filter(|known| known.holds_at(at_ms));
        (wanted.is_some() != known.is_some()).then(|| Command::SetExclusion {
            application: app.id.clone(),
            worker: worker.id.clone(),
            exclusion: wanted,
            at_ms,
        })
    };
    shuffle_workers(app).into_iter().filter_map(|id| command(state.worker(id)?)).collect()
}

pub fn of_worker(worker: &Worker, now_ms: u64) -> Vec<v1::WorkerExclusion> {
    let told = worker.exclusions_at(now_ms).map(|(application, exclusion)| v1::WorkerExclusion {
        application_id: application.to_string(),
        reason: exclusion.reason.code().to_owned(),
        until_ms: exclusion.until_ms,
    });
    told.collect()
}
