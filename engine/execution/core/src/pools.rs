//! Whose turn it is: jobs in pools.
//!
//! Problem: several jobs have tasks waiting, and one slot is free. With [`JobOrder::Fifo`] all jobs are in one pool. With
//! [`JobOrder::Fair`] Spark's rule says which pool is next: one below its minimum share, or else the one with the fewest running
//! attempts for its weight. Within a pool the job that was submitted first is next, or in a fair pool the one with the fewest
//! attempts; within a job the stage that others wait for. Long tasks are not interrupted: a pool that comes late gets the slots
//! that become free.

use crate::{JobId, JobOrder, Policy, PoolRules};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

/// A stage that has tasks to launch, in the order in which stages are served.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Turn {
    /// Of the job's submission.
    pub sequence: u64,
    pub job: JobId,
    /// Index of the stage.
    pub stage: usize,
}

/// Jobs that are served in the order of their submission: all of a pool, or one of a fair pool.
#[derive(Debug, Default)]
struct State {
    pool: Arc<str>,
    jobs: usize,
    running: u64,
    waiting: BTreeSet<Turn>,
    /// Up to here nothing could be placed in this pass.
    passed: Option<Turn>,
}

#[derive(Debug, Default)]
struct Pool {
    rules: PoolRules,
    jobs: usize,
    running: u64,
}

impl Pool {
    fn comes_before(&self, other: &Self) -> bool {
        let is_needy = |pool: &Self| pool.running < u64::from(pool.rules.min_share);
        let share =
            |pool: &Self| u64::from(if is_needy(pool) { pool.rules.min_share } else { pool.rules.weight });
        match (is_needy(self), is_needy(other)) {
            (own, others) if own != others => own,
            _ => self.running * share(other) < other.running * share(self),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Pools {
    queues: BTreeMap<Arc<str>, State>,
    pools: BTreeMap<Arc<str>, Pool>,
}

impl Pools {
    /// Enters a job. Returns the name of its queue for all other calls.
    pub fn join(&mut self, name: &str, job: JobId, policy: &Policy) -> Arc<str> {
        let (pool, rules): (Arc<str>, PoolRules) = match policy.order {
            JobOrder::Fifo => ("".into(), PoolRules::default()),
            JobOrder::Fair => (name.into(), policy.pools.get(name).copied().unwrap_or_default()),
        };
        let queue: Arc<str> = match rules.order {
            JobOrder::Fifo => format!("{pool}\0").into(),
            JobOrder::Fair => format!("{pool}\0{:010}", job.0).into(),
        };
        self.pools.entry(Arc::clone(&pool)).or_insert(Pool { rules, jobs: 0, running: 0 }).jobs += 1;
        self.queues.entry(Arc::clone(&queue)).or_insert(State { pool, ..State::default() }).jobs += 1;
        queue
    }

    fn queue_and_pool(&mut self, name: &Arc<str>) -> Option<(&mut State, &mut Pool)> {
        let state = self.queues.get_mut(name)?;
        let pool = self.pools.get_mut(&state.pool)?;
        Some((state, pool))
    }

    /// A job is forgotten.
    pub fn leave(&mut self, name: &Arc<str>) {
        let Some((state, pool)) = self.queue_and_pool(name) else { return };
        state.jobs -= 1;
        pool.jobs -= 1;
        let is_pool_empty = pool.jobs == 0;
        if state.jobs == 0
            && let Some(state) = self.queues.remove(name)
            && is_pool_empty
        {
            self.pools.remove(&state.pool);
        }
    }

    pub fn started(&mut self, name: &Arc<str>) {
        if let Some((state, pool)) = self.queue_and_pool(name) {
            state.running += 1;
            pool.running += 1;
        }
    }

    pub fn ended(&mut self, name: &Arc<str>) {
        if let Some((state, pool)) = self.queue_and_pool(name) {
            state.running -= 1;
            pool.running -= 1;
        }
    }

    pub fn set_waiting(&mut self, name: &Arc<str>, turn: Turn, waiting: bool) {
        if let Some(state) = self.queues.get_mut(name) {
            if waiting {
                state.waiting.insert(turn);
            } else {
                state.waiting.remove(&turn);
            }
        }
    }

    /// Begins a pass over all that wait.
    pub fn begin(&mut self) {
        self.queues.values_mut().for_each(|state| state.passed = None);
    }

    /// The next turn of the pass.
    pub fn next(&self) -> Option<(&Arc<str>, Turn)> {
        let mut best: Option<(&Arc<str>, &State, Turn)> = None;
        for (name, state) in &self.queues {
            let from = state.passed.map_or(Bound::Unbounded, Bound::Excluded);
            let Some(&turn) = state.waiting.range((from, Bound::Unbounded)).next() else { continue };
            let comes_before = |other: &State| match state.pool == other.pool {
                true => state.running < other.running,
                false => self.pools[&state.pool].comes_before(&self.pools[&other.pool]),
            };
            if best.is_none_or(|(_, other, _)| comes_before(other)) {
                best = Some((name, state, turn));
            }
        }
        best.map(|(name, _, turn)| (name, turn))
    }

    /// Nothing of this turn can be placed now: leave it out for the rest of the pass.
    pub fn pass(&mut self, name: &Arc<str>, turn: Turn) {
        if let Some(state) = self.queues.get_mut(name) {
            state.passed = Some(turn);
        }
    }

    /// Attempts that run, and turns that wait, of all pools.
    pub fn sums(&self) -> (u64, usize) {
        self.queues.values().fold((0, 0), |sum, state| (sum.0 + state.running, sum.1 + state.waiting.len()))
    }
}
