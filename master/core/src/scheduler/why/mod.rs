//! Why an application waits, in words: what the scheduler's round says of it, worker by worker, and a way out.

mod words;

pub(crate) use words::first_line;

use super::elastic::Step;
use super::fit::{Offer, Terms};
use super::{Limit, Reason, Round, schedule};
use crate::state::{Application, ClusterState, Hold, Worker};
use firesteel_common::{
    ApplicationId, ApplicationSpec, ApplicationState, ExecutorState, MemorySize, REQUIRE_AXES, Resources,
    WorkerId,
};
use std::collections::BTreeMap;
use std::fmt::Write;
use words::{amount, cores, counts, ordinal};

/// Why one application has not got all that it asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation {
    /// 1 is the head of the queue; `None` while the application is held, and once it runs with fewer executors than it wants.
    pub queue_position: Option<u32>,
    /// For people: "Waiting, 2nd in queue. Needs …"
    pub text: String,
    /// For each alive worker the first thing that speaks against it.
    pub workers: BTreeMap<WorkerId, Obstacle>,
}

/// What keeps an executor (or, where none is needed, the driver) from a worker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// It would not fit if the worker were idle.
    TooSmall {
        capacity: Resources,
    },
    LacksCores {
        free: u32,
    },
    LacksMemory {
        free_mib: u64,
    },
    /// Nothing new is placed on it.
    Draining,
    /// It does not isolate as the application demands.
    LacksIsolation,
    /// It has no Python that runs the script.
    LacksPython,
    /// Something could not be started there, and there are others. Why, in words that follow a process's name.
    CannotLaunch {
        why: String,
    },
    /// An executor would fit, but not as many as have to start at the same time.
    TooFewAtOnce,
    /// An executor would fit, but there is no place for the driver at the same time.
    NoRoomForDriver,
    /// An executor would fit, but that application comes first.
    HeldFor(ApplicationId),
    /// An executor would fit, but a limit of the queue keeps it back.
    Limited,
    /// Nothing is granted to the application: somebody holds it.
    Held,
    /// Nothing: the next attempt has been put off after failures.
    Fits,
}

/// Explains every application that the scheduler passes over now. One that is granted something is left out: a reason that is gone
/// before anybody reads it is noise.
pub fn waiting(state: &ClusterState, now_ms: u64) -> BTreeMap<ApplicationId, Explanation> {
    let round = schedule(state, now_ms);
    let mut queued: BTreeMap<String, u32> = BTreeMap::new();
    let explain = |&(app, reason): &(&Application, Reason<'_>)| {
        let explanation = match &app.hold {
            Some(hold) => held(state, app, hold),
            None => {
                let is_queued = app.state == ApplicationState::Waiting;
                let queued = queued.entry(app.queue().to_owned()).or_default();
                *queued += u32::from(is_queued);
                Case::new(state, &round, app, reason)?.explain(is_queued.then_some(*queued))
            }
        };
        Some((app.id.clone(), explanation))
    };
    round.passed_over.iter().filter_map(explain).collect()
}

/// Nobody waits behind it, and it is not counted in the queue.
fn held(state: &ClusterState, app: &Application, hold: &Hold) -> Explanation {
    let by = if hold.by.is_empty() { String::new() } else { format!(" by {}", hold.by) };
    Explanation {
        queue_position: None,
        text: format!(
            "Held{by}: nothing is granted to it. submit resume {} lets it go on, in its old place in the queue.",
            app.id
        ),
        workers: state.alive_workers().map(|worker| (worker.id.clone(), Obstacle::Held)).collect(),
    }
}

/// One application that was passed over, and the workers as the round has left them.
struct Case<'r, 'a> {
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
    fn new(
        state: &'a ClusterState,
        round: &'r Round<'a>,
        app: &'a Application,
        reason: Reason<'a>,
    ) -> Option<Self> {
        let step = Step::next(app)?;
        let terms = Terms::of(app, &step, &round.rooms, &round.setbacks);
        let has_room = round.rooms.hold(&step, &terms);
        Some(Self { state, round, app, reason, step, terms, has_room })
    }

