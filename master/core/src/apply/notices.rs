//! Executors that are asked to go, and workers that applications move out of.

use super::active;
use super::processes::{check_live, end_processes};
use crate::command::Rejection;
use crate::process::Notice;
use crate::state::ClusterState;
use firesteel_common::{ApplicationId, ExecutorId, ExecutorState, ProcessId, WorkerId};
use std::sync::Arc;

pub(super) fn give(
    state: &mut ClusterState,
    application: ApplicationId,
    number: u32,
    notice: Notice,
) -> Result<(), Rejection> {
    // Another executor may have ended since the scheduler looked.
    if crate::scheduler::spare(active(state, &application)?) == 0 && notice != Notice::Drain {
        return Err(Rejection::NothingToSpare(application));
    }
    let id = ProcessId::Executor(ExecutorId { application, number });
    if check_live(state, &id)?.notice.is_some() {
        return Err(Rejection::Outdated);
    }
    if let Notice::Preemption { for_application, until_ms, .. } = &notice
        && let Some(taker) = state.applications.get_mut(for_application)
    {
        Arc::make_mut(taker).preempts_until_ms = Some(*until_ms);
    }
    if let Some(app) = state.applications.get_mut(id.application()) {
        Arc::make_mut(app).executors.change(number, |executor| executor.notice = Some(Box::new(notice)));
    }
    Ok(())
}

pub(super) fn evict(
    state: &mut ClusterState,
    application: ApplicationId,
    number: u32,
    at_ms: u64,
) -> Result<(), Rejection> {
    let id = ProcessId::Executor(ExecutorId { application, number });
    let why = check_live(state, &id)?.notice.as_ref().ok_or(Rejection::Outdated)?.in_words();
    end_processes(state, [&id], ExecutorState::Killed, &why, at_ms);
    Ok(())
}

pub(super) fn vacate(
    state: &mut ClusterState,
    application: &ApplicationId,
    worker: &WorkerId,
) -> Result<(), Rejection> {
    let there =
        || active(state, application).map(|app| app.executors.iter().filter(|(_, e)| e.worker == *worker));
    if there()?.any(|(_, executor)| executor.is_live()) {
        return Err(Rejection::Outdated);
    }
    let numbers: Vec<u32> = there()?.map(|(number, _)| *number).collect();
    if let Some(app) = state.applications.get_mut(application).map(Arc::make_mut) {
        for number in numbers {
            app.executors.change(number, |executor| executor.is_vacated = true);
        }
    }
    Ok(())
}
