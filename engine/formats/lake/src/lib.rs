//! What Delta, Iceberg and Paimon have in common: tables with snapshots, their files and catalogs, and
//! optimistic commits. It touches no rows.

pub mod avro;
mod cache;
pub mod catalog;
mod commit;
mod conflicts;
mod datum;
pub mod definition;
mod directory_catalog;
pub mod error;
pub mod evolution;
mod file;
mod format;
mod io;
pub mod keys;
mod layout;
pub mod orphans;
pub mod primary_key;
pub mod row_deletes;
pub mod statistics;
mod table;
mod transaction;
mod transform;
pub mod two_writers;

pub use cache::FileCache;
pub use catalog::{CatalogAdapter, LakeCatalog};
pub use commit::{Committed, PreparedCommit, commit_all};
pub use conflicts::{WinningCommit, lost_race, snapshots_after};
pub use datum::Datum;
pub use definition::{Definition, PartitionField};
pub use directory_catalog::DirectoryCatalog;
pub use error::LakeError;
pub use file::{DataFile, DeleteFile, DeleteKind, FileEntry, FileFormat, FileScanTask, MappedField};
pub use format::{FormatRules, LakeFormat, TableColumns};
pub use io::{FileIO, Location};
pub use layout::{FileEncoding, FileLayout, FileSpec, PathStyle};
pub use statistics::ColumnStatistics;
pub use table::{Attempt, ChangeKind, LakeTable, Maintenance, MetadataRows, SnapshotInfo, Version};
pub use transaction::{ColumnPath, CommitInfo, Overwrite, ReadSet, Transaction};
pub use transform::Transform;

pub type Result<T, E = firesteel_types::Condition> = std::result::Result<T, E>;
pub type Properties = std::collections::BTreeMap<String, String>;

pub const REQUESTS_AT_ONCE: usize = 48;

/// Below a table, it has the checkpoints of the syncs that write it.
pub const SYNC_DIRECTORY: &str = "_sync";
/// With it, the name of a sync's table is that of its bad messages.
pub const SYNC_ERRORS_SUFFIX: &str = "__errors";
/// Names who has committed, in the summary of an Iceberg snapshot and the properties of one of Paimon.
pub const USER_PROPERTY: &str = "firesteel.user";
/// Marks a snapshot of `REPLACE TABLE`, which Iceberg and Paimon record as any overwrite.
pub const REPLACED_PROPERTY: &str = "firesteel.replaced";

/// Since 1970.
pub fn now_ms() -> i64 {
    chrono::DateTime::<chrono::Utc>::from(std::time::SystemTime::now()).timestamp_millis()
}

/// Runs the calls side by side, and gives their results in order.
pub async fn all<T: Send>(calls: Vec<futures::future::BoxFuture<'_, Result<T>>>) -> Result<Vec<T>> {
    use futures::{StreamExt, TryStreamExt};
    futures::stream::iter(calls).buffered(REQUESTS_AT_ONCE).boxed().try_collect().await
}
