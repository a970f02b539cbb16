//! Replacing a table's entry, in a way that can be taken back.

use crate::catalog::{MetastoreCatalog, unsupported};
use crate::client::MetastoreError;
use crate::mapping::{decode, encode};
use crate::model::{Partition, Table};
use async_trait::async_trait;
use firesteel_sources::catalog::{Catalog, CatalogError, Result, TableMetadata};
use firesteel_sources::partitions::{CatalogPartition, PartitionFilter, ReplacedEntry};
use firesteel_sources::warehouse::overlap;

/// A table as the metastore has it.
struct Entry {
    table: Table,
    partitions: Vec<Partition>,
}

pub struct Replacement {
    catalog: MetastoreCatalog,
    new: Table,
    old: Option<Entry>,
    /// Whether one call changes the table. Otherwise the name is free for a moment, as in Spark: `alter_table` keeps the partitions,
    /// and Hive refuses most other types.
    is_in_place: bool,
    /// The directory of the old table, if it is managed and the new one lies elsewhere.
    left: Option<String>,
}

impl Replacement {
    pub async fn of(
        catalog: &MetastoreCatalog,
        old: Option<&TableMetadata>,
        new: &TableMetadata,
        partitions: &[CatalogPartition],
    ) -> Result<Self> {
        catalog.validate(new)?;
        let encoded = encode(new).map_err(|why| unsupported(&new.full_name(), why))?;
        let left = old.and_then(TableMetadata::managed_location);
        let left = left.filter(|left| new.files().is_none_or(|files| !overlap(left, &files.location)));
        let mut replacement = Self {
            catalog: catalog.clone(),
            new: encoded,
            old: None,
            is_in_place: false,
            left: left.map(str::to_owned),
        };

        if let Some(old) = old {
            replacement.old = Some(replacement.saved(old).await?);
            if replacement.alter().await? {
                return Ok(replacement);
            }
            replacement.check_rights(!partitions.is_empty()).await?;
        }

        let mut is_changed = false;
        let entered = async {
            if let Some(old) = &replacement.old {
                let dropped = catalog.client.drop_table(&old.table, false).await;
                is_changed = matches!(dropped, Ok(()) | Err(MetastoreError::Failed(_)));
                dropped?;
            }
            catalog.create_table(new).await?;
            is_changed = true;
            catalog.add_partitions_to(&replacement.new, partitions).await
        };
        match entered.await {
            Ok(()) => Ok(replacement),
            // Somebody else has taken the name, and their table stays.
            Err(error @ CatalogError::TableExists(_)) => Err(error),
            Err(error) if is_changed => replacement.undo().await.and(Err(error)),
            Err(error) => Err(error),
        }
    }

    async fn saved(&self, old: &TableMetadata) -> Result<Entry> {
        let client = &self.catalog.client;
        let table = self.catalog.stored(old).await?;
        if table.is_iceberg() {
            return Err(unsupported("this change of an Iceberg table", "drop it, and create it anew"));
        }

        let mut partitions = Vec::new();
        if !table.partition_keys.is_empty() {
            partitions = client
                .partitions(&table, &client.partition_values(&table, &PartitionFilter::ALL).await?)
                .await?;
        }
        Ok(Entry { table, partitions })
    }

    /// Returns whether that was possible.
    async fn alter(&mut self) -> Result<bool> {
        let (client, new) = (&self.catalog.client, &self.new);
        let Some(Entry { table: old, .. }) = &self.old else { return Ok(false) };
        let is_alike = decode(new).kind == decode(old).kind
            && new.storage_descriptor.columns == old.storage_descriptor.columns;
        if !old.partition_keys.is_empty()
            || !new.partition_keys.is_empty()
            || client.manages_files() && !is_alike
        {
            return Ok(false);
        }

        // Spark needs no right to update the table, so an error leaves the other way.
        self.is_in_place = client.alter_table(old, new).await.is_ok();
        Ok(self.is_in_place)
    }

    /// What is dropped could not be brought back without these rights. They are tried on what exists, which changes nothing.
    async fn check_rights(&self, has_partitions: bool) -> Result<()> {
        let client = &self.catalog.client;
        let Some(Entry { table, partitions }) = self.old.as_ref().filter(|_| !client.manages_files()) else {
            return Ok(());
        };
        match client.create_table(table).await {
            Ok(()) | Err(MetastoreError::Exists(_)) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(client.add_partitions(table, &partitions[..partitions.len().min(has_partitions.into())]).await?)
    }

    async fn restore(&self) -> std::result::Result<(), MetastoreError> {
        let client = &self.catalog.client;
        let now = client.table(&self.new.database_name, &self.new.name).await?;
        match (&self.old, now) {
            (Some(old), Some(now)) if self.is_in_place => return client.alter_table(&now, &old.table).await,
            // It has never been dropped.
            (Some(old), Some(now)) if now == old.table => return Ok(()),
            (_, Some(now)) => client.drop_table(&now, false).await?,
            (_, None) => {}
        }

        let Some(Entry { table, partitions }) = &self.old else { return Ok(()) };
        client.create_table(table).await?;
        client.add_partitions(table, partitions).await
    }
}

#[async_trait]
impl ReplacedEntry for Replacement {
    async fn undo(&self) -> Result<()> {
        self.restore().await.map_err(|error| {
            let name = format!("{}.{}", self.new.database_name, self.new.name);
            let state = match self.old.as_ref().and_then(|old| old.table.storage_descriptor.location.as_ref()) {
                Some(location) => format!("its old entry could not be brought back. Its files in {location} are unchanged, so declare it over them"),
                None => "its entry could not be removed, so drop it".to_owned(),
            };
            MetastoreError::Failed(format!("the write to {name} has failed, and {state}: {error}")).into()
        })
    }

    async fn finish(&self) -> Result<()> {
        match &self.left {
            Some(left) => self.catalog.delete_directory(left).await,
            None => Ok(()),
        }
    }
}
