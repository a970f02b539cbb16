//! Stand-ins for operators and expressions of DataFusion that give the same with less work, or in less memory. Executors put them into the plans that they
//! receive (`engine/execution/runtime/src/plans/tuned.rs`), so none of them is ever encoded.

pub mod aggregate;
mod batch_sizes;
pub mod bounded;
pub mod decimals;
mod explode;
mod fallback;
mod gather;
pub mod join;
mod keys;
pub mod sort;
mod spill;
pub mod window;

/// The metric with the most that a partition of an operator has reserved. DataFusion's own have the same.
pub const PEAK_MEMORY: &str = "peak_mem_used";

/// For tests: an extension of a task's session with which no reservation is granted that can spill.
pub struct SpillAlways;
