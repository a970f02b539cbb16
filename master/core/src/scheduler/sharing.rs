//! What elastic applications shall give back because others wait.
//!
//! It is no command and nothing of it is stored: drivers hear of it and release executors themselves, because only they know which
//! are idle. Within a queue, what its elastic applications hold is divided by max-min fairness. Between queues only idle executors
//! move; the rest is a matter of guarantees ([`super::preemption`]).

use super::elastic::Step;
use super::{Limit, Reason, Round};
use crate::state::Application;
use firesteel_common::queues::lineage;
use firesteel_common::settings::{EXECUTOR_RESOURCE, LABELS};
use firesteel_common::{ApplicationId, Resources};
use std::collections::{BTreeMap, BTreeSet};

/// What others ask of one elastic application.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Contention {
    /// Somebody waits who could use the room of its idle executors.
    pub is_idle_wanted: bool,
    /// So many executors it may keep while somebody in its queue has less than a share.
    pub share: Option<u32>,
}

/// The applications of one queue that take part.
#[derive(Default)]
struct Leaf<'a> {
    elastic: Vec<&'a Application>,
    waiting: Vec<(&'a Application, Reason<'a>)>,
}

impl Round<'_> {
    /// Those of whom nothing is asked are left out.
    pub fn contentions(&self) -> BTreeMap<ApplicationId, Contention> {
        let mut leaves = BTreeMap::<&str, Leaf<'_>>::new();
        // Where somebody waits without any executor: `None` is the cluster, a name is a queue that has reached its maximum.
        let mut starved_within = BTreeSet::new();
        for &(app, reason) in &self.passed_over {
            let scope = match reason {
                Reason::NoRoom => Some(None),
                Reason::Limited { queue, limit: Limit::Max } => Some(Some(queue)),
                Reason::Behind(_) => None,
                _ => continue,
            };
            starved_within.extend(scope.filter(|_| app.executors.staying() == 0));
            leaves.entry(app.queue()).or_default().waiting.push((app, reason));
        }
        if leaves.is_empty() {
            return BTreeMap::new();
        }
        for app in self.ledger.state.active().filter(|app| app.spec.is_elastic()) {
            leaves.entry(app.queue()).or_default().elastic.push(app);
        }

        let mut contentions = BTreeMap::new();
        for (queue, leaf) in &leaves {
            let level = self.contested_level(leaf);
            let mut scopes = lineage(queue).map(Some).chain([None]);
            let is_anybody_starved = level.is_some() || scopes.any(|scope| starved_within.contains(&scope));
            // An application of a fixed size that runs already would never give them back.
            let waiting =
                Vec::from_iter(leaf.waiting.iter().filter(|(app, _)| app.spec.is_elastic()).take(2));

            for app in &leaf.elastic {
                let contention = Contention {
                    is_idle_wanted: is_anybody_starved || waiting.iter().any(|(other, _)| other.id != app.id),
                    share: level
                        .map(|level| u32::try_from(level / self.size(app)).unwrap_or(u32::MAX).max(1)),
                };
                if contention != Contention::default() {
                    contentions.insert(app.id.clone(), contention);
                }
            }
        }
        contentions
    }

    /// Of one executor, as a part of the cluster.
    fn size(&self, app: &Application) -> u64 {
        self.ledger.share(app.spec.executor).max(1)
    }

    /// The part of the cluster that is a fair share in this queue, if somebody has less and would gain by it. Whoever has a share may
    /// ask for more without troubling anybody, so that limits do not come and go with each request.
    fn contested_level(&self, leaf: &Leaf<'_>) -> Option<u64> {
        let fixed = leaf.waiting.iter().map(|(app, _)| *app).filter(|app| !app.spec.is_elastic());
        let members = Vec::from_iter(leaf.elastic.iter().copied().chain(fixed));
        let amount = |app: &Application, executors: u32| self.size(app).saturating_mul(executors.into());
        let pool =
            members.iter().map(|app| amount(app, app.executors.staying())).fold(0, u64::saturating_add);
        let level =
            max_min_level(pool, members.iter().map(|app| amount(app, app.executor_target())).collect());

        let is_below = |app: &Application| {
            app.executors.staying() == 0 || amount(app, app.executors.staying() + 1) <= level
        };
        let at_the_head = leaf.waiting.iter().filter(|(_, reason)| !matches!(reason, Reason::Behind(_)));
        let mut below = at_the_head.map(|(app, _)| *app).filter(|app| is_below(app)).peekable();
        below.peek()?;
        let rooms = self.rooms_without(&leaf.elastic);
        below
            .any(|app| gains_by_any_room(app) && rooms.iter().any(|room| room.fits(app.spec.executor)))
            .then_some(level)
    }

    /// What each worker that has an executor of these applications would have free without them.
    fn rooms_without(&self, givers: &[&Application]) -> Vec<Resources> {
        let mut rooms = BTreeMap::new();
        for (_, executor) in givers.iter().flat_map(|app| app.live_executors()) {
            if let Some(place) = self.rooms.place_of(&executor.worker) {
                let room = rooms.entry(place).or_insert(self.rooms.all[place].free);
                *room = Resources::total([*room, executor.resources]);
            }
        }
        rooms.into_values().collect()
    }
}

/// For a gang, or for one that needs special workers, others might shrink to nothing in vain.
fn gains_by_any_room(app: &Application) -> bool {
    Step::next(app).is_some_and(|step| step.executors <= 1)
        && app.spec.said(&LABELS).is_empty()
        && app.spec.amounts(&EXECUTOR_RESOURCE).next().is_none()
}

/// Everybody gets its demand or this level, whichever is less, and the pool is used up.
fn max_min_level(mut pool: u64, mut demands: Vec<u64>) -> u64 {
    demands.sort_unstable();
    for (served, demand) in demands.iter().enumerate() {
        let level = pool / (demands.len() - served) as u64;
        if *demand > level {
            return level;
        }
        pool -= demand;
    }
    u64::MAX
}
