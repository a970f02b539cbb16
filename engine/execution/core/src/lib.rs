//! Which task of which query runs where, and what happens when one fails or something is lost.
//!
//! No tokio, no clock, no randomness, no I/O: [`Scheduler::handle`] takes an [`Event`] and the time and returns
//! [`Action`]s. The driver carries them out and reports what came of them, as events.
//!
//! # Vocabulary
//!
//! - A *job* is one run of a query: a graph of *stages*, each of so many *tasks*. An *attempt* is one run of a task.
//! - A stage starts when all that it reads is there. The *output* of an attempt is a file that its worker serves, or bytes
//!   inside the status. (A query whose stages all run at once never comes here.)
//! - An executor is a process that runs attempts; the *worker* is its machine, which serves its files and outlives it.
//!
//! # What the driver promises
//!
//! - `now` never goes back (if it does, the scheduler's time stands still).
//! - Numbers of jobs are not used twice. Numbers of executors may be: an executor that was lost may come up again.
//! - Every job that was submitted ends in [`Action::JobFinished`] or [`Action::JobFailed`], and is kept, for pages and
//!   because results may still get lost, until the driver sends [`Event::Release`].
//! - [`Scheduler::handle`] is called with [`Event::Tick`] not much later than [`Scheduler::next_wakeup`].
//!
//! `tests/example.rs` runs one job from its submission to its release.
//!
//! Reports may be late, repeated, out of order or about nothing that exists: they change nothing then, but an output
//! that nobody will read is answered with [`Action::Discard`].

mod action;
mod context;
mod error;
mod event;
mod fleet;
mod graph;
mod ids;
pub mod invariants;
mod job;
mod median;
mod policy;
mod pools;
mod progress;
mod scheduler;
mod spec;

pub use action::{Action, CancelReason, Hints};
pub use error::{JobError, JobErrorKind};
pub use event::{Event, Failure, Output, Place};
pub use ids::{AttemptId, ExecutorId, JobId, StageId, TaskId, WorkerKey};
pub use policy::{Exclusion, JobOrder, Policy, PoolRules, Speculation};
pub use progress::{
    AttemptProgress, AttemptState, Cause, Counters, JobProgress, JobState, StageProgress, StageState,
    TaskProgress,
};
pub use scheduler::Scheduler;
pub use spec::{Input, InputKind, JobSpec, MAX_TASKS, StageSpec};
