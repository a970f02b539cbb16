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
//! | a queue below its guarantee takes executors from those beyond theirs, after a notice | [`preemption`] |
//! | while others wait, elastic applications give back idle executors, and shrink to their share of their queue | [`sharing`] |
//! | executors on a worker that is being drained get notice, too | [`notices`] |
//! | an application that somebody holds, or that waits for a time or for others, keeps its place, gets nothing and holds nobody | [`queue`] |
//! | an application starts with its driver and its least number of executors at the same time, or not at all: two that each held a part could wait for each other | [`elastic`] |
//! | after that it gets one executor after the other up to the most it can use; what it cannot get now is free for those behind it | [`elastic`] |
//! | one that lacks room for its start holds everything behind it, else small applications would starve a large one; one that idle workers could not hold either, or whose next driver is put off, holds nobody; one that asks for labels or custom resources holds only the workers that have them | [`queue`] |
//! | the drivers of sessions leave room for an executor of each of them; a session that waits for that holds nobody | [`rooms`] |
//! | failures put off the next executor and the next driver, and workers that could not launch something, or that a driver has excluded, are avoided | [`setbacks`] |
//! | a process goes only where there is room for it, and what else its application asks for | [`terms`] |
//! | of those workers it goes to the one with the most free cores, or the fewest if its queue packs | [`rooms`] |

mod demand;
mod elastic;
mod ledger;
mod notices;
mod preemption;
mod preview;
mod queue;
mod rooms;
mod setbacks;
mod sharing;
mod spares;
mod terms;
mod why;

pub use demand::{Demand, Shape};
pub use elastic::ExecutorRange;
pub use ledger::{Account, Ledger, Limit, WHOLE_SHARE};
pub(crate) use preemption::spare;
pub use preemption::{NOTICE_MS, is_preemptible};
pub use preview::{Preview, preview};
pub(crate) use setbacks::pending;
pub use sharing::Contention;
pub use spares::{has_whole_cluster, spare_worker};
pub(crate) use why::first_line;
pub use why::{Explanation, Obstacle, Reasons, waiting};

use crate::command::Command;
use crate::process::Notice;
use crate::state::{Application, ClusterState};
use elastic::Step;
use firesteel_common::queues::lineage;
use firesteel_common::{ApplicationId, Resources};
use preemption::Preemptions;
use queue::{Claim, Lines, Reservations, Served};
use rooms::Rooms;
use setbacks::Setbacks;
use terms::Terms;

/// A round's grants are one batch in the log; what is left comes with the next round. A gang is never cut.
/// Every batch copies the applications that it touches, so larger ones are cheaper; but Raft sends no heartbeat while it applies one.
pub const MAX_GRANTS_PER_ROUND: usize = 4000;

/// What the scheduler decides about a state at a time.
#[derive(Debug)]
pub struct Round<'a> {
    /// What the leader shall propose: grants, notices and evictions. Nothing when all is placed that can be.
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
    preemptions: Preemptions<'a>,
    reservations: Reservations<'a>,
    now_ms: u64,
}

/// The rule by which an application was passed over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason<'a> {
    /// Somebody holds the application.
    Held,
    /// It is to start when that one has finished.
    After(&'a ApplicationId),
    /// It is to start at this time.
    NotBefore { at_ms: u64 },
    /// Executors of other queues have notice, and their room is kept for it.
    Preempting,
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
    /// It is a session whose driver would take the last room for the executors of sessions.
    KeptForExecutors,
}

/// Decides what is granted in the given state, and to whom nothing.
pub fn schedule(state: &ClusterState, now_ms: u64) -> Round<'_> {
    let mut round = Round {
        grants: Vec::new(),
        passed_over: Vec::new(),
        look_again_ms: None,
        rooms: Rooms::of(state),
        setbacks: Setbacks::of(state, now_ms),
        ledger: Ledger::empty(state),
        preemptions: Preemptions::default(),
        reservations: Reservations::default(),
        now_ms,
    };
    round.give_notice_of_drains();
    let mut lines = Lines::new(now_ms);
    for app in state.active() {
        // One line without limits needs no accounts.
        if state.has_queues() {
            round.ledger.enter(app);
        }
        round.rooms.note_group(app);
        if let Some((_, driver)) = app.live_driver() {
            round.rooms.note_session(app, &driver.worker);
        }
        round.follow_notices(app);
        match Step::next(app) {
            Some(step) => lines.push(Claim { app, step, held: app.held(), served: None }, &round.ledger),
            None if app.is_held() => round.passed_over.push((app, Reason::Held)),
            None => {}
        }
    }
    while let Some(mut claim) = lines.pop(&round.ledger).filter(|_| round.grants.len() < MAX_GRANTS_PER_ROUND)
    {
        let holder = || round.reservations.holder(&claim, &round.ledger).map(Reason::Behind);
        let hindrance = deferral(claim.app, now_ms).or_else(holder);
        match hindrance.map_or_else(|| round.serve(&mut claim), Err) {
            Ok(()) if claim.missing() > 0 => lines.push(claim, &round.ledger),
            Ok(()) => {}
            Err(reason) => {
                round.pass_over(&claim, reason);
                // The rest of a line that is held needs no turns.
                if round.reservations.note(&claim, reason, &round.ledger) {
                    while let Some(next) = lines.pop_of(claim.app.queue()) {
                        round.pass_over(
                            &next,
                            deferral(next.app, now_ms).unwrap_or(Reason::Behind(&claim.app.id)),
                        );
                    }
                }
            }
        }
    }
    round
}

