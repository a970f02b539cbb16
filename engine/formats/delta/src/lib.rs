//! Delta Lake's transaction log as a lake format: snapshots, checkpoints and commits. It touches no rows.

mod actions;
mod checkpoint;
mod cleanup;
pub mod clustering;
mod commit;
pub mod deletion_vector;
mod error;
mod history;
mod log;
mod manifest;
pub mod properties;
pub mod protocol;
mod purge;
mod row_tracking;
pub mod schema;
mod shallow_clone;
mod snapshot;
pub mod statistics;
mod table;
mod vacuum;

pub use actions::{Action, AddFile, Metadata, Protocol, RemoveFile, encode_path};
pub use error::{DeltaError, Result};
pub use firesteel_lake::now_ms;
pub use history::{Commit, replaces_table};
pub use log::DeltaLog;
pub use snapshot::Snapshot;
pub use table::{Delta, DeltaTable};

pub const FORMAT: &str = "delta";

/// Where the files of the change data feed lie.
pub const CHANGE_DIRECTORY: &str = "_change_data";
