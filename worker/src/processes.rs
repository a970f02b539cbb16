//! What this worker shall run, what it runs, and what follows from the difference. No I/O, no clock.
//!
//! Assignments carry the whole desired set, so a lost, repeated or late one does no harm:
//! - desired and unknown: launch; running and not desired: stop; ended and not desired: forget;
//! - an id is launched once. A process that has ended is reported as ended for as long as it is desired, also when it had
//!   been forgotten meanwhile: ids are never used twice, so an assignment that brings one back is an old one;
//! - an epoch below the highest seen is refused whole; a launch that was granted to another life of this worker is not
//!   done, and a second grant of an id that is known changes nothing about it.
//!
//! What must not outlive the worker's lease ([`crate::lease`]) waits for one, and is killed when it has run out.

use crate::lease::OnLeaseEnd;
use firesteel_common::{
    ApplicationId, ApplicationSpec, Epoch, ExecutorState, ProcessEnd, ProcessId, Resources, Secret,
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;
use std::time::Duration;

/// How many ended processes are remembered after the masters have stopped asking for them.
pub const FORGOTTEN_MAX: usize = 1000;

/// Everything needed to start one process.
#[derive(Debug, Clone)]
pub struct Launch {
    pub id: ProcessId,
    pub resources: Resources,
    /// Its units of custom resources.
    pub addresses: firesteel_common::placement::Addresses,
    pub token: Secret,
    /// Drivers only; `None` where this build does not understand it.
    pub spec: Option<ApplicationSpec>,
    pub conf: BTreeMap<String, String>,
    /// Raft log index at which it was granted.
    pub grant_index: u64,
    /// The life of this worker that it was granted for; 0 when the master does not say.
    pub incarnation: u64,
    /// Must not outlive the lease: once that has run out, another may be started in its place.
    pub ends_with_lease: bool,
    pub user: Option<firesteel_common::grants::ApplicationUser>,
    /// The cluster's; empty if it has none.
    pub warehouse: String,
}

impl Launch {
    fn is_bound_to_lease(&self, policy: OnLeaseEnd) -> bool {
        let supervised = match &self.spec {
            Some(spec) => spec.supervise,
            // It may be.
            None => matches!(self.id, ProcessId::Driver { .. }),
        };
        self.ends_with_lease && (supervised || policy == OnLeaseEnd::Stop)
    }
}

/// The whole desired set, as of `epoch`.
#[derive(Debug, Clone)]
pub struct Assignment {
    pub epoch: Epoch,
    pub processes: Vec<Launch>,
    pub heartbeat: Duration,
    /// The newest of this worker's reports that the leader has taken; 0 for none.
    pub heard: u64,
    /// What the leader lends from the sending of that report; zero for nothing.
    pub lease: Duration,
    /// Whose map outputs this worker shall keep, with their tokens.
    pub shuffle_tenants: BTreeMap<ApplicationId, Secret>,
}

/// A process that an earlier run of this worker has launched in the same life: it still runs, or it has ended since.
#[derive(Debug, Clone)]
pub struct Earlier {
    pub id: ProcessId,
    pub resources: Resources,
    pub application_name: Option<String>,
    pub user: Option<String>,
    pub grant_index: u64,
    pub launched_ms: u64,
    pub bound_to_lease: bool,
    /// `None`: it runs.
    pub end: Option<ProcessEnd>,
}

/// One process as this worker sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Process {
    pub id: ProcessId,
    pub resources: Resources,
    /// The application's name, where the worker was told it (drivers).
    pub application_name: Option<String>,
    pub user: Option<String>,
    pub state: ExecutorState,
    pub pid: Option<u32>,
    /// Where a running executor listens.
    pub address: Option<String>,
    pub end: Option<ProcessEnd>,
    /// Milliseconds since 1970.
    pub launched_ms: u64,
    pub ended_ms: Option<u64>,
    grant_index: u64,
    desired: bool,
    stopping: bool,
    bound_to_lease: bool,
    /// Why it is killed, once its lease has run out.
    expired: Option<String>,
}

