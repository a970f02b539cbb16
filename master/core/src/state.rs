//! What every master knows: workers, applications, their processes.

use crate::prices::Prices;
use crate::process::{Executors, Process};
use crate::scheduler::{ExecutorRange, first_line};
use crate::standing::Standing;
use crate::usage::{Bill, Spent, Traffic};
use crate::warehouse::Warehouse;
use firesteel_common::exclusion::{EXCLUSION_SECONDS_MAX, ExclusionReason};
use firesteel_common::placement::{Addresses, Equipment};
use firesteel_common::queues::{DEFAULT_QUEUE, QueueSpec};
use firesteel_common::{
    ApplicationId, ApplicationSpec, ApplicationState, DeployMode, ExecutorState, ProcessEnd, ProcessId,
    Resources, Secret, WorkerId, WorkerStatus,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The level of commands that this build knows; a state may be on a lower one.
///
/// During a rolling upgrade masters of two builds run side by side, and each must be able to apply whatever is committed.
/// So a command of a newer level may only be proposed once [`ClusterState::feature_level`] says so, and the state says so
/// once every member's build knows that level ([`crate::feature_level_to_set`]).
pub const FEATURE_LEVEL: u32 = 18;
/// What 0.1.0 knows, the oldest build whose data are read and which may run beside this one. A cluster is below it only until its first
/// masters have said what they know; what a log has from that moment must come out the same again.
pub const BASE_LEVEL: u32 = 4;
/// From this level on every application can ask for executors while it runs, and give them back.
pub const ELASTIC_LEVEL: u32 = 5;

/// From this level on there are queues, notices, labels, custom resources, deferred and standing applications, and a lasting bill.
pub const QUEUES_LEVEL: u32 = 8;
/// From this level on syncs can be altered and have several tables, sources can move and have a schema registry, and
/// applications that always run remember their failures.
pub const ALTER_SYNC_LEVEL: u32 = 13;
/// The level of release 0.4. Below it, masters propose only changes of their members. The lower levels that
/// are named here count for the replay of old logs.
pub const LOWEST_WORKING_LEVEL: u32 = 16;
/// From this level on an application may leave workers out.
pub const EXCLUSIONS_LEVEL: u32 = 17;
/// From this level on an application may run on the user's own Spark, and its driver may download its files.
pub const GATEWAYS_LEVEL: u32 = 18;

/// The replicated state. Cloning copies pointers; it serialises the same on every master.
///
/// A field that is added gets a `serde` default: snapshots from before it must load.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterState {
    pub(crate) workers: BTreeMap<WorkerId, Arc<Worker>>,
    pub(crate) applications: BTreeMap<ApplicationId, Arc<Application>>,
    /// Waiting and running applications by submission number. Ids do not sort by age: clocks step back.
    pub(crate) active: BTreeMap<u64, ApplicationId>,
    /// Ended applications by the order of their ends.
    pub(crate) finished: BTreeMap<u64, ApplicationId>,
    pub(crate) submitted_total: u64,
    pub(crate) finished_total: u64,
    /// Only in [an application's own cluster](Self::for_one_application): what is added to the number in its id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) number_offset: Option<u64>,
    /// Submissions that are known by their keys, for as long as their applications are remembered.
    #[serde(default)]
    pub(crate) keys: BTreeMap<String, ApplicationId>,
    /// The newest log index of a submission with a key that has been forgotten since; 0 while none has.
    #[serde(default)]
    pub(crate) forgotten_index: u64,
    #[serde(default)]
    pub(crate) members: BTreeMap<u64, Member>,
    /// Ids of removed members → log index of the removal.
    #[serde(default)]
    pub(crate) removed_members: BTreeMap<u64, u64>,
    #[serde(default = "first_feature_level")]
    pub(crate) feature_level: u32,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) queues: BTreeMap<String, Arc<QueueSpec>>,
    /// By name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) standing: BTreeMap<String, Arc<Standing>>,
    #[serde(default, skip_serializing_if = "Bill::is_empty")]
    pub(crate) bill: Bill,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) prices: Option<Prices>,
    #[serde(default, skip_serializing_if = "Warehouse::is_unset")]
    pub(crate) warehouse: Warehouse,
    /// By name, which no standing application has.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) always: BTreeMap<String, Arc<crate::AlwaysOn>>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) sources: BTreeMap<String, Arc<crate::Source>>,
}

