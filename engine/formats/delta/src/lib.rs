//! The transaction log of Delta Lake: snapshots, checkpoints, commits and their conflicts. It reads and writes no rows; see the README.

mod actions;
mod checkpoint;
mod conflicts;
mod error;
mod history;
mod log;
pub mod properties;
pub mod protocol;
mod snapshot;
pub mod statistics;
mod transaction;
mod vacuum;

pub use actions::{Action, AddFile, Metadata, Protocol, RemoveFile, encode_path};
pub use conflicts::ReadSet;
pub use error::{DeltaError, Result};
pub use history::Commit;
pub use log::DeltaLog;
pub use snapshot::Snapshot;
pub use transaction::Transaction;

/// Where the files of the change data feed lie.
pub const CHANGE_DIRECTORY: &str = "_change_data";

/// Milliseconds since 1970, as the log counts time.
pub fn now_ms() -> i64 {
    chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now()).timestamp_millis()
}
