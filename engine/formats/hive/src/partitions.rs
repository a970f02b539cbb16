//! The partitions of a metastore's tables.

use crate::catalog::{MetastoreCatalog, unsupported};
use crate::mapping::{hive_format, is_statistic, with_scheme};
use crate::model::{Partition, StorageDescriptor, Table};
use crate::replacement::Replacement;
use async_trait::async_trait;
use firesteel_sources::catalog::{HIVE_SERDE, Properties, Result, TableMetadata};
use firesteel_sources::partitions::{
    CatalogPartition, Metastore, PartitionCatalog, PartitionFilter, PartitionValues, ReplacedEntry,
};

/// Returns whether there were any.
fn take_statistics(parameters: &mut Properties) -> bool {
    let count = parameters.len();
    parameters.retain(|key, _| !is_statistic(key));
    parameters.len() < count
}

fn decode(table: &TableMetadata, stored: &Table, partition: Partition) -> Result<CatalogPartition> {
    let Partition { values, storage_descriptor: storage, .. } = partition;
    let refused =
        |why: &str| unsupported(&format!("the partition {} of {}", values.join("/"), table.full_name()), why);

    let format = table.properties.contains_key(HIVE_SERDE).then(|| hive_format(stored, &storage));
    let format = format.transpose().map_err(|why| refused(&why))?;
    let is_own = |(format, options): &(String, Properties)| {
        table.files().is_some_and(|files| files.format != *format || files.options != *options)
    };

    let location = storage
        .location
        .filter(|location| !location.is_empty())
        .ok_or_else(|| refused("it has no location"))?;
    Ok(CatalogPartition { values, location, own_format: format.filter(is_own) })
}

impl MetastoreCatalog {
    pub(crate) async fn add_partitions_to(&self, stored: &Table, new: &[CatalogPartition]) -> Result<()> {
        let encode = |new: &CatalogPartition| Partition {
            values: new.values.clone(),
            database_name: stored.database_name.clone(),
            table_name: stored.name.clone(),
            storage_descriptor: StorageDescriptor {
                location: Some(with_scheme(&new.location)),
                ..stored.storage_descriptor.clone()
            },
            ..Partition::default()
        };
        Ok(self.client.add_partitions(stored, &Vec::from_iter(new.iter().map(encode))).await?)
    }
}

#[async_trait]
impl PartitionCatalog for MetastoreCatalog {
    async fn list_partitions(
        &self,
        table: &TableMetadata,
        filter: &PartitionFilter,
    ) -> Result<Vec<PartitionValues>> {
        let mut all = self.client.partition_values(&self.stored(table).await?, filter).await?;
        all.sort_unstable();
        all.dedup();
        Ok(all)
    }

    async fn load_partitions(
        &self,
        table: &TableMetadata,
        wanted: &[PartitionValues],
    ) -> Result<Vec<CatalogPartition>> {
        if wanted.is_empty() {
            return Ok(Vec::new());
        }
        let stored = self.stored(table).await?;
        let found = self.client.partitions(&stored, wanted).await?;
        found.into_iter().map(|partition| decode(table, &stored, partition)).collect()
    }

    async fn add_partitions(&self, table: &TableMetadata, new: &[CatalogPartition]) -> Result<()> {
        if new.is_empty() {
            return Ok(());
        }
        self.add_partitions_to(&self.stored(table).await?, new).await
    }

    async fn set_partition_location(
        &self,
        table: &TableMetadata,
        partition: &CatalogPartition,
    ) -> Result<()> {
        let stored = self.stored(table).await?;
        let mut found = self.client.partitions(&stored, std::slice::from_ref(&partition.values)).await?;
        for moved in &mut found {
            moved.storage_descriptor.location = Some(with_scheme(&partition.location));
            take_statistics(&mut moved.parameters);
        }
        Ok(self.client.alter_partitions(&stored, &found).await?)
    }

    async fn drop_partitions(
        &self,
        table: &TableMetadata,
        dropped: &[PartitionValues],
        deletes_files: bool,
    ) -> Result<()> {
        if dropped.is_empty() {
            return Ok(());
        }
        let stored = self.stored(table).await?;
        let is_ours_to_delete =
            deletes_files && table.managed_location().is_some() && !self.client.manages_files();
        let with_files =
            self.client.partitions(&stored, if is_ours_to_delete { dropped } else { &[] }).await?;

        self.client.drop_partitions(&stored, dropped, deletes_files).await?;
        for location in with_files.into_iter().filter_map(|partition| partition.storage_descriptor.location) {
            self.delete_directory(&location).await?;
        }
        Ok(())
    }
}

#[async_trait]
impl Metastore for MetastoreCatalog {
    async fn replace_entry(
        &self,
        old: Option<&TableMetadata>,
        new: &TableMetadata,
        partitions: &[CatalogPartition],
    ) -> Result<Box<dyn ReplacedEntry>> {
        Ok(Box::new(Replacement::of(self, old, new, partitions).await?))
    }

    async fn remove_statistics(&self, table: &TableMetadata, written: &[PartitionValues]) -> Result<()> {
        let stored = self.stored(table).await?;
        let mut without = stored.clone();
        if take_statistics(&mut without.parameters) {
            self.client.alter_table(&stored, &without).await?;
        }

        let mut partitions = self.client.partitions(&stored, written).await?;
        partitions.retain_mut(|partition| take_statistics(&mut partition.parameters));
        Ok(self.client.alter_partitions(&stored, &partitions).await?)
    }
}
