//! The rows of Iceberg and Paimon tables. Their files are scanned and written as Parquet; the crate `lake` has their metadata.

mod catalogs;
mod format;
mod functions;
mod scan;
mod write;

pub use catalogs::{CATALOG, catalog, catalog_properties, catalogs, default_namespace};
pub use format::RegisteredFormat;
pub use functions::functions;
pub use scan::LakeScanner;
pub use write::{WrittenFiles, lake_write_plan};

use crate::delta::instant_ms;
use firesteel_lake::{FileIO, FileScanTask, LakeFormat, LakeTable, ReadSet, Version};
use firesteel_spark_files::place::Address;
use firesteel_spark_files::scan::ScanFilters;
use firesteel_spark_files::{Files, Scan, options};
use firesteel_spark_tree::{Condition, Options};
use std::sync::Arc;

pub const FORMATS: [&dyn LakeFormat; 2] = [&firesteel_iceberg::Iceberg, &firesteel_paimon::Paimon];

pub fn format_named(name: &str) -> Option<&'static dyn LakeFormat> {
    FORMATS.into_iter().find(|format| format.name().eq_ignore_ascii_case(name))
}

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
    pub table: Arc<dyn LakeTable>,
    scans: Arc<ScanFilters>,
}

pub fn lake_io(files: &Files<'_>) -> FileIO {
    FileIO(Arc::clone(files.state.runtime_env()))
}

/// The version that options of time travel name.
pub fn lake_version(files: &Files<'_>, options: &Options) -> Result<Option<Version>, Condition> {
    let names = ["versionasof", "snapshot-id", "branch", "tag", "scan.snapshot-id", "scan.tag-name"];
    let mut versions: Vec<Version> =
        names.iter().filter_map(|key| options.get(*key).cloned().map(Version::Named)).collect();
    for (key, text) in
        ["as-of-timestamp", "scan.timestamp-millis"].iter().filter_map(|key| options.get_key_value(*key))
    {
        let invalid =
            |_| options::invalid(format!("{key} is a number of milliseconds since 1970, not '{text}'"));
        versions.push(Version::AtMillis(text.trim().parse().map_err(invalid)?));
    }
    let instant =
        instant_ms(files, options, "timestampasof").map_err(|error| options::invalid(error.message))?;
    versions.extend(instant.map(Version::AtMillis));
    match versions.len() {
        0 | 1 => Ok(versions.pop()),
        _ => Err(options::invalid("give one snapshot, branch, tag or time, not several")),
    }
}

impl OpenTable {
    pub fn new(table: Arc<dyn LakeTable>) -> Self {
        Self { table, scans: Arc::default() }
    }

    /// The version that the options name, or else this one.
    pub async fn as_of(&self, files: &Files<'_>, options: &Options) -> Result<Self, Condition> {
        match lake_version(files, options)? {
            // A table without snapshots has this branch, too.
            Some(Version::Named(name)) if name == "main" => Ok(self.clone()),
            Some(version) => self.table.as_of(&version).await.map(Self::new),
            None => Ok(self.clone()),
        }
    }

    pub async fn read(&self, files: &Files<'_>, options: &Options) -> Result<Scan, Condition> {
        let Self { table, scans } = self.as_of(files, options).await?;
        LakeScanner::new(files, &table, table.definition(), options)?.all(&table.files().await?, &scans)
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
        let scanner = LakeScanner::new(files, &self.table, self.table.definition(), &Options::new())?;
        Ok(scanner.read_set(self.scans.all(), files.state.clone()))
    }
}

pub fn no_table(format: &str, location: &str) -> Condition {
    let message = format!("there is no {format} table in {}", firesteel_common::redacted(location));
    Condition::new("PATH_NOT_FOUND", "42K03", message).with("path", firesteel_common::redacted(location))
}