    fn explain(&self, queue_position: Option<u32>) -> Explanation {
        let workers: BTreeMap<_, _> =
            self.offers().map(|offer| (offer.worker.id.clone(), self.obstacle(&offer))).collect();
        let mut text = match queue_position {
            Some(n) if self.state.has_queues() => {
                format!("Waiting, {} in queue {}. ", ordinal(n), self.app.queue())
            }
            Some(n) => format!("Waiting, {} in queue. ", ordinal(n)),
            None => {
                let target = self.app.executor_target();
                format!("{} of {target} executors granted. ", target - self.app.missing_executors())
            }
        };
        text.push_str(&self.next_driver());
        if workers.is_empty() {
            text.push_str(&self.no_workers());
        } else if !self.round.rooms.could_hold(&self.step, &self.terms) {
            text.push_str(&self.never());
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
        Explanation { queue_position, text, workers }
    }

    fn offers(&self) -> impl Iterator<Item = Offer<'a>> {
        self.round.rooms.offers(&self.terms)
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

    fn obstacle(&self, offer: &Offer<'_>) -> Obstacle {
        let need = self.step.first();
        if offer.worker.draining {
            Obstacle::Draining
        } else if let Some(why) = self.terms.avoided(offer.worker) {
            Obstacle::CannotLaunch { why: first_line(why) }
        } else if !self.terms.isolates(offer.worker) {
            Obstacle::LacksIsolation
        } else if !self.terms.has_python(offer.worker) {
            Obstacle::LacksPython
        } else if !offer.capacity.fits(need) {
            Obstacle::TooSmall { capacity: offer.capacity }
        } else if offer.free.cores < need.cores {
            Obstacle::LacksCores { free: offer.free.cores }
        } else if offer.free.memory_mib < need.memory_mib {
            Obstacle::LacksMemory { free_mib: offer.free.memory_mib }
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
        let subject = self.app.spec.kind.subject();
        let driver = self.step.driver.map(|driver| format!("{} for the {subject}", amount(driver)));
        let executor = amount(self.step.executor);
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
            None => "No worker has registered: scripts/start-worker.sh URL starts one.".to_owned(),
            Some(last) => format!(
                "No worker is alive (the last was {}, {}): scripts/start-worker.sh URL starts one.",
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
            return "No worker has a Python with PySpark 4; pip install pyspark-client there, start workers with --python, or send an \
                    environment along with --archives.".to_owned();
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
        let lack_on = |offer: &Offer<'_>| {
            let elsewhere = |driver| {
                self.offers().any(|other| other.worker.id != offer.worker.id && other.free.fits(driver))
            };
            let besides = driver_besides.filter(|driver| !elsewhere(*driver));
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
        let holder = self
            .state
            .active()
            .filter(|other| other.id != self.app.id)
            .find(|other| held_on(other, &worker.id).fits(lack));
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
        if let Some(cores) = fewer_cores.filter(|&cores| fits(Resources { cores, ..need })).max() {
            return Some(format!("{flags}-cores {cores}"));
        }
        let free_memory = self.offers().map(|offer| offer.free.memory_mib);
        let less_memory = free_memory.filter(|free| (memory_min..need.memory_mib).contains(free));
        let most = less_memory.filter(|&memory_mib| fits(Resources { memory_mib, ..need })).max();
        most.map(|mib| format!("{flags}-memory {mib}m"))
    }
}

/// What an application's live processes hold on one worker.
fn held_on(app: &Application, worker: &WorkerId) -> Resources {
    let processes = app.drivers.values().chain(app.executors.values());
    Resources::total(processes.filter(|p| p.is_live() && p.worker == *worker).map(|p| p.resources))
}
