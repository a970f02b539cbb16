//! One application that was passed over for lack of something: what speaks against each worker, and what would help.

use super::Obstacle;
use super::words::{amount, cores, counts, first_line};
use crate::scheduler::elastic::Step;
use crate::scheduler::rooms::Room;
use crate::scheduler::setbacks::Fault;
use crate::scheduler::terms::Terms;
use crate::scheduler::{Limit, NOTICE_MS, Reason, Round};
use crate::state::{Application, ClusterState, Worker};
use firesteel_common::settings::{APART, LABELS, PER_WORKER};
use firesteel_common::{ApplicationSpec, ExecutorState, MemorySize, REQUIRE_AXES, Resources, WorkerId};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

/// What the application may have of a worker: nothing where nothing of it may be placed.
struct Offer<'a> {
    worker: &'a Worker,
    free: Resources,
    capacity: Resources,
}

/// One application that was passed over, and the workers as the round has left them.
pub(super) struct Case<'r, 'a> {
    state: &'a ClusterState,
    round: &'r Round<'a>,
    app: &'a Application,
    reason: Reason<'a>,
    step: Step,
    terms: Terms<'a>,
    /// There is room for the whole step.
    has_room: bool,
}

impl<'r, 'a> Case<'r, 'a> {
    pub fn new(round: &'r Round<'a>, app: &'a Application, reason: Reason<'a>) -> Option<Self> {
        let step = Step::next(app)?;
        let mut terms = Terms::of(app, &step, &round.rooms, &round.setbacks);
        if reason == Reason::NoRoom {
            let ahead = round.reservations.selective.iter().map(|other| &other.app.id);
            terms.yields_to = ahead.take_while(|id| **id != app.id).collect();
        }
        let has_room = round.rooms.hold(&step, &terms);
        Some(Self { state: round.ledger.state, round, app, reason, step, terms, has_room })
    }

    /// Goes on with `text`.
    pub fn explain(&self, mut text: String) -> (String, BTreeMap<WorkerId, Obstacle>) {
        let workers: BTreeMap<_, _> =
            self.round.rooms.all.iter().map(|room| (room.worker.id.clone(), self.obstacle(room))).collect();
        text.push_str(&self.next_driver());
        if workers.is_empty() {
            text.push_str(&self.no_workers());
        } else if !self.round.rooms.could_hold(&self.step, &self.terms) {
            text.push_str(&self.never());
        } else if self.reason == Reason::Preempting {
            let (needs, seconds) = (self.needs(), NOTICE_MS / 1000);
            let _ = write!(
                text,
                "Needs {needs}. Executors of other queues make room for the guarantee within {seconds} s."
            );
        } else if self.reason == Reason::KeptForExecutors {
            let _ = write!(
                text,
                "Needs {}. The drivers of other sessions leave only the room that executors need; stop an idle session, or add a worker.",
                self.needs()
            );
        } else if let Reason::Limited { queue, limit } = self.reason {
            let _ = write!(text, "Needs {}. {}.", self.needs(), self.limited(queue, limit));
        } else if self.has_room && matches!(self.reason, Reason::DriverPutOff { .. }) {
            // Only the delay speaks against it.
            text.truncate(text.trim_end().len());
        } else {
            let _ = write!(text, "Needs {}. {}.", self.needs(), counts(&workers));
            if let Some(remedy) = self.remedy(&workers) {
                let _ = write!(text, " {remedy}.");
            }
        }
        (text, workers)
    }

