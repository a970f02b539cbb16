//! What enters the log, and what becomes of it.

use crate::{Notice, Prices, Standing, Traffic};
use firesteel_common::placement::Equipment;
use firesteel_common::queues::QueueSpec;
use firesteel_common::{
    ApplicationId, ApplicationSpec, ExecutorState, ProcessEnd, ProcessId, Resources, Secret, WorkerId,
    WorkerStatus,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A change of the cluster's state. Times are milliseconds since 1970 (UTC), read by the proposer.
///
/// Grants and status changes name the worker's incarnation: decided about one life of a worker, they must not hit the next.
///
/// A command, or a field of one, that older builds do not know belongs to a new [feature level](crate::FEATURE_LEVEL):
/// nobody may propose it before the state says that every master is there. Fields that came later have a default, because
/// a log may hold commands from before them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::large_enum_variant, reason = "a command lives only until it is applied")]
pub enum Command {
    /// A worker is there, with so much to give. Another incarnation than before means that it was restarted.
    RegisterWorker {
        id: WorkerId,
        incarnation: u64,
        host: String,
        port: u16,
        capacity: Resources,
        version: String,
        ui_url: String,
        /// The axes of isolation that it enforces as well as can be.
        #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
        axes: BTreeSet<String>,
        /// Of level [`crate::QUEUES_LEVEL`].
        #[serde(default, skip_serializing_if = "Equipment::is_empty")]
        equipment: Equipment,
        at_ms: u64,
    },
    SetWorkerStatus {
        id: WorkerId,
        incarnation: u64,
        status: WorkerStatus,
        at_ms: u64,
    },
    /// An operator wants nothing new to be placed on a worker, or takes that back.
    SetWorkerDraining {
        id: WorkerId,
        incarnation: u64,
        draining: bool,
        at_ms: u64,
    },
    SubmitApplication {
        spec: ApplicationSpec,
        /// For a repetition of a submission that is known, the application keeps the token it has: read it from the state.
        token: Secret,
        /// Names the submission, so that its repetition is not run again; empty for no such protection.
        #[serde(default)]
        key: String,
        /// A committed log index from before the submission was made for the first time. (The end of a log that may yet be
        /// cut back would not do: the submission's own index could turn out lower.)
        #[serde(default)]
        ticket: u64,
        at_ms: u64,
    },
    /// Places a cluster-mode driver. `attempt` must be the application's next.
    GrantDriver {
        application: ApplicationId,
        attempt: u32,
        worker: WorkerId,
        incarnation: u64,
        at_ms: u64,
    },
    /// Places an executor. `number` must be the application's next.
    GrantExecutor {
        application: ApplicationId,
        number: u32,
        worker: WorkerId,
        incarnation: u64,
        at_ms: u64,
    },
    /// Launching → running. `address` is where an executor listens; empty for a driver.
    ProcessStarted {
        process: ProcessId,
        address: String,
        at_ms: u64,
    },
    /// `state` is `Exited`, `Failed` or `Killed`.
    ProcessEnded {
        process: ProcessId,
        state: ExecutorState,
        end: ProcessEnd,
        at_ms: u64,
    },
    FinishApplication {
        application: ApplicationId,
        success: bool,
        message: String,
        at_ms: u64,
    },
    KillApplication {
        application: ApplicationId,
        by: String,
        at_ms: u64,
    },
    /// The program that a submitter runs beside itself (client mode) has ended so: that is its application's result.
    ProgramEnded {
        application: ApplicationId,
        end: ProcessEnd,
        at_ms: u64,
    },
    /// A driver says how many executors its application can use from now on. Fewer than it has take none away. Of programs alone
    /// below [feature level](crate::FEATURE_LEVEL) [`crate::ELASTIC_LEVEL`].
    AskForExecutors {
        application: ApplicationId,
        executors: u32,
        /// With how few it goes on; `None`: with one. Of level [`crate::ELASTIC_LEVEL`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        minimum: Option<u32>,
        at_ms: u64,
    },
    /// A driver gives an executor back: the application can use one less from now on. Of [feature level](crate::FEATURE_LEVEL)
    /// [`crate::ELASTIC_LEVEL`].
    ReleaseExecutor {
        application: ApplicationId,
        number: u32,
        at_ms: u64,
    },
    /// A script has said what its application is like. Executors that were started otherwise are replaced. Of level [`crate::PYSPARK_LEVEL`].
    ConfigureApplication {
        application: ApplicationId,
        name: String,
        executor: Resources,
        executors: firesteel_common::ExecutorCount,
        conf: std::collections::BTreeMap<String, String>,
        at_ms: u64,
    },
    /// Of level [`crate::PYSPARK_LEVEL`].
    SetWorkerPython {
        id: WorkerId,
        incarnation: u64,
        python: firesteel_common::WorkerPython,
    },
    /// Of level [`crate::GRANTS_LEVEL`].
    SetWorkerDiskFull {
        id: WorkerId,
        is_full: bool,
    },
    /// Begins an application's exclusion of a worker, or ends it early. Of level [`crate::EXCLUSIONS_LEVEL`].
    SetExclusion {
        application: ApplicationId,
        worker: WorkerId,
        exclusion: Option<crate::Exclusion>,
        at_ms: u64,
    },
    /// Gives an application a time limit, unless it has one. Of level [`crate::TIME_LIMIT_LEVEL`].
    LimitApplication {
        application: ApplicationId,
        timeout_ms: u64,
        at_ms: u64,
    },
    /// A script says why it is about to fail. Of level [`crate::OWNERS_LEVEL`].
    NoteFailure {
        application: ApplicationId,
        failure: String,
    },
    /// Makes or changes a queue, unless it is no longer as `replaces`. Of level [`crate::QUEUES_LEVEL`], as are those up to [`Command::SetPrices`].
    PutQueue {
        name: String,
        spec: Box<QueueSpec>,
        replaces: Box<QueueSpec>,
    },
    RemoveQueue {
        name: String,
    },
    /// Asks an executor's driver to give it back. Its application goes on wanting one.
    GiveNotice {
        application: ApplicationId,
        number: u32,
        notice: Notice,
    },
    /// Ends an executor whose notice has run out.
    EvictExecutor {
        application: ApplicationId,
        number: u32,
        at_ms: u64,
    },
    /// A driver needs nothing more of what its ended executors have left on a worker.
    VacateWorker {
        application: ApplicationId,
        worker: WorkerId,
    },
    /// Makes a standing application, or replaces the one of the same name and user.
    PutStanding {
        standing: Box<Standing>,
    },
    /// Stops a standing application, or has it run again from `due_ms` on.
    SetStandingDue {
        name: String,
        due_ms: Option<u64>,
    },
    RemoveStanding {
        name: String,
    },
    /// Moves a standing application on from the time at which it was due, unless that has been done. With a `token` that is a run.
    AdvanceStanding {
        name: String,
        due_ms: u64,
        next_ms: Option<u64>,
        token: Option<Secret>,
        at_ms: u64,
    },
    /// Of level [`crate::SYNCS_LEVEL`], as is the next.
    ChangeAlwaysOn {
        name: String,
        change: crate::AlwaysChange,
        by: String,
        at_ms: u64,
    },
    ChangeSource(crate::SourceCommand),
    /// The bytes of all queries so far, as told by the driver that the application had after so many `driver_starts`.
    MeterApplication {
        application: ApplicationId,
        driver_starts: u32,
        traffic: Traffic,
        at_ms: u64,
    },
    SetPrices {
        prices: Prices,
    },
    /// Somebody wants nothing to be granted to a waiting application, or takes that back.
    SetApplicationHeld {
        application: ApplicationId,
        held: bool,
        by: String,
        at_ms: u64,
    },
    /// The record of an ended application is on a majority's disks, as the artifact of this hash.
    RecordApplication {
        application: ApplicationId,
        sha256: String,
        bytes: u64,
        at_ms: u64,
    },
    /// These have ended and are remembered no longer; what of them is active stays.
    ForgetApplications {
        applications: Vec<ApplicationId>,
        at_ms: u64,
    },
    /// A master is a member, under these names and addresses. For a known one it brings changes of them in; whether that
    /// one shall vote is left as it is ([`Command::SetNonVoter`]).
    PutMember {
        /// Its raft id.
        id: u64,
        raft_address: String,
        client_address: String,
        ui_url: String,
        version: String,
        feature_level: u32,
        non_voter: bool,
        at_ms: u64,
    },
    SetNonVoter {
        id: u64,
        non_voter: bool,
    },
    /// A master runs with this `--warehouse`, or without one. Of level [`crate::WAREHOUSE_LEVEL`].
    NameWarehouse {
        member: u64,
        location: Option<String>,
    },
    /// A master is no member any more, and will not be again under this id.
    RemoveMember {
        id: u64,
        at_ms: u64,
    },
    /// Commands of this level may be proposed from now on. See [`crate::feature_level_to_set`].
    SetFeatureLevel {
        level: u32,
    },
}

/// What a command did.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// The application of this submission, whether it is new or was known by its key.
    Submitted {
        id: ApplicationId,
    },
    Ok,
    Rejected(Rejection),
}

