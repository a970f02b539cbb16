//! The seam below scans, writes and commits: what a lake format supplies.

use crate::definition::without_ids;
use crate::{Definition, FileIO, LakeCatalog, LakeError, LakeTable, Properties, Result};
use async_trait::async_trait;
use firesteel_types::{Condition, Field};
use std::fmt::Debug;
use std::sync::Arc;

/// Where the specifications of the formats, or their connectors for Spark, disagree.
#[derive(Debug, Clone, Copy, Default)]
pub struct FormatRules {
    /// Every write is checked against the commits since its base, and an overwrite has read what it
    /// replaces. Otherwise appends and overwrites apply to whichever version is the newest.
    pub is_serializable: bool,
    /// A statement that changes no rows, such as `ALTER TABLE`, makes a snapshot too.
    pub versions_definition: bool,
    /// Its data files are those of a plain Spark table. They follow the session's Parquet settings and lack
    /// the partition columns, whose values are texts. Names are compared without case.
    pub has_plain_files: bool,
    /// Its directory cannot be moved.
    pub has_absolute_paths: bool,
    /// A dynamic `INSERT OVERWRITE` of no rows leaves an unpartitioned table as it is.
    pub ignores_empty_overwrite: bool,
    /// `DELETE`, `UPDATE` and `MERGE` return their numbers of rows.
    pub reports_row_counts: bool,
    /// Of its catalogs.
    pub default_namespace: &'static str,
}

/// The columns of a [`Definition`], in its order.
#[derive(Debug, Clone)]
pub struct TableColumns {
    /// As queries see them.
    pub logical: Vec<Field>,
    /// With the lengths of `CHAR` and `VARCHAR` in their types.
    pub declared: Vec<Field>,
    /// As files have them, with their ids.
    pub physical: Vec<Field>,
    /// Whether a reader finds them in a file by field id, and not by physical name.
    pub are_read_by_id: bool,
}

#[async_trait]
pub trait LakeFormat: Debug + Send + Sync {
    /// As after `USING`.
    fn name(&self) -> &'static str;

    /// Where the driver writes a commit, below the table's directory.
    fn commit_directory(&self) -> &'static str;

    /// Touches nothing. `properties` are the settings below the catalog's name.
    fn catalog(&self, name: &str, properties: Properties, io: FileIO) -> Result<Arc<dyn LakeCatalog>>;

    /// The table in a directory, which needs no catalog.
    async fn open(&self, io: &FileIO, location: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>>;

    /// A table for a directory, which its first commit creates.
    fn stage(
        &self,
        io: &FileIO,
        location: &str,
        name: &str,
        definition: Definition,
    ) -> Result<Arc<dyn LakeTable>>;

    /// Whether a directory with these names in it is a table.
    fn is_table(&self, children: &std::collections::BTreeSet<String>) -> bool;

    /// New columns with the types that a table has for theirs.
    fn stored_columns(&self, columns: Vec<Field>) -> Vec<Field>;

    fn rules(&self) -> FormatRules;

    /// The table properties with which old versions stay so long, and no longer.
    fn retention_properties(&self, retention_ms: i64) -> Properties;

    /// What a table with a retention gets beside them, unless it has a value of its own.
    fn retention_defaults(&self) -> Properties {
        Properties::new()
    }

    /// Those that ask for merge-on-read in a `MERGE`.
    fn merge_on_read_properties(&self) -> Properties {
        Properties::new()
    }

    /// The directory below a table with the files of its change feed; `None` if it records none.
    fn change_directory(&self, _definition: &Definition) -> Option<&'static str> {
        None
    }

    /// Scripts catch errors by the conditions of the format's own connector.
    fn condition(&self, error: LakeError, message: String) -> Condition {
        error.condition(message)
    }
}

impl TableColumns {
    pub(crate) fn by_field_ids(definition: &Definition) -> Self {
        let declared = without_ids(&definition.columns);
        let logical = declared.iter().cloned().map(Field::with_lengths_in_metadata).collect();
        Self { logical, declared, physical: definition.columns.clone(), are_read_by_id: true }
    }
}
