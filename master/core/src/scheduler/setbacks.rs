//! What failures put off: the next driver, the next executor, and workers that could not launch something or are excluded.

use crate::apply::{DRIVER_RETRY_MAX_MS, RETRY_MAX_MS};
use crate::state::{Application, ClusterState};
use firesteel_common::exclusion::ExclusionReason;
use firesteel_common::{ApplicationId, WorkerId};
use std::collections::BTreeMap;

/// So long an application avoids a worker on which a process of its own could not come up, and all do where that has happened to
/// several in a row. Then it is tried again.
const AVOIDED_MS: u64 = 60_000;

/// Why a worker is avoided.
#[derive(Debug, Clone, Copy)]
pub(super) struct Setback<'a> {
    pub why: Fault<'a>,
    pub until_ms: u64,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Fault<'a> {
    DiskFull,
    /// In words that follow a process's name.
    FailedLaunch(&'a str),
    Excluded(ExclusionReason),
}

/// The workers that everybody avoids now, and those that single applications have excluded.
#[derive(Debug)]
pub(super) struct Setbacks<'a> {
    general: BTreeMap<&'a WorkerId, Setback<'a>>,
    excluded: BTreeMap<&'a ApplicationId, Vec<(&'a WorkerId, Setback<'a>)>>,
    now_ms: u64,
}

impl<'a> Setbacks<'a> {
    pub fn of(state: &'a ClusterState, now_ms: u64) -> Self {
        let general = state.alive_workers().filter_map(|worker| {
            if worker.is_disk_full {
                return Some((
                    &worker.id,
                    Setback { why: Fault::DiskFull, until_ms: now_ms.saturating_add(AVOIDED_MS) },
                ));
            }

            let failure = worker.launch_failure.as_ref().filter(|failure| failure.is_general)?;
            let until_ms = avoided_until(failure.at_ms, now_ms)?;
            Some((&worker.id, Setback { why: Fault::FailedLaunch(&failure.message), until_ms }))
        });

        let mut excluded = BTreeMap::<_, Vec<_>>::new();
        for worker in state.alive_workers() {
            for (application, exclusion) in worker.exclusions_at(now_ms) {
                let setback =
                    Setback { why: Fault::Excluded(exclusion.reason), until_ms: exclusion.until_ms };
                excluded.entry(application).or_default().push((&worker.id, setback));
            }
        }
        Self { general: general.collect(), excluded, now_ms }
    }

    /// The workers that the application avoids.
    pub fn for_application(&self, app: &'a Application) -> BTreeMap<&'a WorkerId, Setback<'a>> {
        let mut avoided = self.general.clone();
        avoided.extend(self.excluded.get(&app.id).into_iter().flatten().copied());
        for (worker, process) in app.failed_launches() {
            if let Some(until_ms) = process.ended_ms.and_then(|at_ms| avoided_until(at_ms, self.now_ms)) {
                avoided.insert(worker, Setback { why: Fault::FailedLaunch(&process.message), until_ms });
            }
        }
        avoided
    }
}

fn avoided_until(failed_ms: u64, now_ms: u64) -> Option<u64> {
    pending(failed_ms.saturating_add(AVOIDED_MS), now_ms, AVOIDED_MS)
}

/// Until when the application's next driver is put off.
pub(super) fn next_driver_ms(app: &Application, now_ms: u64) -> Option<u64> {
    app.awaits_next_driver().then(|| pending(app.driver_retry_at_ms, now_ms, DRIVER_RETRY_MAX_MS)).flatten()
}

/// Until when the application's next executor is put off.
pub(super) fn next_executor_ms(app: &Application, now_ms: u64) -> Option<u64> {
    pending(app.retry_at_ms, now_ms, RETRY_MAX_MS)
}

/// The end of a delay of at most `max_ms` that has not run out. One that would last much longer was set by a leader whose
/// clock was ahead: nobody shall wait for the difference.
pub(crate) fn pending(end_ms: u64, now_ms: u64, max_ms: u64) -> Option<u64> {
    (end_ms > now_ms && end_ms - now_ms <= 2 * max_ms).then_some(end_ms)
}
