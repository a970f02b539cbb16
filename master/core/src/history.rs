//! Ended applications: their records, and when they are forgotten.

use crate::apply::MAX_FINISHED_APPLICATIONS;
use crate::command::Rejection;
use crate::state::{ClusterState, QUEUES_LEVEL, Record};
use firesteel_common::ApplicationId;
use firesteel_common::queues::lineage;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The state has the executors of the applications that ended last, up to so many. Those of the others are in their records alone.
const MAX_EXECUTORS_OF_ENDED: usize = 20_000;

/// How much of the history is kept. What exceeds any of the bounds is forgotten, the applications that ended first before others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HistoryBounds {
    /// At most [`MAX_FINISHED_APPLICATIONS`], which holds in any case.
    pub applications: usize,
    /// Since its end.
    pub age_ms: u64,
    /// Of all records together.
    pub bytes: u64,
}

impl Default for HistoryBounds {
    fn default() -> Self {
        Self { applications: MAX_FINISHED_APPLICATIONS, age_ms: 90 * 86_400_000, bytes: 1 << 30 }
    }
}

/// The ended applications that the leader shall have forgotten now.
pub fn history_excess(state: &ClusterState, bounds: HistoryBounds, now_ms: u64) -> Vec<ApplicationId> {
    let (mut kept, mut bytes) = (0, 0u64);
    let mut full = false;
    let mut excess = Vec::new();
    let mut kept_of: BTreeMap<&str, u32> = BTreeMap::new();
    for app in state.finished() {
        let age_ms = now_ms.saturating_sub(app.ended_ms.unwrap_or(now_ms));
        let refuses = |queue| {
            let rules = state.queue(queue);
            rules.keep_days.is_some_and(|days| age_ms > u64::from(days) * 86_400_000)
                || rules
                    .keep_applications
                    .is_some_and(|most| kept_of.get(queue).copied().unwrap_or(0) >= most)
        };
        if lineage(app.queue()).any(refuses) {
            excess.push(app.id.clone());
            continue;
        }
        lineage(app.queue()).for_each(|queue| *kept_of.entry(queue).or_default() += 1);
        kept += 1;
        bytes = bytes.saturating_add(app.record.as_ref().map_or(0, |record| record.bytes));
        // Once one has no place, none before it has.
        full |= kept > bounds.applications || bytes > bounds.bytes;
        if full || age_ms > bounds.age_ms {
            excess.push(app.id.clone());
        }
    }
    excess
}

pub(crate) fn record(
    state: &mut ClusterState,
    id: ApplicationId,
    sha256: String,
    bytes: u64,
) -> Result<(), Rejection> {
    let app = state.applications.get_mut(&id).ok_or_else(|| Rejection::NoSuchApplication(id.clone()))?;
    if !app.state.is_final() {
        return Err(Rejection::NotEnded(id));
    }
    if app.record.is_some() {
        return Err(Rejection::Recorded(id));
    }
    Arc::make_mut(app).record = Some(Record { sha256, bytes });
    if state.feature_level >= QUEUES_LEVEL {
        forget_old_executors(state);
    }
    Ok(())
}

fn forget_old_executors(state: &mut ClusterState) {
    let mut executors = 0;
    for id in state.finished.values().rev() {
        let Some(app) = state.applications.get_mut(id) else { continue };
        executors += app.executors.len();
        if executors > MAX_EXECUTORS_OF_ENDED && app.record.is_some() && !app.executors.is_empty() {
            let app = Arc::make_mut(app);
            for executor in std::mem::take(&mut app.executors).values() {
                crate::usage::add(&mut app.spent_before, executor, 0);
            }
        }
    }
}

/// Those that are active or unknown are passed over.
///
/// # Errors
/// None of them could be forgotten.
pub(crate) fn forget(state: &mut ClusterState, ids: &[ApplicationId]) -> Result<(), Rejection> {
    let before = state.finished.len();
    let ends: Vec<u64> =
        state.finished.iter().filter(|(_, id)| ids.contains(id)).map(|(end, _)| *end).collect();
    for end in ends {
        forget_end(state, end);
    }
    match ids.first() {
        Some(first) if state.finished.len() == before => match state.applications.get(first) {
            Some(app) => Err(Rejection::NotEnded(app.id.clone())),
            None => Err(Rejection::NoSuchApplication(first.clone())),
        },
        _ => Ok(()),
    }
}

/// Forgets the application that was the `end`th to end. A repetition of its submission is too old from now on.
pub(crate) fn forget_end(state: &mut ClusterState, end: u64) {
    let Some(app) = state.finished.remove(&end).and_then(|id| state.applications.remove(&id)) else { return };
    if state.feature_level >= QUEUES_LEVEL {
        state.bill.close(&app);
    }
    if !app.key.is_empty() {
        state.keys.remove(&app.key);
        state.forgotten_index = state.forgotten_index.max(app.submitted_index);
    }
}
