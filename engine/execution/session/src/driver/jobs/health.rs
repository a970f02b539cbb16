//! Which host is at fault when tasks cannot reach workers that the driver reaches. Pure.
//!
//! A failed fetch has two ends, and either may be the cause. The host that such failures have in common is the one to leave out.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// An older failure says nothing about the network of now.
const MEMORY: Duration = Duration::from_secs(300);
/// Between two hosts alone either end will do, once it has happened so often.
const FAILURES_OF_A_PAIR_MAX: u32 = 3;

/// A task on the worker `reader` has got no answer from the worker `source`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cut {
    pub reader: String,
    pub source: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Blame {
    pub worker: String,
    pub reason: &'static str,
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
}

impl HealthTracker {
    /// The failures of a worker that is blamed are explained by that, and count against nobody else.
    pub fn note(&mut self, cut: &Cut, now: Instant) -> Option<Blame> {
        self.cuts.retain(|_, failures| now.saturating_duration_since(failures.last) < MEMORY);
        let count = self.cuts.get(cut).map_or(0, |failures| failures.count) + 1;
        self.cuts.insert(cut.clone(), Failures { count, last: now });

        let (worker, reason) = if self.peers(&cut.source) > 1 {
            (&cut.source, "it is cut off from several other hosts")
        } else if self.peers(&cut.reader) > 1 {
            (&cut.reader, "it is cut off from several other hosts")
        } else if count >= FAILURES_OF_A_PAIR_MAX {
            (&cut.source, "another host cannot fetch map outputs from it")
        } else {
            return None;
        };
        self.cuts.retain(|cut, _| cut.reader != *worker && cut.source != *worker);
        Some(Blame { worker: worker.clone(), reason })
    }

    /// From how many others the worker is cut, in either direction.
    fn peers(&self, worker: &String) -> usize {
        let ends = self.cuts.keys().flat_map(|cut| [(&cut.reader, &cut.source), (&cut.source, &cut.reader)]);
        BTreeSet::from_iter(ends.filter(|(own, _)| *own == worker).map(|(_, other)| other)).len()
    }
}
