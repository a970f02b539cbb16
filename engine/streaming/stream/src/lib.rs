//! The decisions of a streaming query's micro-batch loop, and the texts of its checkpoint. Pure: no clock, no I/O.

pub mod logs;
pub mod metrics;
mod timeline;
mod trigger;

pub use timeline::{Batch, LastBatch, Timeline, WatermarkPolicy};
pub use trigger::{Outcome, Trigger};

/// How far a source has been read, in the source's own JSON. `None` before its first data.
pub type Offset = Option<serde_json::Value>;

/// Why a query cannot go on from a checkpoint.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CheckpointError {
    #[error("its version {0:?} is not supported")]
    Version(String),
    #[error("it is damaged: {0}")]
    Damaged(String),
    #[error("it has offsets of {logged} sources, and the query has {now}")]
    OtherSources { logged: usize, now: usize },
    #[error("it lacks the offsets of batch {0}")]
    MissingBatch(u64),
}