impl Process {
    fn of_earlier(earlier: &Earlier) -> Self {
        Self {
            id: earlier.id.clone(),
            resources: earlier.resources,
            application_name: earlier.application_name.clone(),
            user: earlier.user.clone(),
            state: ExecutorState::Launching,
            pid: None,
            address: None,
            end: None,
            launched_ms: earlier.launched_ms,
            ended_ms: None,
            grant_index: earlier.grant_index,
            desired: true,
            stopping: false,
            bound_to_lease: earlier.bound_to_lease,
            expired: None,
        }
    }

    pub fn is_live(&self) -> bool {
        !self.state.is_final()
    }
}

/// What happened to a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    Started {
        pid: u32,
    },
    Ready {
        address: String,
    },
    /// Nothing of it runs any more.
    Ended {
        end: ProcessEnd,
    },
}

/// What has to be done.
#[derive(Debug, Clone)]
pub enum Action {
    Launch(Box<Launch>),
    /// Gracefully.
    Stop(ProcessId),
    /// At once: something else may be started in its place.
    Kill(ProcessId),
    /// To be written down for its supervisor, which may lose its worker.
    Bind {
        id: ProcessId,
        to_lease: bool,
    },
    /// Said once about each launch that is not done.
    Ignore {
        id: ProcessId,
        why: Ignored,
    },
    /// It has ended and nobody asks for it any more.
    Forget(ProcessId),
}

/// Why a launch is not done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ignored {
    /// It was granted to an earlier life of this worker.
    Incarnation { granted: u64, own: u64 },
    /// Its id is known by another grant.
    Grant { granted: u64, known: u64 },
}

impl fmt::Display for Ignored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Incarnation { granted, own } => {
                write!(
                    f,
                    "it was granted to incarnation {granted} of this worker, which is incarnation {own} now"
                )
            }
            Self::Grant { granted, known } => {
                write!(
                    f,
                    "it was granted at index {granted}, but this worker knows it as granted at index {known}"
                )
            }
        }
    }
}

/// An assignment from a leader that has been replaced.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("its epoch {got} is older than epoch {seen}, which this worker has seen")]
pub struct StaleEpoch {
    pub got: Epoch,
    pub seen: Epoch,
}

/// The state machine.
#[derive(Debug, Default)]
pub struct Processes {
    epoch: Epoch,
    incarnation: u64,
    policy: OnLeaseEnd,
    known: BTreeMap<ProcessId, Process>,
    /// Known, desired, and not started before there is a lease.
    waiting: Vec<Launch>,
    /// Launches of the last assignment that were not done and have been told of.
    ignored: BTreeSet<ProcessId>,
    /// Ended and no longer desired, oldest first.
    forgotten: VecDeque<Process>,
    draining: bool,
}

impl Processes {
    /// `epoch`: the highest that any earlier run of this worker has seen. `incarnation`: of this run.
    pub fn new(epoch: Epoch, incarnation: u64, policy: OnLeaseEnd) -> Self {
        Self { epoch, incarnation, policy, ..Self::default() }
    }

    /// Makes known what an earlier run has launched. It counts as desired until an assignment says otherwise.
    pub fn take_over(&mut self, earlier: impl IntoIterator<Item = Earlier>, now_ms: u64) {
        for process in earlier {
            let id = process.id.clone();
            self.known.insert(id.clone(), Process::of_earlier(&process));
            if let Some(end) = process.end {
                self.observe(&id, Event::Ended { end }, now_ms);
            }
        }
    }

    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    pub fn get(&self, id: &ProcessId) -> Option<&Process> {
        self.known.get(id)
    }

    /// Everything to be reported to the masters.
    pub fn known(&self) -> impl Iterator<Item = &Process> {
        self.known.values()
    }