/// Why the application does not take its turn yet.
fn deferral(app: &Application, now_ms: u64) -> Option<Reason<'_>> {
    // A clock that steps back does not stop what has begun.
    let at_ms = app.not_before_ms.filter(|at_ms| *at_ms > now_ms && app.drivers.is_empty());
    let time = at_ms.map(|at_ms| Reason::NotBefore { at_ms });
    app.is_held().then_some(Reason::Held).or(app.after.first().map(Reason::After)).or(time)
}

impl<'a> Round<'a> {
    fn pass_over(&mut self, claim: &Claim<'a>, reason: Reason<'a>) {
        if let Reason::NotBefore { at_ms } = reason {
            self.look_again(at_ms);
        }
        if claim.served.is_none() {
            self.passed_over.push((claim.app, reason));
        }
    }

    /// Grants the claim's step; its next one is one more executor.
    fn serve(&mut self, claim: &mut Claim<'a>) -> Result<(), Reason<'a>> {
        let app = claim.app;
        match &claim.served {
            Some(served) => self.check_room(claim, &served.terms)?,
            None => {
                let mut terms = self.admit(claim)?;
                terms.count_executors();
                if claim.is_new() {
                    self.ledger.start(app);
                }
                let numbers = app.next_executor..app.next_executor.saturating_add(app.missing_executors());
                claim.served = Some(Box::new(Served { terms, numbers }));
            }
        }
        self.grant(claim).ok_or(Reason::NoRoom)?;
        self.ledger.add(app, claim.step.total());
        claim.held = Resources::total([claim.held, claim.step.total()]);
        claim.step = claim.step.one_more();
        Ok(())
    }

    /// Where the claim's first step of this round may go, once nothing speaks against it.
    fn admit(&mut self, claim: &Claim<'a>) -> Result<Terms<'a>, Reason<'a>> {
        let (app, step) = (claim.app, &claim.step);
        if let Some(until_ms) = setbacks::next_driver_ms(app, self.now_ms) {
            self.look_again(until_ms);
            return Err(Reason::DriverPutOff { until_ms });
        }
        let mut terms = Terms::of(app, step, &self.rooms, &self.setbacks);
        terms.packs = self.ledger.state.queue(app.queue()).packs;
        terms.yields_to = self.reservations.reservers(claim, &self.ledger);
        if let Some(until_ms) = terms.end_ms() {
            self.look_again(until_ms);
        }
        if step.is_start && !self.rooms.could_hold(step, &terms) {
            return Err(Reason::TooLarge);
        }
        if let Err(reason) = self.check_room(claim, &terms) {
            if reason == Reason::NoRoom && step.is_start && terms.is_selective() {
                self.rooms.reserve(step, &terms);
                self.reservations.selective.push(terms);
            }
            return Err(reason);
        }
        if let Some(until_ms) = setbacks::next_executor_ms(app, self.now_ms) {
            self.look_again(until_ms);
            return Err(Reason::ExecutorPutOff { until_ms });
        }
        Ok(terms)
    }

    /// Whether the limits and the workers allow the step now. If not, and a guarantee covers it, room is made.
    fn check_room(&mut self, claim: &Claim<'a>, terms: &Terms<'a>) -> Result<(), Reason<'a>> {
        let (app, more) = (claim.app, claim.step.total());
        let reason = match self.ledger.limit(app, more, claim.is_new()) {
            Some((queue, limit)) => Reason::Limited { queue, limit },
            None if self.rooms.hold(&claim.step, terms) => return Ok(()),
            None if !terms.kept_for_executors.is_empty() => Reason::KeptForExecutors,
            None => Reason::NoRoom,
        };
        let may_help = matches!(reason, Reason::NoRoom | Reason::Limited { limit: Limit::Max, .. })
            && lineage(app.queue()).any(|queue| self.ledger.guarantees(queue, more));
        if !may_help {
            return Err(reason);
        }
        let victims =
            self.preemptions.make_room(claim, terms, &mut self.rooms, &mut self.ledger).ok_or(reason)?;
        let notice = Notice::Preemption {
            for_application: app.id.clone(),
            for_queue: app.queue().to_owned(),
            until_ms: self.now_ms.saturating_add(NOTICE_MS),
        };
        for victim in victims {
            self.grants.push(Command::GiveNotice {
                application: victim.app.id.clone(),
                number: victim.number,
                notice: notice.clone(),
            });
        }
        Err(Reason::Preempting)
    }

    fn grant(&mut self, claim: &mut Claim<'a>) -> Option<()> {
        let (app, step, at_ms) = (claim.app, &claim.step, self.now_ms);
        let Served { terms, numbers } = claim.served.as_deref_mut()?;
        if let Some(driver) = step.driver {
            let place = self.rooms.best_for_driver(driver, step, terms)?;
            let worker = self.rooms.take(place, driver, &terms.driver_amounts, terms);
            self.rooms.note_session(app, &worker.id);
            self.grants.push(Command::GrantDriver {
                application: app.id.clone(),
                attempt: app.driver_starts(),
                worker: worker.id.clone(),
                incarnation: worker.incarnation,
                at_ms,
            });
        }
        for number in numbers.take(step.executors as usize) {
            let place = self.rooms.best_for_executor(step.executor, terms)?;
            let worker = self.rooms.take(place, step.executor, &terms.executor_amounts, terms);
            *terms.executors.entry(&worker.id).or_default() += 1;
            self.grants.push(Command::GrantExecutor {
                application: app.id.clone(),
                number,
                worker: worker.id.clone(),
                incarnation: worker.incarnation,
                at_ms,
            });
        }
        Some(())
    }

    fn look_again(&mut self, at_ms: u64) {
        self.look_again_ms = Some(self.look_again_ms.map_or(at_ms, |nearest| nearest.min(at_ms)));
    }
}