const fn first_feature_level() -> u32 {
    1
}

impl Default for ClusterState {
    fn default() -> Self {
        Self {
            workers: BTreeMap::new(),
            applications: BTreeMap::new(),
            active: BTreeMap::new(),
            finished: BTreeMap::new(),
            submitted_total: 0,
            finished_total: 0,
            number_offset: None,
            keys: BTreeMap::new(),
            forgotten_index: 0,
            members: BTreeMap::new(),
            removed_members: BTreeMap::new(),
            feature_level: first_feature_level(),
            queues: BTreeMap::new(),
            standing: BTreeMap::new(),
            bill: Bill::default(),
            prices: None,
            warehouse: Warehouse::default(),
            always: BTreeMap::new(),
            sources: BTreeMap::new(),
        }
    }
}

/// A master of the cluster: what it is called and where it is found.
///
/// Who votes and who leads is Raft's own configuration, which changes by its own entries. These records say nothing about
/// that; they may be a moment ahead of it or behind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its raft id.
    pub id: u64,
    /// HOST:PORT for other masters. No two members share one.
    pub raft_address: String,
    /// HOST:PORT for submit, workers and drivers.
    pub client_address: String,
    pub ui_url: String,
    pub version: String,
    /// What its build knows.
    pub feature_level: u32,
    /// It shall never vote.
    pub non_voter: bool,
    pub joined_ms: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Worker {
    pub id: WorkerId,
    pub incarnation: u64,
    /// Where its own gRPC service listens.
    pub host: String,
    pub port: u16,
    pub capacity: Resources,
    pub version: String,
    pub ui_url: String,
    pub status: WorkerStatus,
    pub registered_ms: u64,
    pub status_changed_ms: u64,
    /// The sum of what its live processes were granted.
    pub used: Resources,
    /// Processes that it shall run.
    pub live: BTreeSet<ProcessId>,
    /// Nothing new is placed on it, see [`crate::is_drained`].
    #[serde(default)]
    pub draining: bool,
    /// The axes of isolation that it enforces as well as can be.
    #[serde(default)]
    pub axes: BTreeSet<String>,
    /// What could not be started on it last, unless something has come up there since.
    #[serde(default)]
    pub launch_failure: Option<LaunchFailure>,
    /// `None` until it has told, which builds without PySpark never do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub python: Option<firesteel_common::WorkerPython>,
    #[serde(default, skip_serializing_if = "Equipment::is_empty")]
    pub equipment: Equipment,
    /// The units of custom resources that its live processes have.
    #[serde(default, skip_serializing_if = "Addresses::is_empty")]
    pub lent: Addresses,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_disk_full: bool,
    /// The applications that leave it out. An exclusion outlasts its application, so that operators see it.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub exclusions: BTreeMap<ApplicationId, Exclusion>,
}

/// One application gets no executor on a worker for a while. It binds no other: the fault may be the application's own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exclusion {
    pub reason: ExclusionReason,
    pub until_ms: u64,
}

impl Exclusion {
    pub fn holds_at(&self, now_ms: u64) -> bool {
        crate::scheduler::pending(self.until_ms, now_ms, u64::from(EXCLUSION_SECONDS_MAX) * 1000).is_some()
    }
}

/// A worker could not start a process, so that nothing of it ever ran.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LaunchFailure {
    pub process: ProcessId,
    /// Log index of its report.
    pub index: u64,
    pub at_ms: u64,
    /// In words that follow the process's name.
    pub message: String,
    /// Processes of several applications have failed so in a row: it is the worker's fault, not an application's.
    pub is_general: bool,
}

impl LaunchFailure {
    /// For people: "app-…/driver-0 could not be started: no space left on device".
    pub fn in_words(&self) -> String {
        format!("{} {}", self.process, first_line(&self.message))
    }
}

impl Worker {
    pub fn exclusions_at(&self, now_ms: u64) -> impl Iterator<Item = (&ApplicationId, &Exclusion)> {
        self.exclusions.iter().filter(move |(_, exclusion)| exclusion.holds_at(now_ms))
    }