    fn offers(&self) -> impl Iterator<Item = Offer<'a>> {
        self.round.rooms.all.iter().map(|room| {
            let open = |amount| if self.terms.admit(room) { amount } else { Resources::default() };
            Offer { worker: room.worker, free: open(room.free), capacity: open(room.worker.capacity) }
        })
    }

    /// "The driver is started again 4 s after it exited with code 1. " Empty unless its driver ended and another follows.
    fn next_driver(&self) -> String {
        let app = self.app;
        let Some((_, last)) = app.driver().filter(|_| app.awaits_next_driver()) else { return String::new() };
        let delay_ms = app.driver_retry_at_ms.saturating_sub(last.ended_ms.unwrap_or(0));
        let why = first_line(&last.message);
        let subject = if last.state == ExecutorState::Lost { "" } else { "it " };
        let driver = app.spec.kind.subject();
        format!("The {driver} is started again {} s after {subject}{why}. ", delay_ms / 1000)
    }

    /// What the flags for [`Step::first`] begin with.
    fn flags(&self) -> &'static str {
        if self.step.executors > 0 { "--executor" } else { "--driver" }
    }

    /// The custom resources of [`Step::first`].
    fn amounts(&self) -> &[(&'a str, usize)] {
        if self.step.executors > 0 { &self.terms.executor_amounts } else { &self.terms.driver_amounts }
    }

    fn obstacle(&self, room: &Room<'a>) -> Obstacle {
        let (need, worker, terms) = (self.step.first(), room.worker, &self.terms);
        if worker.draining {
            Obstacle::Draining
        } else if let Some(why) = terms.avoided(worker) {
            match why {
                Fault::FailedLaunch(why) if !worker.is_disk_full => {
                    Obstacle::CannotLaunch { why: first_line(why) }
                }
                Fault::FailedLaunch(_) | Fault::DiskFull => Obstacle::DiskFull,
                Fault::Excluded(reason) => Obstacle::Excluded(reason),
            }
        } else if !terms.isolates(worker) {
            Obstacle::LacksIsolation
        } else if !terms.has_python(worker) {
            Obstacle::LacksPython
        } else if !terms.selects(worker) {
            Obstacle::LacksLabels
        } else if let Some(rival) = terms.rival(room) {
            Obstacle::KeptApart(rival.clone())
        } else if !worker.capacity.fits(need) {
            Obstacle::TooSmall { capacity: worker.capacity }
        } else if let Some((name, _)) =
            self.amounts().iter().find(|(name, amount)| room.free_units(name) < *amount)
        {
            Obstacle::LacksResource((*name).to_owned())
        } else if self.step.executors > 0
            && terms.per_worker.is_some_and(|most| terms.executors_on(worker) >= most)
        {
            Obstacle::HasEnough
        } else if room.free.cores < need.cores {
            Obstacle::LacksCores { free: room.free.cores }
        } else if room.free.memory_mib < need.memory_mib {
            Obstacle::LacksMemory { free_mib: room.free.memory_mib }
        } else if let Some(first) = terms.reserver(room) {
            Obstacle::HeldFor(first.clone())
        } else if let Reason::Behind(first) = self.reason {
            Obstacle::HeldFor(first.clone())
        } else if matches!(self.reason, Reason::Limited { .. }) {
            Obstacle::Limited
        } else if self.has_room {
            Obstacle::Fits
        } else if self.step.executors > 1 {
            Obstacle::TooFewAtOnce
        } else {
            Obstacle::NoRoomForDriver
        }
    }

    fn needs(&self) -> String {
        let with = |need, amounts: &[(&str, usize)]| {
            amounts.iter().fold(amount(need), |text, (name, units)| format!("{text}/{units} {name}"))
        };
        let subject = self.app.spec.kind.subject();
        let driver = self
            .step
            .driver
            .map(|driver| format!("{} for the {subject}", with(driver, &self.terms.driver_amounts)));
        let executor = with(self.step.executor, &self.terms.executor_amounts);
        let executors = match self.step.executors {
            0 => None,
            1 => Some(format!("{executor} per executor")),
            n => Some(format!("{n} executors at the same time with {executor} each")),
        };
        [executors, driver].into_iter().flatten().collect::<Vec<_>>().join(" and ")
    }

    fn limited(&self, queue: &str, limit: Limit) -> String {
        let (rules, account, user) =
            (self.state.queue(queue), self.round.ledger.account(queue), self.app.spec.user.as_str());
        let has = |used: Option<&Resources>| {
            used.filter(|used| used.memory_mib > 0).map_or("nothing".to_owned(), |used| amount(*used))
        };
        let cause = match limit {
            Limit::Running => {
                format!("runs {} and may run {} at a time", account.running, rules.max_running.unwrap_or(0))
            }
            Limit::UserMax => format!(
                "allows a user {}, and {user} has {}",
                rules.user_max,
                has(account.used_by_user.get(user))
            ),
            Limit::Max => format!("may have {}, and has {}", rules.max, has(Some(&account.used))),
        };
        format!("Queue {queue} {cause}; submit queues set {queue} changes its limits")
    }

    fn no_workers(&self) -> String {
        let gone = self.state.workers().max_by_key(|w| (w.status_changed_ms, &w.id));
        match gone {
            None => "No worker has registered: start-worker.sh URL starts one.".to_owned(),
            Some(last) => format!(
                "No worker is alive (the last was {}, {}): start-worker.sh URL starts one.",
                last.id, last.status
            ),
        }
    }

    /// Nothing that could be released would help.
    fn never(&self) -> String {
        let open = |worker: &Worker| worker.takes_work();
        if !self.offers().any(|offer| open(offer.worker)) {
            return "Every worker is being drained; submit workers undrain WORKER takes that back, or add a worker.".to_owned();
        }
        if !self.offers().any(|offer| open(offer.worker) && self.terms.isolates(offer.worker)) {
            let axes: Vec<&str> = self.app.spec.required_axes().collect();
            return format!(
                "No worker isolates as {REQUIRE_AXES} demands ({}); demand less, or see the table of a worker for what it lacks.",
                axes.join(", ")
            );
        }
        if !self.offers().any(|offer| open(offer.worker) && self.terms.has_python(offer.worker)) {
            if self.offers().any(|offer| open(offer.worker) && offer.worker.python.is_none()) {
                return "No worker has said yet whether it has a Python with PySpark 4; one that has just started needs a moment.".to_owned();
            }
            return "No worker has a Python with PySpark 4; pip install pyspark-client there, start workers with --python, or send an \
                    environment along with --archives.".to_owned();
        }
        let rooms = || {
            self.round.rooms.all.iter().filter(|room| open(room.worker) && self.terms.selects(room.worker))
        };
        if rooms().next().is_none() {
            return format!(
                "No worker has the labels {} ({}); start one with --label, or ask for others.",
                self.terms.selector, LABELS.about.name
            );
        }
        if let Some(rival) = rooms().map(|room| self.terms.rival(room)).reduce(Option::and).flatten() {
            return format!(
                "Every worker runs an application of the same {}, such as {rival}; wait for its end, or add a worker.",
                APART.about.name
            );
        }
        let executor_amounts = self.terms.executor_amounts.iter().filter(|_| self.step.executors > 0);
        for (name, units) in
            executor_amounts.chain(self.terms.driver_amounts.iter().filter(|_| self.step.driver.is_some()))
        {
            let most = rooms().map(|room| room.units(name)).max().unwrap_or(0);
            if most < *units {
                return format!(
                    "No worker has {units} {name}: the most is {most}; start one with --resource {name}=SCRIPT, or ask for less."
                );
            }
        }
        if let Some(most) = self
            .terms
            .per_worker
            .filter(|most| (*most as usize).saturating_mul(rooms().count()) < self.step.executors as usize)
        {
            return format!(
                "Too few workers for {} executors at the same time with {}={most}; raise that, or add a worker.",
                self.step.executors, PER_WORKER.about.name
            );
        }
        if !rooms().any(|room| self.terms.has_python(room.worker)) {
            return format!(
                "No worker with the labels {} has a Python with PySpark 4; pip install pyspark-client there, or start it with --python.",
                self.terms.selector
            );
        }
        let (need, flags) = (self.step.first(), self.flags());
        let largest_cores = self.offers().map(|offer| offer.capacity.cores).max().unwrap_or(0);
        let largest_mib = self.offers().map(|offer| offer.capacity.memory_mib).max().unwrap_or(0);
        if largest_cores < need.cores {
            return format!(
                "No worker has {} cores: the largest has {largest_cores}; lower {flags}-cores or add a larger worker.",
                need.cores
            );
        }
        if largest_mib < need.memory_mib {
            return format!(
                "No worker has {} of memory: the largest has {}; lower {flags}-memory or add a larger worker.",
                MemorySize::from_mib(need.memory_mib),
                MemorySize::from_mib(largest_mib)
            );
        }
        if !self.offers().any(|offer| offer.capacity.fits(need)) {
            return format!(
                "No worker has {} together; lower {flags}-cores or {flags}-memory, or add a larger worker.",
                amount(need)
            );
        }
        let executors = match self.step.executors {
            0 | 1 => format!("an executor ({})", amount(need)),
            n => format!("{n} executors ({} each)", amount(need)),
        };
        match self.step.driver {
            Some(driver) => format!(
                "No place for the {} ({}) besides {executors}, even on idle workers; lower --driver-memory or \
                 --executor-memory, or add a worker.",
                self.app.spec.kind.subject(),
                amount(driver),
            ),
            None => format!(
                "No place for {executors} at the same time, even on idle workers; lower --executor-memory, or add a worker."
            ),
        }
    }

    fn remedy(&self, workers: &BTreeMap<WorkerId, Obstacle>) -> Option<String> {
        match self.reason {
            Reason::Behind(first) if workers.values().any(|o| matches!(o, Obstacle::HeldFor(_))) => {
                Some(format!("{first} is ahead in the queue and comes first"))
            }
            Reason::ExecutorPutOff { .. } if self.has_room => Some(format!(
                "{} executors in a row ended soon after their start; the next is tried in a moment",
                self.app.quick_ends
            )),
            _ => {
                let ways: Vec<String> = [self.release(), self.smaller()].into_iter().flatten().collect();
                (!ways.is_empty()).then(|| ways.join("; or "))
            }
        }
    }

    /// The worker that lacks least, and who would have to give it back.
    fn release(&self) -> Option<String> {
        let first = self.step.first();
        // Without a place for the driver elsewhere, one worker must hold both.
        let driver_besides = self.step.driver.filter(|_| self.step.executors > 0);
        let for_driver =
            self.offers().filter(|offer| driver_besides.is_some_and(|driver| offer.free.fits(driver)));
        let for_driver: Vec<&WorkerId> = for_driver.map(|offer| &offer.worker.id).take(2).collect();
        let lack_on = |offer: &Offer<'_>| {
            let elsewhere = for_driver.iter().any(|other| **other != offer.worker.id);
            let besides = driver_besides.filter(|_| !elsewhere);
            Resources::total([first].into_iter().chain(besides)).saturating_sub(offer.free)
        };
        let (lack, worker) = self
            .offers()
            .filter(|offer| offer.capacity.fits(first))
            .map(|offer| (lack_on(&offer), offer.worker))
            .min_by_key(|(lack, worker)| (lack.cores, lack.memory_mib, &worker.id))?;
        let lack_text = match (lack.cores, lack.memory_mib) {
            (0, 0) => return None,
            (0, mib) => MemorySize::from_mib(mib).to_string(),
            (n, 0) => cores(n),
            (n, mib) => format!("{} and {}", cores(n), MemorySize::from_mib(mib)),
        };
        let there = worker.live.iter().filter_map(|id| self.state.application(id.application()));
        let holder = there
            .filter(|other| other.id != self.app.id && held_on(self.state, other, worker).fits(lack))
            .min_by_key(|other| other.sequence);
        Some(match holder {
            Some(other) => format!("Fits when {} releases {lack_text}", other.id),
            None => format!("Fits when {} releases {lack_text}", worker.id),
        })
    }

    /// A smaller executor, or driver where no executor is needed, that would fit now.
    fn smaller(&self) -> Option<String> {
        if matches!(self.reason, Reason::Behind(_)) {
            return None;
        }
        let (need, flags) = (self.step.first(), self.flags());
        let (cores_min, memory_min) = match self.step.executors {
            0 => (0, ApplicationSpec::MIN_DRIVER_MEMORY_MIB),
            _ => (1, ApplicationSpec::MIN_EXECUTOR_MEMORY_MIB),
        };
        let fits = |smaller: Resources| {
            let step = match self.step.executors {
                0 => Step { driver: Some(smaller), ..self.step.clone() },
                _ => Step { executor: smaller, ..self.step.clone() },
            };
            self.round.rooms.hold(&step, &self.terms)
        };
        let free_cores = self.offers().map(|offer| offer.free.cores);
        let fewer_cores = free_cores.filter(|free| (cores_min..need.cores).contains(free));
        if let Some(cores) =
            fewer_cores.collect::<BTreeSet<_>>().into_iter().rfind(|&cores| fits(Resources { cores, ..need }))
        {
            return Some(format!("{flags}-cores {cores}"));
        }
        let free_memory = self.offers().map(|offer| offer.free.memory_mib);
        let less_memory = free_memory.filter(|free| (memory_min..need.memory_mib).contains(free));
        let most = less_memory
            .collect::<BTreeSet<_>>()
            .into_iter()
            .rfind(|&memory_mib| fits(Resources { memory_mib, ..need }));
        most.map(|mib| format!("{flags}-memory {mib}m"))
    }
}

/// What an application's live processes hold on one worker.
fn held_on(state: &ClusterState, app: &Application, worker: &Worker) -> Resources {
    let own = worker.live.iter().filter(|id| *id.application() == app.id);
    Resources::total(own.filter_map(|id| state.process(id)).map(|process| process.resources))
}