/// Why a command did nothing. The same on every master; never a reason to stop.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    #[error("the specification is not valid: {0}")]
    InvalidSpec(String),
    #[error("the queue is full: {0} applications are waiting or running")]
    QueueFull(usize),
    #[error(transparent)]
    Queue(#[from] crate::QueueRefusal),
    #[error("application {0} cannot spare an executor")]
    NothingToSpare(ApplicationId),
    #[error(transparent)]
    Standing(#[from] crate::StandingRefusal),
    #[error(transparent)]
    Sync(#[from] crate::SyncRefusal),
    #[error("it is to start after {0}, which has not finished well")]
    AfterFailure(ApplicationId),
    #[error("worker {worker} has too little of {resource} free")]
    LacksResource { worker: WorkerId, resource: String },
    #[error("the state has moved on")]
    Outdated,
    #[error(
        "the key {key:?} names application {application}, which was submitted with another specification"
    )]
    KeyReused { key: String, application: ApplicationId },
    #[error("the submission is too old: it may have run already and been forgotten; look at submit list")]
    SubmissionTooOld,
    #[error("there is no application {0}")]
    NoSuchApplication(ApplicationId),
    #[error("application {id} has already ended ({state})")]
    ApplicationEnded { id: ApplicationId, state: firesteel_common::ApplicationState },
    #[error("application {0} has not ended")]
    NotEnded(ApplicationId),
    #[error("application {0} has a record already")]
    Recorded(ApplicationId),
    #[error("application {0} runs: only one that waits can be held")]
    NotWaiting(ApplicationId),
    #[error("application {0} is held")]
    Held(ApplicationId),
    #[error("application {0} is not held")]
    NotHeld(ApplicationId),
    #[error("there is no worker {0}")]
    NoSuchWorker(WorkerId),
    #[error("worker {0} is not alive")]
    WorkerNotAlive(WorkerId),
    #[error("worker {0} has been restarted since")]
    OtherIncarnation(WorkerId),
    #[error("worker {0} already has that status")]
    StatusUnchanged(WorkerId),
    #[error("worker {0} is being drained")]
    WorkerDraining(WorkerId),
    #[error("worker {worker} cannot shrink to {capacity} while it runs {used}")]
    CapacityBelowUse { worker: WorkerId, capacity: Resources, used: Resources },
    #[error("worker {worker} has {free} free, {need} needed")]
    DoesNotFit { worker: WorkerId, free: Resources, need: Resources },
    #[error("application {0} has all the processes it is meant to have")]
    NothingMissing(ApplicationId),
    #[error("application {0} runs its driver itself")]
    ClientMode(ApplicationId),
    #[error("the driver of application {0} runs under a worker")]
    ClusterMode(ApplicationId),
    #[error("application {0} is no program")]
    NoProgram(ApplicationId),
    #[error("an application may have at most {maximum} executors, {asked} asked")]
    TooManyExecutors { asked: u32, maximum: u32 },
    #[error("the cluster is on feature level {current}, and {what} need level {needed}")]
    LevelTooLow { what: String, needed: u32, current: u32 },
    #[error("application {0} has no driver yet")]
    NoDriver(ApplicationId),
    #[error("the next process of that kind is number {expected}, not {given}")]
    WrongNumber { expected: u32, given: u32 },
    #[error("there is no process {0}")]
    NoSuchProcess(ProcessId),
    #[error("process {id} is {state} already")]
    ProcessState { id: ProcessId, state: ExecutorState },
    #[error("{0} is not an end of a process that a worker can report")]
    NotAnEnd(ExecutorState),
    #[error("a member cannot be recorded so: {0}")]
    InvalidMember(String),
    #[error("master {0:x} was removed from this cluster: it can only come back empty, as a new member")]
    MemberRemoved(u64),
    #[error("{address} is the address of master {member:x}: remove that member first")]
    AddressInUse { address: String, member: u64 },
    #[error("there is no member {0:x}")]
    NoSuchMember(u64),
    #[error(
        "feature level {needed} is needed, and master {member:x} is of a build that knows only level {has}"
    )]
    BuildTooOld { member: u64, has: u32, needed: u32 },
    #[error("feature level {asked} is no rise: the cluster is on level {current}")]
    NoRise { asked: u32, current: u32 },
    #[error("there is no member yet whose build could know feature level {0}")]
    NoMembers(u32),
}