    pub fn is_alive(&self) -> bool {
        self.status == WorkerStatus::Alive
    }

    /// Whether new processes may be placed on it.
    pub fn takes_work(&self) -> bool {
        self.is_alive() && !self.draining
    }

    /// Whether it isolates by all of these axes as well as can be.
    pub(crate) fn isolates(&self, axes: &[&str]) -> bool {
        axes.iter().all(|axis| self.axes.contains(*axis))
    }

    /// The units of a custom resource that no live process has.
    pub(crate) fn free_addresses(&self, name: &str) -> impl Iterator<Item = &String> {
        let lent = self.lent.get(name);
        let all = self.equipment.resources.get(name).into_iter().flatten();
        all.filter(move |address| lent.is_none_or(|lent| !lent.contains(*address)))
    }

    pub fn free(&self) -> Resources {
        self.capacity.saturating_sub(self.used)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Application {
    pub id: ApplicationId,
    /// Counts submissions from 1: the order of the queue.
    pub sequence: u64,
    /// The submitter's name for the submission; empty if it gave none.
    #[serde(default)]
    pub key: String,
    /// Log index of the submission; 0 if it is from a time when that was not kept.
    #[serde(default)]
    pub submitted_index: u64,
    pub spec: Arc<ApplicationSpec>,
    pub token: Secret,
    pub state: ApplicationState,
    pub submitted_ms: u64,
    /// When it first had what it waits for: an executor, or its driver if it wants none; its submission if it waits for neither.
    pub started_ms: Option<u64>,
    pub ended_ms: Option<u64>,
    /// The outcome in words; empty before the end and after success.
    pub message: String,
    /// Cluster mode: driver processes by attempt: a live one, and the last of those that ended.
    pub drivers: BTreeMap<u32, Arc<Process>>,
    /// Executors by number: all live ones, and the last of those that ended.
    pub executors: Executors,
    pub next_executor: u32,
    /// Executors in a row that ended without any having become running.
    pub failed_starts: u32,
    /// Executors in a row that ended soon after their grant.
    pub quick_ends: u32,
    /// No executor is granted before this time: an executor that keeps crashing must not be started in a tight loop.
    pub retry_at_ms: u64,
    /// Drivers in a row that ended without a result and had not lived long, and have a successor.
    #[serde(default)]
    pub driver_failures: u32,
    /// The next driver is not granted before this time.
    #[serde(default)]
    pub driver_retry_at_ms: u64,
    /// How many executors it can use, if its driver has said so; `None`: what it was submitted for.
    #[serde(default)]
    pub executors_asked: Option<u32>,
    /// With how few executors it goes on, if its driver has said so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub executors_min: Option<u32>,
    /// What was submitted, once its script has changed `spec`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub submitted_spec: Option<Arc<ApplicationSpec>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_limit: Option<TimeLimit>,
    /// The leaf that took it; empty if the cluster had no queues.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub queue: String,
    /// Programs: how the process ended that was its result.
    #[serde(default)]
    pub program_end: Option<ProcessEnd>,
    /// The exception that its script is about to end with. It moves into `message` then.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub failure: String,
    /// While it is waiting: somebody wants nothing to be granted to it.
    #[serde(default)]
    pub hold: Option<Hold>,
    /// Ended: where the details of its work are, once they are on a majority's disks.
    #[serde(default)]
    pub record: Option<Record>,
    /// Nothing is granted to it before this time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_before_ms: Option<u64>,
    /// Nor before these have finished; each leaves the set when it has.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub after: BTreeSet<ApplicationId>,
    /// Those that wait for this one.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub followers: BTreeSet<ApplicationId>,
    /// When the newest notice runs out that was given for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preempts_until_ms: Option<u64>,
    /// What is billed already of the bytes that its driver has told, with [`Self::driver_starts`] as it was then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metered: Option<(u32, Traffic)>,
    /// Its bytes, and what processes were granted that are not remembered any more, by day (UTC) since 1970.
    #[serde(default)]
    pub spent_before: BTreeMap<u32, Spent>,
    /// Only in a [copy for another user](Self::without_private_text), who may not see the text of its progress either.
    #[serde(skip)]
    pub is_private: bool,
}

/// Who holds an application, and since when.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    pub by: String,
    pub at_ms: u64,
}

/// An ended application's record: an artifact.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// SHA-256 in lower-case hex.
    pub sha256: String,
    pub bytes: u64,
}

