//! How far a commit is, for those that take long: a database builds indexes after the last task has ended.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

/// A shorter look at a phase says too little about its pace.
const SHORTEST_SAMPLE: Duration = Duration::from_secs(1);

/// A [`Committer`](super::Committer) reports here, and the driver reads. All clones share one state.
#[derive(Debug, Clone, Default)]
pub struct CommitProgress(Arc<Mutex<Option<Reported>>>);

/// What a committer has last reported.
#[derive(Debug, Clone, PartialEq)]
pub struct CommitPhase {
    pub name: String,
    /// From 0 to 1.
    pub fraction: Option<f64>,
    /// Of this phase, at its pace so far.
    pub remaining: Option<Duration>,
}

#[derive(Debug)]
struct Reported {
    phase: CommitPhase,
    /// The fraction from which the pace is measured, and when it was reported.
    first: Option<(Instant, f64)>,
}

impl CommitProgress {
    /// `phase` is shown to users, such as "building indexes". `fraction` is the share of that phase that is done, from 0 to 1.
    pub fn report(&self, phase: &str, fraction: Option<f64>) {
        self.report_at(Instant::now(), phase, fraction);
    }

    /// As [`Self::report`], with the caller's clock.
    pub fn report_at(&self, now: Instant, phase: &str, fraction: Option<f64>) {
        let fraction = fraction.filter(|done| done.is_finite()).map(|done| done.clamp(0.0, 1.0));
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        // A fraction that falls belongs to another piece of work, such as the next index.
        let first = state
            .take()
            .filter(|last| last.phase.name == phase && last.phase.fraction <= fraction)
            .and_then(|last| last.first)
            .or(fraction.map(|done| (now, done)));
        let remaining = first.zip(fraction).and_then(|((since, from), done)| {
            let sample = now.saturating_duration_since(since);
            if sample < SHORTEST_SAMPLE || done <= from {
                return None;
            }
            Duration::try_from_secs_f64(sample.as_secs_f64() * (1.0 - done) / (done - from)).ok()
        });
        *state = Some(Reported { phase: CommitPhase { name: phase.to_owned(), fraction, remaining }, first });
    }

    /// `None` until the first report.
    pub fn phase(&self) -> Option<CommitPhase> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map(|last| last.phase.clone())
    }
}
