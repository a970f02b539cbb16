//! Workers: registration, status, what could not be launched there.

use super::applications::driver_ended;
use super::processes::end_processes;
use crate::command::Rejection;
use crate::state::{ClusterState, LaunchFailure, Worker};
use firesteel_common::{ExecutorState, ProcessId, WorkerId, WorkerStatus};
use std::sync::Arc;

/// Dead and departed workers that are remembered.
pub const MAX_GONE_WORKERS: usize = 1000;

/// A worker that is known in the same life goes on with what it runs.
pub(super) fn register(state: &mut ClusterState, mut new: Worker) -> Result<(), Rejection> {
    match state.workers.get(&new.id) {
        Some(old) if old.incarnation == new.incarnation => {
            if !new.capacity.fits(old.used) {
                return Err(Rejection::CapacityBelowUse {
                    worker: new.id,
                    capacity: new.capacity,
                    used: old.used,
                });
            }
            // The same life: what it runs goes on, and it has been here since it first registered.
            new.used = old.used;
            new.live = old.live.clone();
            new.lent = old.lent.clone();
            // One that said goodbye, drained or not, begins anew.
            new.draining = old.draining && old.status != WorkerStatus::Left;
            new.python = old.python.clone();
            new.is_disk_full = old.is_disk_full;
            new.exclusions = old.exclusions.clone();
            new.registered_ms = old.registered_ms;
            new.launch_failure = old.launch_failure.clone();
            if old.is_alive() {
                new.status_changed_ms = old.status_changed_ms;
            }
        }
        Some(_) => lose_processes(state, &new.id, "was restarted", new.registered_ms),
        None => {}
    }
    state.workers.insert(new.id.clone(), Arc::new(new));
    Ok(())
}

pub(super) fn set_status(
    state: &mut ClusterState,
    id: WorkerId,
    incarnation: u64,
    status: WorkerStatus,
    at_ms: u64,
) -> Result<(), Rejection> {
    let worker = state.workers.get_mut(&id).ok_or_else(|| Rejection::NoSuchWorker(id.clone()))?;
    if worker.incarnation != incarnation {
        return Err(Rejection::OtherIncarnation(id));
    }
    match (worker.status, status) {
        (old, new) if old == new => return Err(Rejection::StatusUnchanged(id)),
        // One that said goodbye comes back by registering, not by a late heartbeat.
        (WorkerStatus::Left, _) => return Err(Rejection::WorkerNotAlive(id)),
        _ => {}
    }
    let worker = Arc::make_mut(worker);
    worker.status = status;
    worker.status_changed_ms = at_ms;
    match status {
        WorkerStatus::Alive => {}
        WorkerStatus::Dead => lose_processes(state, &id, "was lost", at_ms),
        WorkerStatus::Left => lose_processes(state, &id, "was stopped", at_ms),
    }
    forget_gone_workers(state);
    Ok(())
}

pub(super) fn set_draining(
    state: &mut ClusterState,
    id: WorkerId,
    incarnation: u64,
    draining: bool,
) -> Result<(), Rejection> {
    let worker = state.workers.get_mut(&id).ok_or_else(|| Rejection::NoSuchWorker(id.clone()))?;
    if worker.incarnation != incarnation {
        return Err(Rejection::OtherIncarnation(id));
    }
    if worker.status == WorkerStatus::Left {
        return Err(Rejection::WorkerNotAlive(id));
    }
    if worker.draining == draining {
        return Err(Rejection::StatusUnchanged(id));
    }
    Arc::make_mut(worker).draining = draining;
    Ok(())
}

fn forget_gone_workers(state: &mut ClusterState) {
    let mut gone: Vec<_> = state
        .workers
        .values()
        .filter(|w| !w.is_alive())
        .map(|w| (w.status_changed_ms, w.id.clone()))
        .collect();
    if gone.len() > MAX_GONE_WORKERS {
        gone.sort();
        for (_, id) in &gone[..gone.len() - MAX_GONE_WORKERS] {
            state.workers.remove(id);
        }
    }
}

/// The processes of a worker are gone with it.
fn lose_processes(state: &mut ClusterState, worker: &WorkerId, how: &str, at_ms: u64) {
    let Some(lost) = state.workers.get(worker).map(|w| w.live.clone()) else { return };
    end_processes(state, &lost, ExecutorState::Lost, &format!("its worker {worker} {how}"), at_ms);
    for process in lost {
        if let ProcessId::Driver { application, .. } = process {
            let Some(spec) = state.applications.get(&application).map(|app| &app.spec) else { continue };
            let (subject, again) = (spec.kind.subject(), spec.supervise);
            let message = format!("the {subject}'s worker {worker} {how}");
            driver_ended(state, &application, message, again, at_ms);
        }
    }
}

/// Notes with its worker that a process could not be started there. Whether that is news: of what was granted before the last
/// failure was known, all fail for the same reason.
pub(super) fn note_launch_failure(
    state: &mut ClusterState,
    index: u64,
    id: &ProcessId,
    message: &str,
    at_ms: u64,
) -> bool {
    let Some(process) = state.process(id).cloned() else { return true };
    let Some(worker) = state.workers.get_mut(&process.worker).map(Arc::make_mut) else { return true };
    let before = worker.launch_failure.take();
    let is_general =
        before.as_ref().is_some_and(|b| b.is_general || b.process.application() != id.application());
    let known = before.filter(|before| process.grant_index < before.index);
    let is_news = known.is_none();
    let new = || LaunchFailure { process: id.clone(), index, at_ms, message: message.to_owned(), is_general };
    worker.launch_failure = Some(LaunchFailure { is_general, ..known.unwrap_or_else(new) });
    is_news
}