    /// Ended processes that are no longer reported, newest first.
    pub fn forgotten(&self) -> impl Iterator<Item = &Process> {
        self.forgotten.iter().rev()
    }

    /// Whether an executor of this application lives, which may be writing map outputs.
    pub fn may_write(&self, application: &ApplicationId) -> bool {
        let of = |p: &Process| matches!(&p.id, ProcessId::Executor(e) if e.application == *application);
        self.known.values().any(|p| p.is_live() && of(p))
    }

    pub fn any_live(&self) -> bool {
        self.known.values().any(Process::is_live)
    }

    /// From now on refuses whatever is older than `epoch`.
    pub fn see_epoch(&mut self, epoch: Epoch) -> Result<(), StaleEpoch> {
        if epoch < self.epoch {
            return Err(StaleEpoch { got: epoch, seen: self.epoch });
        }
        self.epoch = epoch;
        Ok(())
    }

    /// `has_lease`: whether, with this assignment, there is a lease that has not run out.
    pub fn assign(
        &mut self,
        assignment: Assignment,
        has_lease: bool,
        now_ms: u64,
    ) -> Result<Vec<Action>, StaleEpoch> {
        self.see_epoch(assignment.epoch)?;
        let desired: BTreeSet<ProcessId> = assignment.processes.iter().map(|l| l.id.clone()).collect();
        let mut actions = Vec::new();
        // Stops first: what they free may be what the launches need.
        for process in self.known.values_mut() {
            process.desired = desired.contains(&process.id);
            if !process.desired {
                stop(process, &mut self.waiting, now_ms, &mut actions);
            }
        }
        self.forget(&mut actions);
        self.ignored.retain(|id| desired.contains(id));
        for launch in assignment.processes {
            let id = launch.id.clone();
            match self.take(launch, now_ms) {
                Ok(None) => {}
                Ok(Some(to_lease)) => actions.push(Action::Bind { id, to_lease }),
                Err(why) if self.ignored.insert(id.clone()) => actions.push(Action::Ignore { id, why }),
                Err(_) => {}
            }
        }
        let policy = self.policy;
        let ready = self.waiting.extract_if(.., |launch| has_lease || !launch.is_bound_to_lease(policy));
        actions.extend(ready.map(|launch| Action::Launch(Box::new(launch))));
        Ok(actions)
    }

    /// Makes a new launch known and lets it wait for its start. Of a known one it returns what is new about its bond to the lease.
    fn take(&mut self, launch: Launch, now_ms: u64) -> Result<Option<bool>, Ignored> {
        if let Some(at) = self.forgotten.iter().position(|p| p.id == launch.id)
            && let Some(mut process) = self.forgotten.remove(at)
        {
            process.desired = true;
            self.known.insert(launch.id.clone(), process);
        }
        let (granted, own) = (launch.grant_index, self.incarnation);
        if let Some(process) = self.known.get_mut(&launch.id) {
            let known = process.grant_index;
            if granted != known {
                return Err(Ignored::Grant { granted, known });
            }
            // A cluster that has got a second master binds what has been running free.
            let bound = launch.is_bound_to_lease(self.policy);
            let is_new = std::mem::replace(&mut process.bound_to_lease, bound) != bound;
            // What has not started yet says so when it has.
            return Ok((is_new && process.pid.is_some() && process.is_live()).then_some(bound));
        }
        if launch.incarnation != 0 && launch.incarnation != own {
            return Err(Ignored::Incarnation { granted: launch.incarnation, own });
        }
        if !self.draining {
            let process = launching(&launch, launch.is_bound_to_lease(self.policy), now_ms);
            self.known.insert(launch.id.clone(), process);
            self.waiting.push(launch);
        }
        Ok(None)
    }

