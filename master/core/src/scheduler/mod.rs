//! Who gets what now, and why the others get nothing.
//!
//! Problem: a stream of applications, each with an optional driver and a range of equal executors, on workers of different sizes.
//! One walk through the queues decides, and whoever is passed over gets the rule that it failed as its [`Reason`]. Whatever tells
//! people why something waits ([`why`]) puts that reason into words and decides nothing.
//!
//! | rule | where |
//! |---|---|
//! | queues take turns by guarantee, priority and weighted share; within one, applications by submission or by share | [`queue`] |
//! | no grant takes a queue or a user beyond a limit | [`ledger`] |
//! | a queue below its guarantee takes executors from those beyond theirs | [`preemption`] |
//! | an application that somebody holds keeps its place, gets nothing and holds nobody | [`queue`] |
//! | an application starts with its driver and its least number of executors at the same time, or not at all: two that each held a part could wait for each other | [`elastic`] |
//! | after that it gets one executor after the other up to the most it can use; what it cannot get now is free for those behind it | [`elastic`] |
//! | one that lacks room for its start holds everything behind it, else small applications would starve a large one; one that idle workers could not hold either, or whose next driver is put off, holds nobody | [`queue`] |
//! | failures put off the next executor and the next driver, and workers that could not launch something are avoided | [`setbacks`] |
//! | a process goes only where there is room for it | [`fit`] |
//! | of those workers it goes to the one with the most free cores, or the fewest if its queue packs | [`rank`] |

mod elastic;
mod fit;
mod ledger;
mod preemption;
mod preview;
mod queue;
mod rank;
mod setbacks;
mod why;

pub use elastic::ExecutorRange;
pub use ledger::{Account, Ledger, Limit, WHOLE_SHARE};
pub(crate) use preemption::spare;
pub use preview::{Preview, preview};
pub(crate) use why::first_line;
pub use why::{Explanation, Obstacle, waiting};

use crate::command::Command;
use crate::state::{Application, ClusterState};
use elastic::Step;
use firesteel_common::queues::lineage;
use firesteel_common::{ApplicationId, Resources};
use fit::{Rooms, Terms};
use preemption::Victim;
use queue::{Claim, Lines, Reservations, Served};
use rank::executors_by_worker;
use setbacks::Setbacks;

/// A round's grants are one batch in the log; what is left comes with the next round.
pub const MAX_GRANTS_PER_ROUND: usize = 1000;

/// What the scheduler decides about a state at a time.
#[derive(Debug)]
pub struct Round<'a> {
    /// What the leader shall propose: preemptions, if any, then grants. Nothing when all is placed that can be.
    pub grants: Vec<Command>,
    /// Everybody who could use more and is granted nothing now, in the order of the queue. A round that is full of grants leaves out
    /// those that it has not come to.
    pub passed_over: Vec<(&'a Application, Reason<'a>)>,
    /// When to look again although no state has changed: the end of the nearest delay.
    pub look_again_ms: Option<u64>,
    /// What is free once the grants are applied.
    rooms: Rooms<'a>,
    setbacks: Setbacks<'a>,
    ledger: Ledger<'a>,
    /// Leaves and amounts for which there are not enough victims: the search is too long to repeat for each application.
    preempted_in_vain: Vec<(&'a str, Resources)>,
}

/// The rule by which an application was passed over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason<'a> {
    /// Somebody holds the application.
    Held,
    /// That one is ahead in the queue, and has no room for its start yet.
    Behind(&'a ApplicationId),
    /// Its driver has ended and the next is not started before this time.
    DriverPutOff { until_ms: u64 },
    /// Its executors keep ending and the next is not started before this time.
    ExecutorPutOff { until_ms: u64 },
    /// The alive workers could not hold what it lacks for its start if they were idle.
    TooLarge,
    /// Its queue, or one above that, allows no more now.
    Limited { queue: &'a str, limit: Limit },
    /// What it lacks next fits nowhere now.
    NoRoom,
}

/// Decides what is granted in the given state, and to whom nothing.
pub fn schedule(state: &ClusterState, now_ms: u64) -> Round<'_> {
    let mut round = Round {
        grants: Vec::new(),
        passed_over: Vec::new(),
        look_again_ms: None,
        rooms: Rooms::of(state),
        setbacks: Setbacks::of(state, now_ms),
        // One line without limits needs no accounts.
        ledger: if state.has_queues() { Ledger::of(state) } else { Ledger::empty(state) },
        preempted_in_vain: Vec::new(),
    };
    let (mut lines, mut reservations) = (Lines::default(), Reservations::default());
    for app in state.active() {
        match Step::next(app) {
            Some(step) => lines.push(Claim { app, step, held: app.held(), served: None }, &round.ledger),
            None if app.is_held() => round.passed_over.push((app, Reason::Held)),
            None => {}
        }
    }
    while let Some(mut claim) = lines.pop(&round.ledger).filter(|_| !round.is_over()) {
        let outcome = match reservations.holder(&claim, &round.ledger) {
            _ if claim.app.is_held() => Err(Reason::Held),
            Some(first) => Err(Reason::Behind(first)),
            None => round.serve(&mut claim, now_ms),
        };
        match outcome {
            Ok(()) if claim.served.as_ref().is_some_and(|served| !served.numbers.is_empty()) => {
                lines.push(claim, &round.ledger)
            }
            Ok(()) => {}
            Err(reason) => {
                round.pass_over(&claim, reason);
                // The rest of a line that is held needs no turns.
                if reservations.note(&claim, reason, &round.ledger) {
                    while let Some(next) = lines.pop_of(claim.app.queue()) {
                        round.pass_over(
                            &next,
                            if next.app.is_held() { Reason::Held } else { Reason::Behind(&claim.app.id) },
                        );
                    }
                }
            }
        }
    }
    round
}

