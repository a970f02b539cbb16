//! A new table's entry in a metastore, which is made within the commit of its files.

use super::registration::{carried, written_partitions};
use async_trait::async_trait;
use datafusion::error::Result;
use firesteel_sources::catalog::TableMetadata;
use firesteel_sources::directory::OwnLocation;
use firesteel_sources::partitions::{CatalogPartition, PartitionValues, ReplacedEntry};
use firesteel_sources::write::{CatalogChange, CommitMessage};
use firesteel_spark_session::catalog::{Table, of_catalog};
use std::collections::BTreeMap;
use tokio::sync::Mutex;

pub struct NewEntry {
    table: Table,
    old: Option<TableMetadata>,
    /// With their locations.
    partitions: Mutex<BTreeMap<PartitionValues, String>>,
    pub replaced: Mutex<Option<Box<dyn ReplacedEntry>>>,
}

impl std::fmt::Debug for NewEntry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "NewEntry({})", self.table.name)
    }
}

impl NewEntry {
    /// `kept` are the partitions that its directory has, and that the write leaves there.
    pub fn new(table: Table, old: Option<TableMetadata>, kept: BTreeMap<PartitionValues, String>) -> Self {
        Self { table, old, partitions: Mutex::new(kept), replaced: Mutex::default() }
    }
}

#[async_trait]
impl CatalogChange for NewEntry {
    async fn prepare(&self, messages: &[CommitMessage]) -> Result<Vec<OwnLocation>> {
        let written =
            written_partitions(messages).into_iter().map(|values| self.table.default_partition(values));
        self.partitions.lock().await.extend(written.map(|partition| (partition.values, partition.location)));
        Ok(Vec::new())
    }

    async fn apply(&self) -> Result<()> {
        let Some((metastore, new)) = self.table.metastore() else { return Ok(()) };
        let partitions = self.partitions.lock().await.clone().into_iter();
        let partitions = Vec::from_iter(partitions.map(|(values, location)| CatalogPartition {
            values,
            location,
            own_format: None,
        }));

        let replaced = metastore.replace_entry(self.old.as_ref(), new, &partitions).await;
        *self.replaced.lock().await = Some(replaced.map_err(|error| carried(of_catalog(error)))?);
        Ok(())
    }

    async fn undo(&self) -> Result<()> {
        let Some(replaced) = self.replaced.lock().await.take() else { return Ok(()) };
        replaced.undo().await.map_err(|error| carried(of_catalog(error)))
    }
}