    /// The lease has run out, for `reason`: kills what is bound to it, also what is being stopped gracefully.
    pub fn expire(&mut self, reason: &str) -> Vec<Action> {
        let waiting = &self.waiting;
        let bound = self.known.values_mut().filter(|p| {
            p.is_live()
                && p.bound_to_lease
                && p.expired.is_none()
                && !waiting.iter().any(|launch| launch.id == p.id)
        });
        bound
            .map(|process| {
                process.stopping = true;
                process.expired = Some(reason.to_owned());
                Action::Kill(process.id.clone())
            })
            .collect()
    }

    /// Events about processes that are not known, or that come after the end, change nothing.
    pub fn observe(&mut self, id: &ProcessId, event: Event, now_ms: u64) -> Vec<Action> {
        let mut actions = Vec::new();
        let Some(process) = self.known.get_mut(id).filter(|p| p.is_live()) else { return actions };
        match event {
            Event::Started { pid } => {
                process.pid = Some(pid);
                if !process.bound_to_lease {
                    actions.push(Action::Bind { id: id.clone(), to_lease: false });
                }
                // A driver has nothing to announce: it dials.
                if matches!(id, ProcessId::Driver { .. }) {
                    process.state = ExecutorState::Running;
                }
            }
            Event::Ready { address } => {
                process.address = Some(address);
                process.state = ExecutorState::Running;
            }
            Event::Ended { end } => {
                process.state = match (process.stopping, end.is_success()) {
                    (true, _) => ExecutorState::Killed,
                    (false, true) => ExecutorState::Exited,
                    (false, false) => ExecutorState::Failed,
                };
                process.address = None;
                process.end = Some(match (process.expired.take(), end) {
                    // Its last words are its own.
                    (None, end) | (_, end @ ProcessEnd::Exited { .. }) => end,
                    (Some(reason), _) => ProcessEnd::Killed { reason },
                });
                process.ended_ms = Some(now_ms);
            }
        }
        self.forget(&mut actions);
        actions
    }

    /// Stops everything; nothing is launched from here on.
    pub fn drain(&mut self, now_ms: u64) -> Vec<Action> {
        self.draining = true;
        let mut actions = Vec::new();
        for process in self.known.values_mut() {
            stop(process, &mut self.waiting, now_ms, &mut actions);
        }
        actions
    }

    fn forget(&mut self, actions: &mut Vec<Action>) {
        let over: Vec<ProcessId> =
            self.known.values().filter(|p| !p.desired && !p.is_live()).map(|p| p.id.clone()).collect();
        for id in over {
            if let Some(process) = self.known.remove(&id) {
                if self.forgotten.len() == FORGOTTEN_MAX {
                    self.forgotten.pop_front();
                }
                self.forgotten.push_back(process);
                actions.push(Action::Forget(id));
            }
        }
    }
}

/// What has not been started yet ends here and now.
fn stop(process: &mut Process, waiting: &mut Vec<Launch>, now_ms: u64, actions: &mut Vec<Action>) {
    if !process.is_live() || process.stopping {
        return;
    }
    process.stopping = true;
    let Some(at) = waiting.iter().position(|launch| launch.id == process.id) else {
        actions.push(Action::Stop(process.id.clone()));
        return;
    };
    waiting.remove(at);
    process.state = ExecutorState::Killed;
    process.end = Some(ProcessEnd::LaunchFailed { reason: "it was stopped before it started".to_owned() });
    process.ended_ms = Some(now_ms);
}

fn launching(launch: &Launch, bound_to_lease: bool, now_ms: u64) -> Process {
    Process {
        id: launch.id.clone(),
        resources: launch.resources,
        application_name: launch.spec.as_ref().map(|s| s.name.clone()),
        user: launch.spec.as_ref().map(|s| s.user.clone()),
        state: ExecutorState::Launching,
        pid: None,
        address: None,
        end: None,
        launched_ms: now_ms,
        ended_ms: None,
        grant_index: launch.grant_index,
        desired: true,
        stopping: false,
        bound_to_lease,
        expired: None,
    }
}

#[cfg(test)]
mod tests;
