//! Whose turn it is, and for whom room is reserved.

use super::Reason;
use super::elastic::Step;
use super::fit::Terms;
use super::ledger::{Ledger, Limit};
use super::rank::ExecutorsByWorker;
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
    pub own: ExecutorsByWorker<'a>,
    /// The numbers of the executors that it still lacks.
    pub numbers: std::ops::Range<u32>,
}

impl Claim<'_> {
    /// Whether its next grant makes it one of those that run.
    pub fn is_new(&self) -> bool {
        self.served.is_none() && !self.app.has_started()
    }
}

/// The claims of each leaf, by share if it is fair, and by submission.
#[derive(Default)]
pub(super) struct Lines<'a>(BTreeMap<&'a str, BTreeMap<(u64, u64), Claim<'a>>>);

impl<'a> Lines<'a> {
    pub fn push(&mut self, claim: Claim<'a>, ledger: &Ledger<'a>) {
        let queue = claim.app.queue();
        let share = if ledger.state.queue(queue).is_fair { ledger.share(claim.held) } else { 0 };
        self.0.entry(queue).or_default().insert((share, claim.app.sequence), claim);
    }

    /// Goes down the tree. Of siblings, one that stays within its guarantee comes first, then the higher priority, then the smaller share
    /// for its weight, then the older application.
    pub fn pop(&mut self, ledger: &Ledger<'a>) -> Option<Claim<'a>> {
        let mut heads: Vec<&Claim<'a>> = self.0.values().filter_map(|line| line.values().next()).collect();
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
        self.0.get_mut(leaf)?.pop_first().map(|(_, claim)| claim)
    }
}

/// Applications that cannot start yet. Each holds those who compete with it for what it lacks, else small ones would starve a large one.
#[derive(Default)]
pub(super) struct Reservations<'a>(BTreeMap<Scope<'a>, &'a Application>);

#[derive(PartialEq, Eq, PartialOrd, Ord)]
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
        self.0.entry(scope).or_insert(app);
        holds_leaf
    }

    /// Who holds the claim. What is guaranteed is reserved for no other queue.
    pub fn holder(&self, claim: &Claim<'a>, ledger: &Ledger<'a>) -> Option<&'a ApplicationId> {
        let (leaf, user) = (claim.app.queue(), claim.app.spec.user.as_str());
        let scopes = lineage(leaf)
            .flat_map(|queue| [Scope::Queue(queue), Scope::User { queue, user }])
            .chain([Scope::Cluster]);
        let is_exempt = |other: &Application| {
            apart(leaf, other.queue()).next().is_some_and(|own| ledger.guarantees(own, claim.step.total()))
        };
        scopes
            .filter_map(|scope| self.0.get(&scope).copied())
            .find(|other| !is_exempt(other))
            .map(|other| &other.id)
    }
}

/// The queues that `leaf` is within and `other` is not, from the top.
pub(super) fn apart<'a>(leaf: &'a str, other: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let shared = lineage(leaf).zip(lineage(other)).take_while(|(a, b)| a == b).count();
    lineage(leaf).skip(shared)
}
