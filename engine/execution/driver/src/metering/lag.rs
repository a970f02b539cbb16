//! Finds a host that is far slower than the others by how long its processes take to answer and to get CPU time, and one with a
//! slow or hung mount. Pure.
//!
//! The thread of an executor's connections answers, whatever its operators do. So a task that is merely long, or has a hot key, does
//! not show here, while a host does that lacks CPU time, swaps, or has a jammed link.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// A quicker answer is never late.
const LATE_MIN: Duration = Duration::from_millis(250);
/// Times what the other hosts take: a driver that is slow itself hears late from all.
const LATE_FACTOR: u32 = 10;
/// A pause that ends sooner is not worth starting a query again.
const LAG_MAX: Duration = Duration::from_secs(15);
/// A disk that is merely busy answers a single call sooner.
pub const FILE_WAIT_MAX: Duration = Duration::from_secs(20);

/// A host that gets less of a CPU than this part of what the others get would hold a short query up for minutes.
const CPU_SHARE_FACTOR: u32 = 8;

#[derive(Debug)]
pub struct Lags {
    late_min: Duration,
    late_factor: u32,
    /// By worker: for how long it has been late, less the time since for which it has not.
    by_worker: BTreeMap<String, Duration>,
}

impl Lags {
    pub fn of_answers() -> Self {
        Self { late_min: LATE_MIN, late_factor: LATE_FACTOR, by_worker: BTreeMap::new() }
    }

    pub fn of_cpu_probes() -> Self {
        Self { late_min: Duration::ZERO, late_factor: CPU_SHARE_FACTOR, by_worker: BTreeMap::new() }
    }

    /// `delays` has the worker of each executor that was asked; `round` is the time since the last call. Returns a worker that lags.
    pub fn note(&mut self, delays: &[(&str, Duration)], round: Duration) -> Option<String> {
        let mut quickest = BTreeMap::<&str, Duration>::new();
        for &(worker, delay) in delays {
            quickest.entry(worker).and_modify(|known| *known = delay.min(*known)).or_insert(delay);
        }
        let mut sorted = Vec::from_iter(quickest.values().copied());
        sorted.sort_unstable();
        let usual = *sorted.get(sorted.len().checked_sub(1)? / 2)?;

        for (worker, delay) in quickest {
            let lag = self.by_worker.entry(worker.to_owned()).or_default();
            let is_late = delay >= self.late_min.max(usual * self.late_factor);
            *lag = if is_late { *lag + round } else { lag.saturating_sub(round) };
            if *lag >= LAG_MAX {
                self.by_worker.remove(worker);
                return Some(worker.to_owned());
            }
        }
        None
    }
}

/// Hosts whose calls to a file system end, but take seconds each.
#[derive(Debug, Default)]
pub struct SlowDisks {
    /// By worker: for how long it has been in such calls while most others were in none.
    by_worker: BTreeMap<String, Duration>,
    /// By stage: the workers on which a task of it has ended.
    ended_on: BTreeMap<u32, BTreeSet<String>>,
    /// Those that have told since the last round of a task which is behind another worker's.
    behind: BTreeSet<String>,
}

impl SlowDisks {
    /// Only a host counts whose work another has done already. A single writer may just have a slow file server.
    pub fn note_task(&mut self, worker: &str, stage: u32, has_ended: bool) {
        let ended_on = self.ended_on.entry(stage).or_default();
        if has_ended {
            ended_on.insert(worker.to_owned());
        } else if ended_on.iter().any(|other| other != worker) {
            self.behind.insert(worker.to_owned());
        }
    }

    /// `waits` is as for [`stuck_worker`]. A call shows there only once it has lasted from one look of its executor to the next.
    pub fn note(&mut self, waits: &[(&str, Duration)], round: Duration) -> Option<String> {
        let behind = std::mem::take(&mut self.behind);
        let all = BTreeSet::from_iter(waits.iter().map(|(worker, _)| *worker));
        let waiting = waits.iter().filter(|(_, wait)| !wait.is_zero());
        // A single long call is the business of `stuck_worker`.
        let slow = BTreeSet::from_iter(
            waiting.clone().filter(|(_, wait)| *wait < FILE_WAIT_MAX / 2).map(|(worker, _)| *worker),
        );
        if 2 * BTreeSet::from_iter(waiting.map(|(worker, _)| *worker)).len() > all.len() {
            return None;
        }

        for worker in slow.into_iter().filter(|worker| behind.contains(*worker)) {
            *self.by_worker.entry(worker.to_owned()).or_default() += round;
        }
        // Disks that are all busy take turns at being slow.
        let mut times =
            Vec::from_iter(all.iter().map(|worker| self.by_worker.get(*worker).copied().unwrap_or_default()));
        times.sort_unstable();
        let least = LAG_MAX.max(*times.get(times.len().checked_sub(1)? / 2)? * LATE_FACTOR);
        self.by_worker.extract_if(.., |_, time| *time >= least).next().map(|(worker, _)| worker)
    }
}

/// A worker where one call to a file system has lasted that long, while most others wait for none. `waits` has the longest call of each
/// executor. If all wait, the file server is at fault, and no host is better than another. Of a single host nobody can tell.
pub fn stuck_worker(waits: &[(&str, Duration)]) -> Option<String> {
    let workers = |least: Duration| {
        BTreeSet::from_iter(waits.iter().filter(|(_, wait)| *wait >= least).map(|(worker, _)| *worker))
    };
    let is_alone = workers(FILE_WAIT_MAX / 2).len() * 2 <= workers(Duration::ZERO).len().max(2);
    workers(FILE_WAIT_MAX).first().filter(|_| is_alone).map(|worker| (*worker).to_owned())
}
