//! Partitions that a catalog has registered. A directory that it does not name has no rows.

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

/// A condition that all wanted partitions meet. A catalog may return others, too.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PartitionFilter {
    And(Vec<Self>),
    Or(Vec<Self>),
    /// `column` is the index of a partition column, `operator` one of SQL's, and `value` as a directory's name would have it.
    Compare {
        column: usize,
        operator: &'static str,
        value: String,
    },
    In {
        column: usize,
        values: Vec<String>,
    },
}

impl PartitionFilter {
    pub const ALL: Self = Self::And(Vec::new());

    /// Of pairs of a column's name and its value.
    pub fn of_values<'a>(columns: &[String], values: impl IntoIterator<Item = (&'a str, &'a str)>) -> Self {
        let equality = |(name, value): (&str, &str)| {
            let column = columns.iter().position(|column| column.eq_ignore_ascii_case(name))?;
            Some(Self::Compare { column, operator: "=", value: value.to_owned() })
        };
        Self::And(values.into_iter().filter_map(equality).collect())
    }
}

/// A table's entry that has been replaced, with what it takes to bring it back.
#[async_trait]
pub trait ReplacedEntry: Send + Sync {
    async fn undo(&self) -> Result<()>;

    /// Deletes the files of a managed table that the new one does not use.
    async fn finish(&self) -> Result<()>;
}

#[async_trait]
pub trait PartitionCatalog: Send + Sync {
    async fn list_partitions(
        &self,
        table: &TableMetadata,
        filter: &PartitionFilter,
    ) -> Result<Vec<PartitionValues>>;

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
}

/// A Hive Metastore, or Glue.
#[async_trait]
pub trait Metastore: PartitionCatalog {
    /// Enters a table with its partitions, in the place of `old`. After an error the old one is there, unless
    /// the error says otherwise.
    async fn replace_entry(
        &self,
        old: Option<&TableMetadata>,
        new: &TableMetadata,
        partitions: &[CatalogPartition],
    ) -> Result<Box<dyn ReplacedEntry>>;

    /// After a write to the table and these partitions. Other engines would plan by the old figures, or answer with them.
    async fn remove_statistics(&self, table: &TableMetadata, written: &[PartitionValues]) -> Result<()>;
}
