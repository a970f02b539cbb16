//! Dynamic allocation: how many executors the application asks for, and which it gives back. Pure.
//!
//! As in Spark, a backlog that lasts brings one executor more, then two, then four, and never more than the tasks could use. Unlike
//! there, the first query of an application that has none asks at once, and no executor is kept for its files: workers serve those.
//! While others wait, it does not keep idle executors, nor more than the share that the master names.

use firesteel_common::allocation::Allocation;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// While others wait, an executor is idle after so long: the pause between two queries of one cell is shorter.
const WANTED_IDLE_TIMEOUT: Duration = Duration::from_secs(1);
/// So long an executor beyond the share has to finish its tasks.
const SURPLUS_NOTICE: Duration = Duration::from_secs(4);

/// What there is to do at a look.
#[derive(Debug, Clone, Default)]
pub struct Load {
    /// A query is under way, or has been since the last look.
    pub has_queries: bool,
    /// Tasks that lack nothing but a slot.
    pub waiting: u64,
    /// How many executors would run those and the running ones at once.
    pub needed: u32,
    /// The executors that are granted and stay, and whether each has had work since the last look.
    pub executors: BTreeMap<u32, bool>,
    /// Those whose work must not be interrupted.
    pub pinned: BTreeSet<u32>,
    /// What the master says of others who wait.
    pub is_idle_wanted: bool,
    pub share: Option<u32>,
}

#[derive(Debug)]
pub struct Allocator {
    rules: Allocation,
    wanted: u32,
    /// Since when tasks wait, and how many executors the next rise adds.
    backlog: Option<(Instant, u32)>,
    last_query: Instant,
    last_busy: BTreeMap<u32, Instant>,
    /// Executors beyond the share, and since when.
    surplus: BTreeMap<u32, Instant>,
}

impl Allocator {
    /// `target`: what the application was submitted for.
    pub fn new(rules: Allocation, target: u32, now: Instant) -> Self {
        Self {
            rules,
            wanted: target,
            backlog: None,
            last_query: now,
            last_busy: BTreeMap::new(),
            surplus: BTreeMap::new(),
        }
    }

    pub fn wanted(&self) -> u32 {
        self.wanted
    }

    /// Executors that shall get no new work.
    pub fn surplus(&self) -> BTreeSet<u32> {
        self.surplus.keys().copied().collect()
    }

    /// Returns the executors to give back.
    pub fn look(&mut self, load: &Load, now: Instant) -> Vec<u32> {
        let Allocation { min, max, initial, idle_timeout, backlog_timeout } = self.rules;
        let max = load.share.map_or(max, |share| share.max(min).max(1).min(max));
        let granted = load.executors.len() as u32;
        if load.has_queries {
            self.last_query = now;
            self.wanted = if self.wanted == 0 { initial } else { self.wanted };
        }
        // What was asked for and is needed no more is left to others.
        let floor = if now - self.last_query < idle_timeout { initial } else { 0 };
        self.wanted = self.wanted.min(load.needed.max(floor)).min(max).max(granted).max(min);
        self.backlog = match self.backlog {
            _ if load.waiting == 0 || self.wanted >= load.needed.min(max) => None,
            Some((since, step)) if now - since >= backlog_timeout => {
                self.wanted = self.wanted.saturating_add(step).min(load.needed).min(max);
                Some((now, step.saturating_mul(2)))
            }
            backlog => backlog.or(Some((now, 1))),
        };
        let last_busy = |(&number, &is_busy): (&u32, &bool)| {
            (number, self.last_busy.get(&number).copied().filter(|_| !is_busy).unwrap_or(now))
        };
        self.last_busy = load.executors.iter().map(last_busy).collect();
        let idle_timeout =
            if load.is_idle_wanted { idle_timeout.min(WANTED_IDLE_TIMEOUT) } else { idle_timeout };
        let idle = self
            .last_busy
            .iter()
            .rev()
            .filter(|(_, since)| now - **since >= idle_timeout && load.waiting == 0);
        let spare = granted.saturating_sub(min.max(load.has_queries.into()));
        let mut released: Vec<u32> = idle.map(|(number, _)| *number).take(spare as usize).collect();
        let share = if load.share.is_some() { max } else { u32::MAX };
        self.shrink(load, share, &mut released, now);
        if !released.is_empty() {
            self.wanted = granted - released.len() as u32;
        }
        released
    }

    /// Chooses the executors beyond the share, of busy ones the newest, and adds to `released` those that can go now.
    fn shrink(&mut self, load: &Load, share: u32, released: &mut Vec<u32>, now: Instant) {
        let mut staying =
            Vec::from_iter(load.executors.iter().filter(|(number, _)| !released.contains(number)));
        staying.sort_by_key(|&(number, is_busy)| {
            (*is_busy, load.pinned.contains(number), !self.surplus.contains_key(number), Reverse(*number))
        });
        staying.truncate(staying.len().saturating_sub(share as usize));

        let before = std::mem::take(&mut self.surplus);
        for (&number, &is_busy) in staying {
            let since = before.get(&number).copied().unwrap_or(now);
            if !is_busy || (now - since >= SURPLUS_NOTICE && !load.pinned.contains(&number)) {
                released.push(number);
            } else {
                self.surplus.insert(number, since);
            }
        }
    }
}
