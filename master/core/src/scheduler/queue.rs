//! Whose turn it is, and for whom room is reserved.

use super::elastic::Step;
use super::ledger::{Ledger, Limit};
use super::terms::Terms;
use super::{NOTICE_MS, Reason, setbacks};
use crate::state::Application;
use firesteel_common::queues::lineage;
use firesteel_common::{ApplicationId, Resources};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// An application that could use more, as a round goes on.
pub(super) struct Claim<'a> {
    pub app: &'a Application,
    pub step: Step,
    /// What it holds, with this round's grants.
    pub held: Resources,
    /// `None` until this round grants it something.
    pub served: Option<Box<Served<'a>>>,
}

/// What a claim keeps from one of its turns to the next.
pub(super) struct Served<'a> {
    pub terms: Terms<'a>,
    /// The numbers of the executors that it still lacks.
    pub numbers: std::ops::Range<u32>,
}

impl Claim<'_> {
    /// How many executors it still lacks.
    pub fn missing(&self) -> u32 {
        self.served
            .as_ref()
            .map_or_else(|| self.app.missing_executors(), |served| served.numbers.len() as u32)
    }

    /// Whether its next grant makes it one of those that run.
    pub fn is_new(&self) -> bool {
        self.served.is_none() && !self.app.has_started()
    }
}

pub(super) struct Lines<'a> {
    /// Those that others have got notice for, the newest last. They come before all, or the room might go back to where it came from.
    takers: BTreeMap<(u64, u64), Claim<'a>>,
    /// The claims of each leaf, by share if it is fair, and by submission.
    leaves: BTreeMap<&'a str, BTreeMap<(u64, u64), Claim<'a>>>,
    now_ms: u64,
}

impl<'a> Lines<'a> {
    pub fn new(now_ms: u64) -> Self {
        Self { takers: BTreeMap::new(), leaves: BTreeMap::new(), now_ms }
    }

    pub fn push(&mut self, claim: Claim<'a>, ledger: &Ledger<'a>) {
        let first_until =
            |ms: u64| setbacks::pending(ms.saturating_add(NOTICE_MS), self.now_ms, 2 * NOTICE_MS);
        if let Some(until_ms) = claim.app.preempts_until_ms.and_then(first_until)
            && lineage(claim.app.queue()).any(|queue| ledger.guarantees(queue, claim.step.total()))
        {
            self.takers.insert((until_ms, claim.app.sequence), claim);
            return;
        }
        let queue = claim.app.queue();
        let share = if ledger.state.queue(queue).is_fair { ledger.share(claim.held) } else { 0 };
        self.leaves.entry(queue).or_default().insert((share, claim.app.sequence), claim);
    }

    /// Goes down the tree. Of siblings, one that stays within its guarantee comes first, then the higher priority, then the smaller share
    /// for its weight, then the older application.
    pub fn pop(&mut self, ledger: &Ledger<'a>) -> Option<Claim<'a>> {
        if let Some((_, taker)) = self.takers.pop_last() {
            return Some(taker);
        }
        let mut heads: Vec<&Claim<'a>> =
            self.leaves.values().filter_map(|line| line.values().next()).collect();
        let mut depth = 0;
        while heads.len() > 1 {
            let branch = |head: &Claim<'a>| lineage(head.app.queue()).nth(depth).unwrap_or(head.app.queue());
            let first = branch(heads.iter().min_by_key(|head| {
                let (queue, rules) = (branch(head), ledger.state.queue(branch(head)));
                let share = ledger.share(ledger.account(queue).used) / u64::from(rules.weight.max(1));
                (
                    !ledger.guarantees(queue, head.step.total()),
                    Reverse(rules.priority),
                    share,
                    head.app.sequence,
                )
            })?);
            heads.retain(|head| branch(head) == first);
            depth += 1;
        }
        self.pop_of(heads.first()?.app.queue())
    }

    pub fn pop_of(&mut self, leaf: &str) -> Option<Claim<'a>> {
        self.leaves.get_mut(leaf)?.pop_first().map(|(_, claim)| claim)
    }
}

/// Applications that cannot start yet. Each holds those who compete with it for what it lacks, else small ones would starve a large one.
#[derive(Debug, Default)]
pub(super) struct Reservations<'a> {
    by_scope: BTreeMap<Scope<'a>, &'a Application>,
    /// Those that can use only some workers, and hold those.
    pub selective: Vec<Terms<'a>>,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope<'a> {
    Cluster,
    Queue(&'a str),
    User { queue: &'a str, user: &'a str },
}

impl<'a> Reservations<'a> {
    /// Takes in a claim that was passed over; whether it holds all the rest of its leaf.
    pub fn note(&mut self, claim: &Claim<'a>, reason: Reason<'a>, ledger: &Ledger<'a>) -> bool {
        let app = claim.app;
        let scope = match reason {
            _ if !claim.step.is_start => return false,
            Reason::NoRoom if self.selective.last().is_some_and(|terms| terms.app.id == app.id) => {
                return false;
            }
            Reason::NoRoom => Scope::Cluster,
            Reason::ExecutorPutOff { .. } => return true,
            Reason::Limited { .. }
                if !ledger.could_allow(app, Resources::total([claim.held, claim.step.total()])) =>
            {
                return false;
            }
            Reason::Limited { queue, limit: Limit::Max } => Scope::Queue(queue),
            Reason::Limited { queue, limit: Limit::UserMax } => Scope::User { queue, user: &app.spec.user },
            _ => return false,
        };
        let holds_leaf = !matches!(scope, Scope::User { .. });
        self.by_scope.entry(scope).or_insert(app);
        holds_leaf
    }

    /// Who holds the claim. What is guaranteed is reserved for no other queue.
    pub fn holder(&self, claim: &Claim<'a>, ledger: &Ledger<'a>) -> Option<&'a ApplicationId> {
        let (leaf, user) = (claim.app.queue(), claim.app.spec.user.as_str());
        let scopes = lineage(leaf)
            .flat_map(|queue| [Scope::Queue(queue), Scope::User { queue, user }])
            .chain([Scope::Cluster]);
        let holders = scopes.filter_map(|scope| self.by_scope.get(&scope).copied());
        let alike = self.selective.iter().filter(|terms| terms.selects_as(claim.app)).map(|terms| terms.app);
        holders.chain(alike).find(|other| yields(claim, other, ledger)).map(|other| &other.id)
    }

    /// Whose reserved workers the claim leaves alone.
    pub fn reservers(&self, claim: &Claim<'a>, ledger: &Ledger<'a>) -> Vec<&'a ApplicationId> {
        self.selective
            .iter()
            .map(|terms| terms.app)
            .filter(|other| yields(claim, other, ledger))
            .map(|other| &other.id)
            .collect()
    }
}

fn yields(claim: &Claim<'_>, other: &Application, ledger: &Ledger<'_>) -> bool {
    !apart(claim.app.queue(), other.queue())
        .next()
        .is_some_and(|own| ledger.guarantees(own, claim.step.total()))
}

/// The queues that `leaf` is within and `other` is not, from the top.
pub(super) fn apart<'a>(leaf: &'a str, other: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let shared = lineage(leaf).zip(lineage(other)).take_while(|(a, b)| a == b).count();
    lineage(leaf).skip(shared)
}
