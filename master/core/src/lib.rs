//! The replicated state of a cluster and every decision about it.
//!
//! No tokio, no clock, no randomness, no I/O: times, ids and random values come in with the commands, so that every
//! master computes the same state from the same log.
//!
//! [`apply`] is the only way to change a [`ClusterState`]; [`schedule`] looks at one and says which commands the leader
//! shall propose, and why those that are passed over get nothing; [`waiting`] puts that into words; [`preview`] says what would become
//! of an application that is not there yet. [`desired`] says what a worker shall run, [`shuffle_tenants`] whose map outputs it shall keep.
//!
//! `apply` returns no effects: whoever acts on the state (the workers' and drivers' streams) compares the whole state
//! before and after, which also heals what a lost effect would have broken.
//!
//! # Several masters
//!
//! - Members: the state holds the masters' names and addresses ([`Member`]). Who votes is Raft's own configuration.
//! - Rolling upgrades: masters of two builds must compute the same from the same log, so a command of a newer
//!   [`FEATURE_LEVEL`] may only be proposed once the state is on that level, and [`feature_level_to_set`] says when.
//!   How a known command works is not changed without a new level either.
//! - At the same log index all masters have the same state, which serialises to the same bytes.
//! - Exactly once: a submission carries a key and a ticket, see [`Command::SubmitApplication`].
//! - Clocks: a command's time is its proposer's. The next leader's clock may be behind or ahead; nothing relies on order.
//! - Old data: fields that came later have defaults, in the state (snapshots) and in commands (logs).
//!
//! # Draining a worker
//!
//! Nothing is placed on a worker that is being drained; its executors get [`Notice`], and others take their places. Map outputs count
//! as running until their driver has vacated the worker: making them again elsewhere would cost more than waiting. When neither is left
//! ([`is_drained`]), the leader tells the worker to leave. Another registration after that is a worker like any other.
//!
//! # Supervised drivers
//!
//! When the driver process of an application with `supervise` ends without having reported a result, or is lost with its
//! worker, the application goes back to its place in the queue without its executors, and after a delay of 1 s, doubling
//! to 60 s, [`schedule`] grants the next attempt. The driver's own word and a kill end the application as ever. There is
//! never more than one live driver; that an old one on a worker out of sight has really ended is the lease's business
//! ([`Launch::ends_with_lease`]).
//!
//! # Workers that cannot launch
//!
//! One that reports a full disk is avoided. Any other that fails launches within milliseconds would always be the idlest. For a minute an application avoids
//! a worker on which a process of its own could not come up, and all do where that has happened to several in a row
//! ([`LaunchFailure`]); unless the others could never hold it. A driver that could not be started never ran, so it is tried again,
//! supervised or not; what fails on four workers, or four times where there are fewer, is the application's fault.
//!
//! A driver may find a host ailing that launches well ([`Exclusion`]). Its executors there get [`Notice`], and it avoids that worker.

mod always;
mod apply;
mod changes;
mod command;
mod desired;
mod export;
mod history;
pub mod invariants;
mod prices;
mod privacy;
mod process;
mod queues;
mod restore;
mod scheduler;
mod standing;
mod state;
mod syncs;
mod usage;
mod warehouse;

pub use always::{AlwaysChange, AlwaysOn, AlwaysState};
pub use apply::{
    MAX_ACTIVE_APPLICATIONS, MAX_ENDED_DRIVERS, MAX_ENDED_EXECUTORS, MAX_EXECUTOR_FAILURES,
    MAX_FINISHED_APPLICATIONS, MAX_GONE_WORKERS, MAX_KEY_BYTES, MAX_REMOVED_MEMBERS, apply,
    feature_level_to_set,
};
pub use changes::{Changes, changes};
pub use command::{Command, Outcome, Rejection};
pub use desired::{Launch, ShuffleTenants, desired, is_drained, shuffle_tenants, shuffle_workers};
pub use export::ExportedApplication;
pub use history::{HistoryBounds, history_excess};
pub use prices::{InvalidPrice, Prices};
pub use privacy::hide_error;
pub use process::{Executors, Notice, Process};
pub use queues::QueueRefusal;
pub use scheduler::{
    Account, Contention, Demand, ExecutorRange, Explanation, Ledger, Limit, MAX_GRANTS_PER_ROUND, NOTICE_MS,
    Obstacle, Preview, Reason, Reasons, Round, Shape, WHOLE_SHARE, has_whole_cluster, is_preemptible,
    preview, schedule, spare_worker, waiting,
};
pub use standing::{Standing, StandingRefusal};
pub use state::{
    ALTER_SYNC_LEVEL, Application, BASE_LEVEL, ClusterState, ELASTIC_LEVEL, EXCLUSIONS_LEVEL, Exclusion,
    FEATURE_LEVEL, FindError, GATEWAYS_LEVEL, Hold, LOWEST_WORKING_LEVEL, LaunchFailure, Member,
    QUEUES_LEVEL, Record, TimeLimit, Worker,
};
pub use syncs::{ManagedSync, Source, SourceCommand, SyncRefusal};
pub use usage::{ALL_DAYS, Days, Spent, Traffic, UsageBy, UsageRow, spent, usage};
pub use warehouse::{NO_WAREHOUSE, Warehouse};
