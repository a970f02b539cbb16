//! The list of an external table's partitions, which its description has in [`PARTITION_LIST`].

use super::Warehouse;
use crate::catalog::{Catalog, CatalogError, PARTITION_LIST, Result, TableMetadata};
use crate::partitions::{
    CatalogPartition, PartitionCatalog, PartitionFilter, PartitionValues, partition_values,
};
use async_trait::async_trait;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The partitions that one application has added to the tables that it has declared again.
///
/// In Spark such a table begins without partitions. Emptying the stored list would take them from all other readers, and from
/// another run of the same script. So the stored list has everybody's partitions, and this application sees only its own.
#[derive(Debug, Clone, Default)]
pub struct OwnPartitions(Arc<Mutex<BTreeMap<TableId, BTreeSet<PartitionValues>>>>);

/// When the table was created, and its location. Both outlast a rename.
type TableId = (Option<i64>, String);

fn id(table: &TableMetadata) -> TableId {
    (table.created, location(table).to_owned())
}

impl OwnPartitions {
    fn tables(&self) -> MutexGuard<'_, BTreeMap<TableId, BTreeSet<PartitionValues>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// From now on the application sees only the partitions that it adds to this table.
    pub fn begin(&self, table: &TableMetadata) {
        self.tables().insert(id(table), BTreeSet::new());
    }

    /// Those of the table's directories that the application sees.
    pub fn among<'a>(
        &self,
        table: &TableMetadata,
        listed: impl IntoIterator<Item = &'a str>,
    ) -> Vec<&'a str> {
        let tables = self.tables();
        let own = tables.get(&id(table));
        let is_seen = |directory: &&str| own.is_none_or(|own| own.contains(&partition_values(directory)));
        listed.into_iter().filter(is_seen).collect()
    }

    fn change(
        &self,
        table: &TableMetadata,
        dropped: &BTreeSet<&PartitionValues>,
        added: &[CatalogPartition],
    ) {
        if let Some(own) = self.tables().get_mut(&id(table)) {
            own.retain(|values| !dropped.contains(values));
            own.extend(added.iter().map(|partition| partition.values.clone()));
        }
    }
}

fn location(table: &TableMetadata) -> &str {
    table.files().map_or("", |files| &files.location)
}

/// The list in `now`, unless that is another table by now than `table` was.
fn directories<'a>(table: &TableMetadata, now: &'a TableMetadata) -> Result<BTreeSet<&'a str>> {
    let is_same = now.created == table.created && location(now) == location(table);
    let list = now.properties.get(PARTITION_LIST).filter(|_| is_same);
    list.map(|list| list.lines().collect()).ok_or_else(|| CatalogError::Conflict(table.full_name()))
}

fn directory_of<'a>(table: &TableMetadata, partition: &'a CatalogPartition) -> Result<&'a str> {
    let below = partition.location.strip_prefix(location(table)).and_then(|rest| rest.strip_prefix('/'));
    below
        .filter(|directory| {
            !directory.contains(['\n', '\r']) && partition_values(directory) == partition.values
        })
        .ok_or_else(|| CatalogError::PartitionElsewhere(table.full_name()))
}

impl Warehouse {
    async fn listed_partitions(&self, table: &TableMetadata) -> Result<Vec<CatalogPartition>> {
        let now = self.load_table(&table.database, &table.name).await?;
        let now = now.ok_or_else(|| CatalogError::NoTable(table.full_name()))?;
        let partition = |directory: &str| CatalogPartition {
            values: partition_values(directory),
            location: format!("{}/{directory}", location(table)),
            own_format: None,
        };
        Ok(self.own_partitions.among(table, directories(table, &now)?).into_iter().map(partition).collect())
    }

    /// Removes the partitions with some values, and then adds those that the list lacks.
    async fn change_partitions(
        &self,
        table: &TableMetadata,
        dropped: &[PartitionValues],
        added: &[CatalogPartition],
    ) -> Result<()> {
        if dropped.is_empty() && added.is_empty() {
            return Ok(());
        }

        let dropped = BTreeSet::from_iter(dropped);
        let change = |old: &TableMetadata| {
            let mut list = directories(table, old)?;
            list.retain(|directory| !dropped.contains(&partition_values(directory)));

            let known = BTreeSet::from_iter(list.iter().map(|directory| partition_values(directory)));
            for partition in added.iter().filter(|partition| !known.contains(&partition.values)) {
                list.insert(directory_of(table, partition)?);
            }

            let mut new = old.clone();
            new.properties.insert(PARTITION_LIST.to_owned(), Vec::from_iter(list).join("\n"));
            Ok(new)
        };
        (self as &dyn Catalog).update_table::<CatalogError>(&table.database, &table.name, change).await?;
        self.own_partitions.change(table, &dropped, added);
        Ok(())
    }
}

#[async_trait]
impl PartitionCatalog for Warehouse {
    async fn list_partitions(
        &self,
        table: &TableMetadata,
        _: &PartitionFilter,
    ) -> Result<Vec<PartitionValues>> {
        Ok(self.listed_partitions(table).await?.into_iter().map(|partition| partition.values).collect())
    }

    async fn load_partitions(
        &self,
        table: &TableMetadata,
        wanted: &[PartitionValues],
    ) -> Result<Vec<CatalogPartition>> {
        let wanted = BTreeSet::from_iter(wanted);
        let mut partitions = self.listed_partitions(table).await?;
        partitions.retain(|partition| wanted.contains(&partition.values));
        Ok(partitions)
    }

    async fn add_partitions(&self, table: &TableMetadata, new: &[CatalogPartition]) -> Result<()> {
        self.change_partitions(table, &[], new).await
    }

    async fn set_partition_location(
        &self,
        table: &TableMetadata,
        partition: &CatalogPartition,
    ) -> Result<()> {
        self.change_partitions(
            table,
            std::slice::from_ref(&partition.values),
            std::slice::from_ref(partition),
        )
        .await
    }

    async fn drop_partitions(
        &self,
        table: &TableMetadata,
        dropped: &[PartitionValues],
        _: bool,
    ) -> Result<()> {
        self.change_partitions(table, dropped, &[]).await
    }
}
