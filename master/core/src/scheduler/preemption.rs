//! Which executors end so that a queue gets what it is guaranteed.
//!
//! Where the ways to two leaves part, the taker's side stays within its guarantee, and the giver's is beyond its own. So the giver cannot
//! take anything back, and there is no circle.

use super::fit::{Rooms, Terms};
use super::ledger::{Ledger, Limit};
use super::queue::{Claim, apart};
use crate::state::{Application, Process};
use firesteel_common::queues::lineage;
use firesteel_common::{Resources, WorkerId};
use std::cmp::Reverse;
use std::collections::BTreeMap;

#[derive(Clone, Copy)]
pub(super) struct Victim<'a> {
    pub app: &'a Application,
    pub number: u32,
    pub process: &'a Process,
}

/// Executors whose end lets the claim's whole step be granted; `None` if there are not enough, and then none ends.
pub(super) fn victims<'a>(
    claim: &Claim<'a>,
    terms: &Terms<'a>,
    rooms: &Rooms<'a>,
    ledger: &Ledger<'a>,
) -> Option<Vec<Victim<'a>>> {
    let (step, candidates) = (&claim.step, candidates(claim, ledger));
    if candidates.is_empty() {
        return None;
    }
    let mut by_worker: BTreeMap<&WorkerId, Vec<Victim<'a>>> = BTreeMap::new();
    for victim in &candidates {
        by_worker.entry(&victim.process.worker).or_default().push(*victim);
    }
    let mut plan = Plan { taker: claim.app.queue(), ledger: ledger.clone(), victims: Vec::new() };
    let mut rooms = rooms.clone();
    // The maximum of a queue above may be used up by siblings, whatever the workers have free.
    while let Some((queue, limit)) = plan.ledger.limit(claim.app, step.total(), claim.is_new()) {
        let helps =
            |victim: &&Victim<'a>| limit == Limit::Max && lineage(victim.app.queue()).any(|own| own == queue);
        let victim = *candidates.iter().filter(helps).find(|victim| plan.may_take(victim))?;
        plan.take(victim);
        rooms.release(victim.process);
    }
    for need in std::iter::repeat_n(step.executor, step.executors as usize).chain(step.driver) {
        let open = rooms.offers(terms).filter(|offer| offer.capacity.fits(need));
        let ways = open.filter_map(|offer| {
            plan.way_to_free(need, offer.free, by_worker.get(&offer.worker.id).map_or(&[], Vec::as_slice))
        });
        for victim in
            ways.min_by_key(|way| (way.len(), Reverse(way.first().map(|victim| victim.process.grant_index))))?
        {
            plan.take(victim);
            rooms.release(victim.process);
        }
        rooms.take(rooms.best(need, terms, &BTreeMap::new())?, need);
    }
    Some(plan.victims)
}

/// The newest first: they lose the least work.
fn candidates<'a>(claim: &Claim<'a>, ledger: &Ledger<'a>) -> Vec<Victim<'a>> {
    let yields = |app: &Application| {
        apart(claim.app.queue(), app.queue())
            .next()
            .is_some_and(|own| ledger.guarantees(own, claim.step.total()))
    };
    let givers = ledger.state.active().filter(|app| spare(app) > 0 && yields(app));
    let mut all: Vec<_> = givers
        .flat_map(|app| app.live_executors().map(move |(number, process)| Victim { app, number, process }))
        .collect();
    all.sort_by_key(|victim| Reverse((victim.process.grant_index, victim.number)));
    all
}

/// How many executors an application can lose. It keeps its minimum, and one at least: a query without any would give up.
pub(crate) fn spare(app: &Application) -> usize {
    app.live_executor_count().saturating_sub(app.executor_range().min.max(1)) as usize
}

struct Plan<'a> {
    taker: &'a str,
    /// Without the victims.
    ledger: Ledger<'a>,
    victims: Vec<Victim<'a>>,
}

impl<'a> Plan<'a> {
    fn may_take(&self, victim: &Victim<'a>) -> bool {
        let taken = || self.victims.iter().filter(|taken| taken.app.id == victim.app.id);
        taken().all(|taken| taken.number != victim.number)
            && taken().count() < spare(victim.app)
            && !apart(victim.app.queue(), self.taker)
                .any(|queue| self.ledger.guarantees(queue, Resources::default()))
    }

    fn take(&mut self, victim: Victim<'a>) {
        self.ledger.subtract(victim.app, victim.process.resources);
        self.victims.push(victim);
    }

    /// Those of one worker's candidates that would have to end. The plan stays as it was.
    fn way_to_free(
        &mut self,
        need: Resources,
        mut free: Resources,
        candidates: &[Victim<'a>],
    ) -> Option<Vec<Victim<'a>>> {
        let before = self.victims.len();
        for victim in candidates {
            if !free.fits(need) && self.may_take(victim) {
                self.take(*victim);
                free = Resources::total([free, victim.process.resources]);
            }
        }
        let way = self.victims.split_off(before);
        way.iter().for_each(|victim| self.ledger.add(victim.app, victim.process.resources));
        free.fits(need).then_some(way)
    }
}
