//! The files of a snapshot.

use crate::statistics::FileStatistics;
use crate::{ColumnStatistics, Datum, PartitionField, Transform};
use firesteel_sources::files::deletion_vector::RowMask;
use serde::{Deserialize, Serialize};
use std::any::Any;
use std::fmt::Debug;
use std::sync::Arc;

/// A format's own record of a file. It goes back into the metadata untouched, and is decoded only on demand.
pub trait FileEntry: Any + Debug + Send + Sync {
    fn statistics(&self) -> Box<dyn FileStatistics>;

    /// Without the deleted ones; `None` if its writer has not said.
    fn live_rows(&self) -> Option<u64>;

    fn modified_ms(&self) -> i64;
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum FileFormat {
    #[default]
    Parquet,
    /// As Paimon writes it, with its `orc.timestamp-ltz.legacy.type`.
    Orc {
        has_legacy_instants: bool,
    },
    Avro,
}

/// A file of rows. As a task's commit message it lacks what the driver knows.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct DataFile {
    /// Absolute, and as the metadata spells it.
    pub path: String,
    pub size: u64,
    pub rows: u64,
    /// That of the table when the file was written.
    #[serde(skip)]
    pub partitioning: Arc<[PartitionField]>,
    /// Texts or NULL, if the format has [plain files](crate::FormatRules::has_plain_files).
    pub partition: Vec<Datum>,
    pub statistics: Vec<ColumnStatistics>,
    /// Of the commit whose rows it has. Equality deletes apply to files with a lower one.
    #[serde(skip)]
    pub sequence_number: i64,
    /// With row lineage, its rows count up from this id, and have its `sequence_number` as their version.
    #[serde(skip)]
    pub first_row_id: Option<i64>,
    #[serde(skip)]
    pub format: FileFormat,
    /// Its rows are merged by the [primary key](crate::primary_key) with those of this bucket of its partition.
    #[serde(skip)]
    pub merged_bucket: Option<i64>,
    /// Takes the place of `rows` and `statistics`, which are then empty.
    #[serde(skip)]
    pub entry: Option<Arc<dyn FileEntry>>,
}

impl DataFile {
    /// `None` if they have to be counted. Delete files are not considered.
    pub fn live_rows(&self) -> Option<u64> {
        self.entry.as_ref().map_or(Some(self.rows), |entry| entry.live_rows())
    }

    /// With the deleted ones; `None` if its writer has not said.
    pub fn stored_rows(&self) -> Option<u64> {
        self.entry.as_ref().map_or(Some(self.rows), |entry| entry.statistics().rows())
    }

    /// The value that this column has in all its rows, if the file is partitioned by it.
    pub fn identity(&self, id: i32) -> Option<&Datum> {
        let is_it = |field: &PartitionField| field.source_id == id && field.transform == Transform::Identity;
        self.partition.get(self.partitioning.iter().position(is_it)?)
    }

    pub fn is_partitioned(&self) -> bool {
        self.partitioning.iter().any(|field| field.transform != Transform::Void)
    }

    /// Equal for the files of one partition.
    pub fn partition_key(&self) -> (&[PartitionField], &[Datum]) {
        (&self.partitioning, &self.partition)
    }
}

#[derive(Debug, Clone)]
pub struct DeleteFile {
    pub file: Arc<DataFile>,
    pub kind: DeleteKind,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeleteKind {
    Positions,
    /// A deletion vector, with its length and checksum.
    Vector {
        offset: u64,
        size: u64,
    },
    /// By the values of the fields with these ids.
    Equality(Vec<i32>),
}

/// The id of a field in a file that has none.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct MappedField {
    #[serde(rename = "field-id", default, skip_serializing_if = "Option::is_none")]
    pub id: Option<i32>,
    pub names: Vec<String>,
    /// Of a struct; the element of a list; the key and the value of a map.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fields: Vec<MappedField>,
}

/// A data file, and what is needed to read its live rows.
#[derive(Debug, Clone)]
pub struct FileScanTask {
    pub file: Arc<DataFile>,
    pub deletes: Vec<Arc<DeleteFile>>,
    /// From a deletion vector that the file's own entry names.
    pub mask: Option<Arc<RowMask>>,
    pub name_mapping: Option<Arc<[MappedField]>>,
}

impl FileScanTask {
    pub fn new(file: impl Into<Arc<DataFile>>) -> Self {
        Self { file: file.into(), deletes: Vec::new(), mask: None, name_mapping: None }
    }

    /// `None` if they have to be counted.
    pub fn rows(&self) -> Option<u64> {
        self.file.live_rows().filter(|_| self.deletes.is_empty())
    }

    /// At most this share of the file's rows is deleted: a delete file may be of others, too.
    pub fn deleted_share(&self) -> f64 {
        let Some(stored) = self.has_deletes().then(|| self.file.stored_rows()).flatten() else { return 0.0 };
        let masked = stored.saturating_sub(self.file.live_rows().unwrap_or(0));
        let deleted = self.deletes.iter().map(|delete| delete.file.rows).fold(masked, u64::saturating_add);
        deleted as f64 / stored.max(1) as f64
    }

    pub fn has_deletes(&self) -> bool {
        self.mask.is_some() || !self.deletes.is_empty()
    }
}
