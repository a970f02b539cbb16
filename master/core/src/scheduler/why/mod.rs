//! Why an application waits, in words: what the scheduler's round says of it, worker by worker, and a way out.

mod case;
mod words;

pub(crate) use words::first_line;

use super::{Contention, Reason, Round, schedule};
use crate::state::{Application, ClusterState};
use case::Case;
use firesteel_common::words::utc_time;
use firesteel_common::{ApplicationId, ApplicationState, Resources, WorkerId};
use std::collections::BTreeMap;
use std::sync::OnceLock;
use words::ordinal;

/// Lists go through the workers for each application only up to so many pairs of both.
const LISTED_PAIRS_MAX: usize = 100_000;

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
    DiskFull,
    /// The application leaves it out.
    Excluded(firesteel_common::exclusion::ExclusionReason),
    /// It does not isolate as the application demands.
    LacksIsolation,
    /// It has no Python that runs the script.
    LacksPython,
    /// It does not have the labels that the application asks for.
    LacksLabels,
    /// It has too little of this custom resource free.
    LacksResource(String),
    /// Another application of the same group is there.
    KeptApart(ApplicationId),
    /// It has as many executors of the application as one worker may have.
    HasEnough,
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
    /// Nothing is granted to the application: somebody holds it, or it waits for a time or for others.
    Held,
    /// Nothing: the next attempt has been put off after failures.
    Fits,
}

/// Why the scheduler passes applications over now. One that is granted something is left out: a reason that is gone before anybody reads
/// it is noise.
#[derive(Debug)]
pub struct Reasons<'a> {
    round: Round<'a>,
    /// With their places in their queues.
    passed_over: BTreeMap<&'a ApplicationId, (&'a Application, Reason<'a>, Option<u32>)>,
    contentions: OnceLock<BTreeMap<ApplicationId, Contention>>,
}

impl<'a> Reasons<'a> {
    pub fn of(state: &'a ClusterState, now_ms: u64) -> Self {
        let round = schedule(state, now_ms);
        let mut queued: BTreeMap<&str, u32> = BTreeMap::new();
        let place = |&(app, reason): &(&'a Application, Reason<'a>)| {
            let position =
                (app.state == ApplicationState::Waiting && deferred(app, reason).is_none()).then(|| {
                    let queued = queued.entry(app.queue()).or_default();
                    *queued += 1;
                    *queued
                });
            (&app.id, (app, reason, position))
        };
        Self {
            passed_over: round.passed_over.iter().map(place).collect(),
            round,
            contentions: OnceLock::new(),
        }
    }

    pub fn round(&self) -> &Round<'a> {
        &self.round
    }

    pub fn reason(&self, id: &ApplicationId) -> Option<Reason<'a>> {
        self.passed_over.get(id).map(|(_, reason, _)| *reason)
    }

    /// What those who wait ask of an elastic application.
    pub fn contention(&self, id: &ApplicationId) -> Contention {
        self.contentions.get_or_init(|| self.round.contentions()).get(id).copied().unwrap_or_default()
    }

    /// Looks at every worker.
    pub fn explain(&self, id: &ApplicationId) -> Option<Explanation> {
        let &(app, reason, queue_position) = self.passed_over.get(id)?;
        let (text, workers) = match deferred(app, reason) {
            Some(text) => (
                text,
                self.round.rooms.all.iter().map(|room| (room.worker.id.clone(), Obstacle::Held)).collect(),
            ),
            None => Case::new(&self.round, app, reason)?.explain(self.standing(app, queue_position)),
        };
        Some(Explanation { queue_position, text, workers })
    }

    /// As [`Self::explain`], for whoever asks about many. Where many wait in a large cluster, it looks at no worker.
    pub fn summary(&self, id: &ApplicationId) -> Option<Explanation> {
        if self.passed_over.len() * self.round.rooms.all.len() <= LISTED_PAIRS_MAX {
            return self.explain(id);
        }
        let &(app, reason, queue_position) = self.passed_over.get(id)?;
        let text = deferred(app, reason)
            .unwrap_or_else(|| format!("{}submit why {id} says more.", self.standing(app, queue_position)));
        Some(Explanation { queue_position, text, workers: BTreeMap::new() })
    }

    fn standing(&self, app: &Application, queue_position: Option<u32>) -> String {
        match queue_position {
            Some(n) if self.round.ledger.state.has_queues() => {
                format!("Waiting, {} in queue {}. ", ordinal(n), app.queue())
            }
            Some(n) => format!("Waiting, {} in queue. ", ordinal(n)),
            None => format!("{} of {} executors granted. ", app.executors.staying(), app.executor_target()),
        }
    }
}

/// Explains all who are passed over, whatever that costs.
pub fn waiting(state: &ClusterState, now_ms: u64) -> BTreeMap<ApplicationId, Explanation> {
    let reasons = Reasons::of(state, now_ms);
    reasons.passed_over.keys().filter_map(|&id| Some((id.clone(), reasons.explain(id)?))).collect()
}

/// Nobody waits behind such an application, and it is not counted in the queue.
fn deferred(app: &Application, reason: Reason<'_>) -> Option<String> {
    match reason {
        Reason::Held => {
            let by = app
                .hold
                .as_ref()
                .filter(|hold| !hold.by.is_empty())
                .map_or(String::new(), |hold| format!(" by {}", hold.by));
            Some(format!(
                "Held{by}: nothing is granted to it. submit resume {} lets it go on, in its old place in the queue.",
                app.id
            ))
        }
        Reason::After(before) => Some(format!("Starts when {before} has finished.")),
        Reason::NotBefore { at_ms } => Some(format!("Starts at {}.", utc_time(at_ms))),
        _ => None,
    }
}
