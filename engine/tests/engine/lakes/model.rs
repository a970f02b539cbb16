//! What a write does to a table that is partitioned by `p`, whatever its format.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The numbers are partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Change {
    Create,
    Append(i64),
    Overwrite,
    OverwritePartition(i64),
    /// Reads the partition and rewrites its files, as `UPDATE` and `MERGE` do.
    Update(i64),
    Delete(i64),
    Compact(i64),
    AddColumn,
}

impl Change {
    pub fn removes(self, partition: i64) -> bool {
        match self {
            Self::Create | Self::Append(_) | Self::AddColumn => false,
            Self::Overwrite => true,
            Self::OverwritePartition(own) | Self::Update(own) | Self::Delete(own) | Self::Compact(own) => {
                own == partition
            }
        }
    }

    pub fn operation(self) -> &'static str {
        match self {
            Self::Update(_) => "UPDATE",
            Self::Delete(_) => "DELETE",
            Self::Compact(_) => "OPTIMIZE",
            Self::AddColumn => "ADD COLUMNS",
            _ => "WRITE",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct TableFile {
    pub partition: i64,
    /// Relative to the table.
    pub path: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableState {
    pub columns: Vec<String>,
    pub files: BTreeSet<TableFile>,
}

impl TableState {
    pub fn empty() -> Self {
        Self { columns: vec!["p".to_owned(), "n".to_owned()], files: BTreeSet::new() }
    }

    pub fn after(&self, write: &TableWrite) -> Self {
        let mut next = self.clone();
        next.files.retain(|file| !write.change.removes(file.partition));
        next.files.extend(write.files.iter().cloned());
        next.columns.extend(write.column.clone());
        next
    }
}

#[derive(Debug, Clone)]
pub struct TableWrite {
    pub change: Change,
    pub files: Vec<TableFile>,
    pub column: Option<String>,
    pub write_id: Option<(String, i64)>,
}

impl TableWrite {
    /// With two files where it has any, so that half a commit shows.
    pub fn new(change: Change) -> Self {
        let partitions = match change {
            Change::Create | Change::Overwrite => vec![0, 1],
            Change::Append(p) | Change::OverwritePartition(p) | Change::Update(p) | Change::Compact(p) => {
                vec![p, p]
            }
            Change::Delete(_) | Change::AddColumn => Vec::new(),
        };
        // Paimon needs this layout, and the others take any.
        let file = |partition| TableFile {
            partition,
            path: format!("p={partition}/bucket-0/{}.parquet", unique_name()),
        };

        Self {
            change,
            files: partitions.into_iter().map(file).collect(),
            column: (change == Change::AddColumn).then(unique_name),
            write_id: None,
        }
    }

    pub fn with_id(self, app_id: &str, version: i64) -> Self {
        Self { write_id: Some((app_id.to_owned(), version)), ..self }
    }
}

pub fn unique_name() -> String {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    format!("n{}", NEXT.fetch_add(1, Ordering::Relaxed))
}
