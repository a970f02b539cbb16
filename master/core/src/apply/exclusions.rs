//! Workers that an application leaves out.

use super::active;
use crate::command::Rejection;
use crate::process::Notice;
use crate::state::{ClusterState, Exclusion};
use firesteel_common::{ApplicationId, WorkerId};
use std::sync::Arc;

/// A worker remembers so many; those go first that end first.
const EXCLUSIONS_MAX: usize = 64;

pub(super) fn set(
    state: &mut ClusterState,
    application: ApplicationId,
    id: WorkerId,
    exclusion: Option<Exclusion>,
    at_ms: u64,
) -> Result<(), Rejection> {
    let there = active(state, &application)?.live_executors().filter(|(_, executor)| executor.worker == id);
    let staying =
        Vec::from_iter(there.filter(|(_, executor)| executor.notice.is_none()).map(|(number, _)| number));
    let worker = state.workers.get_mut(&id).ok_or(Rejection::NoSuchWorker(id))?;
    let exclusions = &mut Arc::make_mut(worker).exclusions;
    exclusions.retain(|other, known| *other != application && known.holds_at(at_ms));
    let Some(exclusion) = exclusion else { return Ok(()) };

    if exclusions.len() >= EXCLUSIONS_MAX {
        let first_to_end =
            exclusions.iter().min_by_key(|(_, known)| known.until_ms).map(|(id, _)| id.clone());
        exclusions.retain(|other, _| Some(other) != first_to_end.as_ref());
    }
    exclusions.insert(application.clone(), exclusion);
    if let Some(app) = state.applications.get_mut(&application).map(Arc::make_mut) {
        for number in staying {
            app.executors.change(number, |executor| executor.notice = Some(Box::new(Notice::Exclusion)));
        }
    }
    Ok(())
}
