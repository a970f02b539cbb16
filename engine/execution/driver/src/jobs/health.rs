//! Which host is at fault when tasks fail, or cannot reach workers that the driver reaches. Pure.
//!
//! A failed fetch has two ends, and either may be the cause. The host that such failures have in common is the one to leave out.
//! Failures of one pair alone do not tell, so a third host tries both ends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// An older failure says nothing about the network of now.
const MEMORY: Duration = Duration::from_secs(300);
/// If a third host reaches both ends, either will do, once it has happened so often.
const FAILURES_OF_A_PAIR_MAX: u32 = 3;
/// A single failed task may be chance.
const FAILED_TASKS_MAX: u32 = 2;

/// A task on the worker `reader` has got no answer from the worker `source`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cut {
    pub reader: String,
    pub source: String,
}

/// Where the attempts of one stage have ended.
#[derive(Debug, Default)]
pub struct Trials {
    failures: BTreeMap<String, u32>,
    pub passed_on: BTreeSet<String>,
}

impl Trials {
    pub fn failed_on(&mut self, worker: String) {
        *self.failures.entry(worker).or_default() += 1;
    }
}

/// The worker to blame for cuts that were all found at once. Of a single pair either end will do.
pub fn common_end(cuts: &[Cut], now: Instant) -> Option<String> {
    let mut health = HealthTracker::default();
    let blamed = cuts.iter().find_map(|cut| health.note(cut, now));
    blamed.or_else(|| Some(cuts.first()?.source.clone()))
}

/// Whether the hosts that cannot do something lack what most others have. If not, the statement is at fault.
pub fn are_exceptions<'a>(
    failing: impl Iterator<Item = &'a str>,
    all: impl Iterator<Item = &'a str>,
) -> bool {
    2 * BTreeSet::from_iter(failing).len() < BTreeSet::from_iter(all).len()
}

#[derive(Debug, Clone, Copy)]
struct Failures {
    count: u32,
    last: Instant,
}

/// Of all the application's queries.
#[derive(Debug, Default)]
pub struct HealthTracker {
    cuts: BTreeMap<Cut, Failures>,
    failed_tasks: BTreeMap<String, Failures>,
}

impl HealthTracker {
    /// Returns the worker to blame. Its failures are explained by that, and count against nobody else.
    pub fn note(&mut self, cut: &Cut, now: Instant) -> Option<String> {
        self.cuts.retain(|_, failures| now.saturating_duration_since(failures.last) < MEMORY);
        let count = self.cuts.get(cut).map_or(0, |failures| failures.count) + 1;
        self.cuts.insert(cut.clone(), Failures { count, last: now });

        let worker = [&cut.source, &cut.reader].into_iter().find(|end| self.peers(end) > 1)?;
        Some(self.blame(worker))
    }

    /// A third host has tried the ends of a cut that was noted, and has found these further cuts. Returns the worker to blame.
    pub fn note_probe(&mut self, cut: &Cut, found: &[Cut], now: Instant) -> Option<String> {
        // Without an entry, one end has been blamed meanwhile.
        let count = self.cuts.get(cut)?.count;
        match found.first() {
            Some(further) => self.note(further, now),
            None => (count >= FAILURES_OF_A_PAIR_MAX).then(|| self.blame(&cut.source)),
        }
    }

    fn blame(&mut self, worker: &str) -> String {
        self.cuts.retain(|cut, _| cut.reader != worker && cut.source != worker);
        worker.to_owned()
    }

    /// Of a stage that has finished, so that its code is not at fault. Returns the workers that lack what the others have: all of the
    /// stage's attempts have failed there.
    pub fn note_stage(&mut self, trials: Trials, now: Instant) -> Vec<String> {
        self.failed_tasks.retain(|_, failures| now.saturating_duration_since(failures.last) < MEMORY);
        for (worker, count) in
            trials.failures.into_iter().filter(|(worker, _)| !trials.passed_on.contains(worker))
        {
            let count = count + self.failed_tasks.get(&worker).map_or(0, |failures| failures.count);
            self.failed_tasks.insert(worker, Failures { count, last: now });
        }
        let blamed = self.failed_tasks.extract_if(.., |_, failures| failures.count >= FAILED_TASKS_MAX);
        blamed.map(|(worker, _)| worker).collect()
    }

    /// From how many others the worker is cut, in either direction.
    fn peers(&self, worker: &String) -> usize {
        let ends = self.cuts.keys().flat_map(|cut| [(&cut.reader, &cut.source), (&cut.source, &cut.reader)]);
        BTreeSet::from_iter(ends.filter(|(own, _)| *own == worker).map(|(_, other)| other)).len()
    }
}
