//! Partitions that a metastore has registered. A directory that it does not name has no rows.

use crate::catalog::{Properties, Result, TableMetadata};
use crate::files::hive;
use async_trait::async_trait;

/// The text of each partition column, with [`hive::NULL_NAME`] for NULL.
pub type PartitionValues = Vec<String>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CatalogPartition {
    pub values: PartitionValues,
    /// It may lie outside the table's directory.
    pub location: String,
    /// The format and its options, where they are not the table's.
    pub own_format: Option<(String, Properties)>,
}

/// `year=2024/month=1`
pub fn partition_name(columns: &[String], values: &[String]) -> String {
    let directories = columns.iter().zip(values).map(|(column, value)| hive::directory(column, Some(value)));
    directories.collect::<Vec<_>>().join("/")
}

pub fn partition_values(name: &str) -> PartitionValues {
    name.split('/').filter_map(|directory| Some(hive::unescape(directory.split_once('=')?.1))).collect()
}

#[async_trait]
pub trait PartitionCatalog: Send + Sync {
    async fn list_partitions(&self, table: &TableMetadata) -> Result<Vec<PartitionValues>>;

    /// Those of them that exist.
    async fn load_partitions(
        &self,
        table: &TableMetadata,
        wanted: &[PartitionValues],
    ) -> Result<Vec<CatalogPartition>>;

    /// Those that exist stay as they are.
    async fn add_partitions(&self, table: &TableMetadata, new: &[CatalogPartition]) -> Result<()>;

    async fn set_partition_location(&self, table: &TableMetadata, partition: &CatalogPartition)
    -> Result<()>;

    /// An external table's files always stay.
    async fn drop_partitions(
        &self,
        table: &TableMetadata,
        dropped: &[PartitionValues],
        deletes_files: bool,
    ) -> Result<()>;

    /// After a write to the table and these partitions. Other engines would plan by the old figures, or answer with them.
    async fn remove_statistics(&self, table: &TableMetadata, written: &[PartitionValues]) -> Result<()>;
}
