//! The rows of lake tables of any format. Their files are scanned and written as Parquet.

mod catalogs;
mod delete_writer;
mod format;
mod functions;
mod lineage;
mod merge;
mod registered;
mod scan;
mod write;
mod writer;

pub use catalogs::{
    CATALOG, catalog, catalog_format, catalog_properties, catalogs, default_namespace, open_catalog,
};
pub use delete_writer::{WrittenDeletes, delete_write_plan};
pub use firesteel_parquet::ROW_INDEX;
pub(crate) use format::instant_ms;
pub use format::{MergeRules, RowCheck, SparkFormat};
pub use functions::functions;
pub use lineage::ROW_LINEAGE;
pub use registered::RegisteredFormat;
pub use scan::LakeScanner;
pub(crate) use scan::{ExtraColumns, ScanFile};
pub use write::{CHANGE_TYPE, FileKind, WrittenFiles, lake_write_plan, set_overwrite};

use firesteel_lake::{FileIO, FileScanTask, LakeTable, ReadSet, Version};
use firesteel_spark_files::place::Address;
use firesteel_spark_files::scan::ScanFilters;
use firesteel_spark_files::{Files, Scan};
use firesteel_spark_tree::{Condition, Options};
use std::sync::Arc;

/// A path as a table's metadata has it: absolute, and without `..`.
pub fn location(path: &str) -> Result<String, Condition> {
    let address = Address::parse(path)?;
    Ok(format!(
        "{}{}",
        if address.is_local() { "/" } else { address.store.as_str() },
        address.names.join("/")
    ))
}

/// One version of a table, and the filters with which a statement has scanned it.
#[derive(Debug, Clone)]
pub struct OpenTable {
    pub format: &'static dyn SparkFormat,
    pub table: Arc<dyn LakeTable>,
    scans: Arc<ScanFilters>,
}

pub fn lake_io(files: &Files<'_>) -> FileIO {
    FileIO(Arc::clone(files.state.runtime_env()))
}

impl OpenTable {
    pub fn new(format: &'static dyn SparkFormat, table: Arc<dyn LakeTable>) -> Self {
        Self { format, table, scans: Arc::default() }
    }

    /// The version that the options name, or else this one.
    pub async fn as_of(&self, files: &Files<'_>, options: &Options) -> Result<Self, Condition> {
        match self.format.version(files, options)? {
            // A table without snapshots has this branch, too.
            Some(Version::Named(name)) if name == "main" => Ok(self.clone()),
            Some(version) => Ok(Self::new(self.format, self.table.as_of(&version).await?)),
            None => Ok(self.clone()),
        }
    }

    /// `spark.read`: the rows, those of an earlier version, or the change feed.
    pub async fn read(&self, files: &Files<'_>, options: &Options) -> Result<Scan, Condition> {
        if let Some(changes) = self.format.read_changes(&self.table, files, options).await? {
            return Ok(changes);
        }

        let Self { table, scans, .. } = self.as_of(files, options).await?;
        self.format.check_read(table.as_ref(), files, options)?;
        let scanner = LakeScanner::new(files, &table, table.definition(), options)?;
        let tasks = table.files().await?;
        if tasks.iter().any(|task| task.file.merged_bucket.is_some())
            && let Some(key) = table.primary_key()?
        {
            return merge::scan(&scanner, &key, &tasks, &scans);
        }
        scanner.all(&tasks, &scans)
    }

    /// These files of any snapshot, with this version's columns.
    pub fn read_files(
        &self,
        files: &Files<'_>,
        options: &Options,
        tasks: &[FileScanTask],
    ) -> Result<Scan, Condition> {
        LakeScanner::new(files, &self.table, self.table.definition(), options)?.all(tasks, &Arc::default())
    }

    /// What the scans of it have looked for so far; `None` if there were none.
    pub fn read_set(&self, files: &Files<'_>) -> Result<Option<ReadSet>, Condition> {
        let scans = self.scans.all();
        if scans.is_empty() {
            return Ok(None);
        }

        let scanner = LakeScanner::new(files, &self.table, self.table.definition(), &Options::new())?;
        Ok(Some(scanner.read_set(scans, files.state.clone())))
    }
}

pub fn no_table(format: &str, location: &str) -> Condition {
    let message = format!("there is no {format} table in {}", firesteel_common::redacted(location));
    Condition::new("PATH_NOT_FOUND", "42K03", message).with("path", firesteel_common::redacted(location))
}