impl<'a> Round<'a> {
    /// A preemption is a round of its own, with the grants that it is for: the claims do not know what it has taken.
    fn is_over(&self) -> bool {
        self.grants.len() >= MAX_GRANTS_PER_ROUND
            || matches!(self.grants.first(), Some(Command::PreemptExecutor { .. }))
    }

    fn pass_over(&mut self, claim: &Claim<'a>, reason: Reason<'a>) {
        if claim.served.is_none() {
            self.passed_over.push((claim.app, reason));
        }
    }

    /// Grants the claim's step; its next one is one more executor.
    fn serve(&mut self, claim: &mut Claim<'a>, now_ms: u64) -> Result<(), Reason<'a>> {
        let app = claim.app;
        match claim.served {
            Some(_) => self.check_limits(claim)?,
            None => {
                let terms = self.admit(claim, now_ms)?;
                if claim.is_new() {
                    self.ledger.start(app);
                }
                let numbers = app.next_executor..app.next_executor.saturating_add(app.missing_executors());
                claim.served = Some(Box::new(Served { terms, own: executors_by_worker(app), numbers }));
            }
        }
        self.grant(claim, now_ms).ok_or(Reason::NoRoom)?;
        self.ledger.add(app, claim.step.total());
        claim.held = Resources::total([claim.held, claim.step.total()]);
        claim.step = Step { driver: None, executors: 1, is_start: false, ..claim.step };
        Ok(())
    }

    fn check_limits(&self, claim: &Claim<'a>) -> Result<(), Reason<'a>> {
        let limit = self.ledger.limit(claim.app, claim.step.total(), claim.is_new());
        limit.map_or(Ok(()), |(queue, limit)| Err(Reason::Limited { queue, limit }))
    }

    /// Where the claim's first step of this round may go, once nothing speaks against it.
    fn admit(&mut self, claim: &Claim<'a>, now_ms: u64) -> Result<Terms<'a>, Reason<'a>> {
        let (app, step) = (claim.app, &claim.step);
        if let Some(until_ms) = setbacks::next_driver_ms(app, now_ms) {
            self.look_again(until_ms);
            return Err(Reason::DriverPutOff { until_ms });
        }
        let mut terms = Terms::of(app, step, &self.rooms, &self.setbacks);
        terms.packs = self.ledger.state.queue(app.queue()).packs;
        if let Some(until_ms) = terms.end_ms() {
            self.look_again(until_ms);
        }
        if step.is_start && !self.rooms.could_hold(step, &terms) {
            return Err(Reason::TooLarge);
        }
        let fits = self
            .check_limits(claim)
            .and_then(|()| self.rooms.hold(step, &terms).then_some(()).ok_or(Reason::NoRoom));
        let victims = match fits {
            Ok(()) => Vec::new(),
            Err(reason) => self.victims(claim, &terms, reason).ok_or(reason)?,
        };
        if let Some(until_ms) = setbacks::next_executor_ms(app, now_ms) {
            self.look_again(until_ms);
            return Err(Reason::ExecutorPutOff { until_ms });
        }
        for Victim { app: giver, number, process } in victims {
            self.rooms.release(process);
            self.ledger.subtract(giver, process.resources);
            self.grants.push(Command::PreemptExecutor {
                application: giver.id.clone(),
                number,
                for_queue: app.queue().to_owned(),
                at_ms: now_ms,
            });
        }
        Ok(terms)
    }

    fn victims(
        &mut self,
        claim: &Claim<'a>,
        terms: &Terms<'a>,
        reason: Reason<'a>,
    ) -> Option<Vec<Victim<'a>>> {
        let (leaf, need) = (claim.app.queue(), claim.step.total());
        let may_help = matches!(reason, Reason::NoRoom | Reason::Limited { limit: Limit::Max, .. })
            && lineage(leaf).any(|queue| self.ledger.guarantees(queue, need));
        if !may_help || !self.grants.is_empty() || self.preempted_in_vain.contains(&(leaf, need)) {
            return None;
        }
        let victims = preemption::victims(claim, terms, &self.rooms, &self.ledger);
        self.preempted_in_vain.extend(victims.is_none().then_some((leaf, need)));
        victims
    }

    fn grant(&mut self, claim: &mut Claim<'a>, now_ms: u64) -> Option<()> {
        let (app, step) = (claim.app, &claim.step);
        let Served { terms, own, numbers } = claim.served.as_deref_mut()?;
        if let Some(driver) = step.driver {
            let worker = self.rooms.take(self.rooms.best_for_driver(driver, step, terms)?, driver);
            self.grants.push(Command::GrantDriver {
                application: app.id.clone(),
                attempt: app.driver_starts(),
                worker: worker.id.clone(),
                incarnation: worker.incarnation,
                at_ms: now_ms,
            });
        }
        for number in numbers
            .take((step.executors as usize).min(MAX_GRANTS_PER_ROUND.saturating_sub(self.grants.len())))
        {
            let worker = self.rooms.take(self.rooms.best(step.executor, terms, own)?, step.executor);
            *own.entry(&worker.id).or_default() += 1;
            self.grants.push(Command::GrantExecutor {
                application: app.id.clone(),
                number,
                worker: worker.id.clone(),
                incarnation: worker.incarnation,
                at_ms: now_ms,
            });
        }
        Some(())
    }

    fn look_again(&mut self, at_ms: u64) {
        self.look_again_ms = Some(self.look_again_ms.map_or(at_ms, |nearest| nearest.min(at_ms)));
    }
}