impl Application {
    pub fn queue(&self) -> &str {
        if self.queue.is_empty() { DEFAULT_QUEUE } else { &self.queue }
    }

    /// Whether it counts among those that run in its queue.
    pub fn has_started(&self) -> bool {
        self.state != ApplicationState::Waiting || self.live_driver().is_some()
    }

    pub fn is_held(&self) -> bool {
        self.hold.is_some()
    }

    pub fn is_cluster_mode(&self) -> bool {
        self.spec.deploy_mode == DeployMode::Cluster
    }

    /// The newest driver process and its attempt, live or not.
    pub fn driver(&self) -> Option<(u32, &Arc<Process>)> {
        self.drivers.last_key_value().map(|(attempt, process)| (*attempt, process))
    }

    pub fn live_driver(&self) -> Option<(u32, &Arc<Process>)> {
        self.driver().filter(|(_, process)| process.is_live())
    }

    pub fn live_executors(&self) -> impl Iterator<Item = (u32, &Arc<Process>)> {
        self.executors.iter().filter(|(_, e)| e.is_live()).map(|(number, e)| (*number, e))
    }

    /// Whether it still lacks the driver that a worker shall run.
    pub fn needs_driver(&self) -> bool {
        self.is_cluster_mode() && self.live_driver().is_none()
    }

    /// How often its driver has been placed; also the number of the next attempt.
    pub fn driver_starts(&self) -> u32 {
        self.driver().map_or(0, |(last, _)| last.saturating_add(1))
    }

    /// Whether its driver ended without a result and another takes its place: it is supervised, or the driver has never run.
    /// It has no executor then.
    pub fn awaits_next_driver(&self) -> bool {
        !self.state.is_final() && self.needs_driver() && !self.drivers.is_empty()
    }

    /// With how many executors it goes on, and how many it can use. One that can use any needs one, unless its driver says otherwise.
    pub fn executor_range(&self) -> ExecutorRange {
        let max = self.executors_asked.unwrap_or_else(|| self.spec.executor_target());
        ExecutorRange { min: self.executors_min.unwrap_or_else(|| self.spec.gang()).min(max), max }
    }

    /// How many executors it is meant to have: all that it can use.
    pub fn executor_target(&self) -> u32 {
        self.executor_range().max
    }

    /// How many executors it lacks.
    pub fn missing_executors(&self) -> u32 {
        self.executor_target().saturating_sub(self.executors.staying())
    }

    /// The exit code of a program that has ended by itself, as a shell shows it.
    pub fn exit_code(&self) -> Option<i32> {
        self.program_end.as_ref()?.shell_code()
    }

    pub fn process(&self, id: &ProcessId) -> Option<&Arc<Process>> {
        match id {
            ProcessId::Driver { attempt, .. } => self.drivers.get(attempt),
            ProcessId::Executor(executor) => self.executors.get(&executor.number),
        }
    }

    /// The workers where processes of its own failed before they ran, each with the last of them. What ran since is forgiveness.
    pub(crate) fn failed_launches(&self) -> BTreeMap<&WorkerId, &Process> {
        let mut failed = BTreeMap::new();
        for processes in [&self.drivers, &self.executors] {
            let since = processes.values().rev().take_while(|process| process.started_ms.is_none());
            for process in since.filter(|process| process.state == ExecutorState::Failed) {
                failed.entry(&process.worker).or_insert(&**process);
            }
        }
        failed
    }

    /// What its live processes were granted.
    pub fn held(&self) -> Resources {
        Resources::total(
            self.live_driver().map(|(_, driver)| driver.resources).into_iter().chain([self.executors.held()]),
        )
    }
}

/// Why a piece of text does not name one application.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FindError {
    #[error("there is no application {text:?}")]
    Unknown { text: String },
    #[error("{text:?} could be {}", matches.join(" or "))]
    Ambiguous {
        text: String,
        /// At most five of them.
        matches: Vec<String>,
    },
}

