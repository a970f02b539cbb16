//! What each queue holds, as a round adds to it, and what its limits allow.

use crate::state::{Application, ClusterState};
use firesteel_common::Resources;
use firesteel_common::queues::lineage;
use std::collections::BTreeMap;

/// Shares are whole numbers, so that they sort: this is the whole cluster.
pub const WHOLE_SHARE: u64 = 1 << 40;

/// What a queue holds, with those within it.
#[derive(Debug, Clone, Default)]
pub struct Account<'a> {
    pub used: Resources,
    pub used_by_user: BTreeMap<&'a str, Resources>,
    pub running: u32,
    pub waiting: u32,
}

static EMPTY: Account<'static> =
    Account { used: Resources::new(0, 0), used_by_user: BTreeMap::new(), running: 0, waiting: 0 };

/// A limit of a queue that keeps a grant back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Limit {
    Running,
    UserMax,
    Max,
}

#[derive(Debug, Clone)]
pub struct Ledger<'a> {
    pub(super) state: &'a ClusterState,
    /// Of the alive workers.
    pub capacity: Resources,
    accounts: BTreeMap<&'a str, Account<'a>>,
}

impl<'a> Ledger<'a> {
    pub fn of(state: &'a ClusterState) -> Self {
        let mut ledger = Self::empty(state);
        state.active().for_each(|app| ledger.enter(app));
        ledger
    }

    pub(super) fn enter(&mut self, app: &'a Application) {
        let has_started = app.has_started();
        self.each(app, |account| *if has_started { &mut account.running } else { &mut account.waiting } += 1);
        if has_started {
            self.add(app, app.held());
        }
    }

    pub(super) fn empty(state: &'a ClusterState) -> Self {
        Self {
            state,
            capacity: Resources::total(state.alive_workers().map(|worker| worker.capacity)),
            accounts: BTreeMap::new(),
        }
    }

    pub fn account(&self, queue: &str) -> &Account<'a> {
        self.accounts.get(queue).unwrap_or(&EMPTY)
    }

    /// The dominant share (Ghodsi and others, 2011): the larger of the parts of the cluster's cores and memory.
    pub fn share(&self, used: Resources) -> u64 {
        let part = |used: u64, all: u64| {
            (u128::from(used.min(all)) * u128::from(WHOLE_SHARE) / u128::from(all.max(1))) as u64
        };
        part(used.cores.into(), self.capacity.cores.into())
            .max(part(used.memory_mib, self.capacity.memory_mib))
    }

    /// Whether the queue stays within its guarantee with so much more.
    pub(super) fn guarantees(&self, queue: &str, more: Resources) -> bool {
        self.state.queue(queue).guaranteed.covers(Resources::total([self.account(queue).used, more]))
    }

    /// The limit that keeps `more` from the application. The narrowest comes first, because it holds the fewest others.
    pub(super) fn limit(
        &self,
        app: &'a Application,
        more: Resources,
        is_new: bool,
    ) -> Option<(&'a str, Limit)> {
        let keeps = |queue: &str, limit| {
            let (rules, account) = (self.state.queue(queue), self.account(queue));
            let with_more =
                |used: Option<&Resources>| Resources::total(used.copied().into_iter().chain([more]));
            match limit {
                Limit::Running => is_new && rules.max_running.is_some_and(|max| account.running >= max),
                Limit::UserMax => {
                    !rules.user_max.allows(with_more(account.used_by_user.get(app.spec.user.as_str())))
                }
                Limit::Max => !rules.max.allows(with_more(Some(&account.used))),
            }
        };
        let deepest = |limit| Some((lineage(app.queue()).filter(|queue| keeps(queue, limit)).last()?, limit));
        [Limit::Running, Limit::UserMax, Limit::Max].into_iter().find_map(deepest)
    }

    /// Whether the limits would allow the application so much in all if nothing else ran.
    pub(super) fn could_allow(&self, app: &Application, all: Resources) -> bool {
        lineage(app.queue())
            .map(|queue| self.state.queue(queue))
            .all(|rules| rules.max.allows(all) && rules.user_max.allows(all))
    }

    pub(super) fn start(&mut self, app: &'a Application) {
        self.each(app, |account| account.running += 1);
    }

    pub(super) fn add(&mut self, app: &'a Application, amount: Resources) {
        self.book(app, |used| Resources::total([used, amount]));
    }

    pub(super) fn subtract(&mut self, app: &'a Application, amount: Resources) {
        self.book(app, |used| used.saturating_sub(amount));
    }

    fn book(&mut self, app: &'a Application, change: impl Fn(Resources) -> Resources) {
        self.each(app, |account| {
            for used in [&mut account.used, account.used_by_user.entry(&app.spec.user).or_default()] {
                *used = change(*used);
            }
        });
    }

    fn each(&mut self, app: &'a Application, change: impl Fn(&mut Account<'a>)) {
        lineage(app.queue()).for_each(|queue| change(self.accounts.entry(queue).or_default()));
    }
}
