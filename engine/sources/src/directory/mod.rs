//! The commit protocol for tables that are a directory of files.

use datafusion::execution::object_store::ObjectStoreUrl;
use object_store::path::Path;
use serde::{Deserialize, Serialize};

/// A directory that a query writes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirectoryTarget {
    pub store: ObjectStoreUrl,
    pub path: Path,
    pub write: DirectoryWrite,
}

/// What the commit of a write does in its directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DirectoryWrite {
    /// Part of the names of all files of this write, and of no others.
    pub id: String,
    pub overwrite: OverwriteScope,
    pub if_exists: IfExists,
    /// Whether the commit ends with a `_SUCCESS` file, as Spark's do.
    pub success_marker: bool,
}

/// Which files of earlier writes a commit deletes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum OverwriteScope {
    Nothing,
    /// Those in partition directories with all these names (`k=v`); without any, all.
    Within(Vec<String>),
    /// Those in the partitions that get new files: dynamic partition overwrite.
    Partitions,
}

/// What a commit does when another write has made the table since this one was planned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum IfExists {
    Write,
    Fail,
    Skip,
}