impl ClusterState {
    pub fn workers(&self) -> impl Iterator<Item = &Arc<Worker>> {
        self.workers.values()
    }

    pub fn alive_workers(&self) -> impl Iterator<Item = &Arc<Worker>> {
        self.workers.values().filter(|w| w.is_alive())
    }

    pub fn worker(&self, id: &WorkerId) -> Option<&Arc<Worker>> {
        self.workers.get(id)
    }

    pub fn application(&self, id: &ApplicationId) -> Option<&Arc<Application>> {
        self.applications.get(id)
    }

    /// Every application that is remembered, by id.
    pub fn applications(&self) -> impl Iterator<Item = &Arc<Application>> {
        self.applications.values()
    }

    /// How many applications have ever been submitted, and how many of them have ended.
    pub fn submitted_and_ended(&self) -> (u64, u64) {
        (self.submitted_total, self.finished_total)
    }

    /// How many ended applications have left the history.
    pub fn forgotten_applications(&self) -> u64 {
        self.submitted_total.saturating_sub(self.applications.len() as u64)
    }

    /// Waiting and running applications in the order of their submission.
    pub fn active(&self) -> impl Iterator<Item = &Arc<Application>> {
        self.active.values().filter_map(|id| self.applications.get(id))
    }

    /// Ended applications, the last to end first.
    pub fn finished(&self) -> impl Iterator<Item = &Arc<Application>> {
        self.finished.values().rev().filter_map(|id| self.applications.get(id))
    }

    /// The application of the submission with this key, as long as it is remembered.
    pub fn application_of_key(&self, key: &str) -> Option<&Arc<Application>> {
        self.applications.get(self.keys.get(key)?)
    }

    /// The masters by raft id. Who of them votes is Raft's to say, see [`Member`].
    pub fn members(&self) -> impl Iterator<Item = &Member> {
        self.members.values()
    }

    pub fn member(&self, id: u64) -> Option<&Member> {
        self.members.get(&id)
    }

    /// Whether a member of this id was removed. The oldest removals of very many are forgotten.
    pub fn is_removed_member(&self, id: u64) -> bool {
        self.removed_members.contains_key(&id)
    }

    /// Commands up to this level may be proposed; see [`FEATURE_LEVEL`].
    pub fn feature_level(&self) -> u32 {
        self.feature_level
    }

    pub fn warehouse(&self) -> &Warehouse {
        &self.warehouse
    }

    pub fn process(&self, id: &ProcessId) -> Option<&Arc<Process>> {
        self.applications.get(id.application())?.process(id)
    }

    /// The application with this id, or the only one whose id starts or ends with `text`.
    pub fn find_application(&self, text: &str) -> Result<&Arc<Application>, FindError> {
        let unknown = || FindError::Unknown { text: text.chars().take(128).collect() };
        if text.is_empty() {
            return Err(unknown());
        }
        if let Some(exact) = text.parse().ok().and_then(|id: ApplicationId| self.applications.get(&id)) {
            return Ok(exact);
        }
        let matches: Vec<_> = self
            .applications
            .iter()
            .filter(|(id, _)| id.as_str().starts_with(text) || id.as_str().ends_with(text))
            .map(|(id, application)| (id.as_str(), application))
            .collect();
        match matches.as_slice() {
            [] => Err(unknown()),
            [(_, one)] => Ok(one),
            several => Err(FindError::Ambiguous {
                text: text.to_owned(),
                matches: several.iter().take(5).map(|(id, _)| (*id).to_owned()).collect(),
            }),
        }
    }
}

/// The leader kills an application that has not ended by then.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeLimit {
    pub timeout_ms: u64,
    pub deadline_ms: u64,
}

impl TimeLimit {
    /// Follows "killed by".
    pub fn in_words(self) -> String {
        match self.timeout_ms {
            ms if ms.is_multiple_of(3_600_000) => format!("its time limit of {} h", ms / 3_600_000),
            ms if ms.is_multiple_of(60_000) => format!("its time limit of {} min", ms / 60_000),
            ms => format!("its time limit of {} s", ms as f64 / 1000.0),
        }
    }
}
