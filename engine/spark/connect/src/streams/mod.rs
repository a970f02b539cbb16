//! Structured Streaming: each query is a thread that runs micro-batches as ordinary queries. See `README.md`.

mod batch;
mod callbacks;
mod checkpoint;
mod commands;
mod directory;
mod file_log;
mod manager;
mod monitor;
mod options;
mod progress;
mod query;
mod run;
mod sinks;
mod sources;
mod start;
mod state;
pub mod sync;

pub use batch::BatchContext;
pub use callbacks::next_callback;
pub use commands::{execute, is_command};
pub use directory::Directory;
pub use manager::Streams;
pub use monitor::{BatchStatus, PartitionLag, StreamStatus};
pub use sinks::MemoryTable;
pub use sources::SourceDefinition;

use firesteel_spark_tree::Condition;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Each change under these locks is one step, so a panic leaves nothing half done.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn now_ms() -> i64 {
    crate::context::now() / 1000
}

/// An `AnalysisException`: the query cannot start as it is written.
fn invalid(name: &str, message: impl Into<String>) -> Condition {
    Condition::new(name, "42KDE", message)
}
