//! Staged execution as the driver sees it: the jobs of the application, run by the scheduler of `engine/execution/core` on whatever
//! executors there are.
//!
//! [`Jobs`] is the handle; one task of its own ([`runner`]) owns the scheduler and carries out what it decides. A query that
//! runs ([`query`]) hands its fragments over and reads its results from the outputs of its last stages.

mod attempts;
mod filters;
mod graph;
mod health;
mod hosts;
mod inputs;
mod pictures;
mod query;
mod runner;
mod skew;

pub use graph::{Graph, GraphStage, graph, near};
pub use health::{Blame, Cut, HealthTracker};
pub use hosts::{ABSENCE_MAX, Answers, Verdict, judge};
pub use query::{KeptOutput, Purpose, StagedQuery, VirtualUrls};
pub use runner::{Command, Jobs};
pub use skew::{Share, Shares, Skew};
