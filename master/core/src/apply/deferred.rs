//! Applications that wait for a time or for each other, and their time limits, which count from the end of that wait.

use crate::command::Rejection;
use crate::state::{ClusterState, QUEUES_LEVEL, TimeLimit};
use firesteel_common::settings::{START_AFTER, START_AT};
use firesteel_common::{ApplicationId, ApplicationSpec, ApplicationState, DeployMode};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The time and the active applications that a submission waits for.
pub(super) fn awaited(
    state: &ClusterState,
    spec: &ApplicationSpec,
) -> Result<(Option<u64>, BTreeSet<ApplicationId>), Rejection> {
    let mut after = BTreeSet::new();
    if state.feature_level < QUEUES_LEVEL || spec.deploy_mode == DeployMode::Client {
        return Ok((None, after));
    }
    for text in spec.said(&START_AFTER).split(',').map(str::trim).filter(|text| !text.is_empty()) {
        let before = state
            .find_application(text)
            .map_err(|error| Rejection::InvalidSpec(format!("--after: {error}")))?;
        match before.state {
            ApplicationState::Finished => {}
            ended if ended.is_final() => return Err(Rejection::AfterFailure(before.id.clone())),
            _ => drop(after.insert(before.id.clone())),
        }
    }
    Ok((spec.said(&START_AT).parse().ok(), after))
}

/// Lets those go on that have waited for an application that has just ended. Returns them if they have waited in vain.
pub(super) fn release_followers(
    state: &mut ClusterState,
    id: &ApplicationId,
    at_ms: u64,
) -> BTreeSet<ApplicationId> {
    let Some(app) = state.applications.get_mut(id).map(Arc::make_mut) else { return BTreeSet::new() };
    let followers = std::mem::take(&mut app.followers);
    if app.state != ApplicationState::Finished {
        return followers;
    }
    for follower in followers {
        let Some(follower) = state.applications.get_mut(&follower).map(Arc::make_mut) else { continue };
        follower.after.remove(id);
        if let Some(limit) = &mut follower.time_limit {
            limit.deadline_ms = limit.deadline_ms.max(at_ms.saturating_add(limit.timeout_ms));
        }
    }
    BTreeSet::new()
}

pub(crate) fn limit(
    state: &mut ClusterState,
    id: ApplicationId,
    timeout_ms: u64,
    at_ms: u64,
) -> Result<(), Rejection> {
    let app = Arc::make_mut(state.applications.get_mut(&id).ok_or(Rejection::NoSuchApplication(id))?);
    let deadline_ms = at_ms.max(app.not_before_ms.unwrap_or(0)).saturating_add(timeout_ms);
    app.time_limit.get_or_insert(TimeLimit { timeout_ms, deadline_ms });
    Ok(())
}
