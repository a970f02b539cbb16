//! Staged execution as the driver sees it: the jobs of the application, run by the scheduler of `engine/execution/core` on whatever
//! executors there are.
//!
//! [`Jobs`] is the handle; one task of its own ([`runner`]) owns the scheduler and carries out what it decides. A query that
//! runs ([`query`]) hands its fragments over and reads its results from the outputs of its last stages.

mod attempts;
mod effects;
mod filters;
mod graph;
mod health;
mod hosts;
mod inputs;
mod pictures;
mod query;
mod runner;
mod sizing;
mod skew;
mod survey;

pub(super) use attempts::{Order, Outcome, run as run_attempt};
pub use effects::Effects;
pub use graph::{Graph, GraphStage, graph, near};
pub use health::{Cut, HealthTracker, Trials, are_exceptions, common_end};
pub use hosts::{ABSENCE_MAX, Answers, Verdict, judge};
pub(super) use query::Fragment;
pub use query::{KeptOutput, Purpose, StagedQuery, VirtualUrls};
pub use runner::{Command, Jobs};
pub use sizing::{Assignment, Group, Measured, Regrouping, Sizing, Writers};
pub use skew::{Share, Shares, Skew};
pub(super) use survey::exclude_unreachable;
