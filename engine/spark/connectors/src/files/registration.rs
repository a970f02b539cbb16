//! What a write changes of the partitions that a catalog has registered.

use async_trait::async_trait;
use datafusion::error::{DataFusionError, Result};
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_sources::directory::{self, OwnLocation};
use firesteel_sources::partitions::{
    CatalogPartition, PartitionFilter, PartitionValues, partition_name, partition_values,
};
use firesteel_sources::warehouse::{Storage, normalized};
use firesteel_sources::write::{CatalogChange, CommitMessage};
use firesteel_spark_files::place::Address;
use firesteel_spark_session::catalog::{Table, of_catalog};
use firesteel_spark_tree::Condition;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::Mutex;

#[derive(Debug)]
pub struct Registration {
    pub table: Table,
    pub runtime: Arc<RuntimeEnv>,
    pub overwrites: bool,
    /// For an append by Hive's rules, which deletes the files that a new partition's directory has.
    pub refuses_old_files: bool,
    /// The partition that the statement names with all its values. It is registered also without rows.
    pub named: Option<PartitionValues>,
    /// Those that an overwrite drops, unless they get new rows.
    pub replaced: Vec<PartitionValues>,
    pub state: Mutex<Changes>,
}

#[derive(Debug, Default)]
pub struct Changes {
    written: BTreeSet<PartitionValues>,
    /// Those of them that were registered before.
    pub changed: Vec<PartitionValues>,
    added: Vec<CatalogPartition>,
    /// Replaced partitions whose files the commit does not delete, so that they have to go with it.
    dropped: Vec<CatalogPartition>,
    /// Replaced partitions whose files it does delete. They are dropped afterwards, so that a crash in between hides no rows.
    pub emptied: Vec<PartitionValues>,
}

pub fn carried(refusal: Condition) -> DataFusionError {
    DataFusionError::Execution(refusal.carried())
}

pub fn failed(error: firesteel_sources::catalog::CatalogError) -> DataFusionError {
    let cause = of_catalog(error);
    carried(Condition { message: format!("nothing was written: {}", cause.message), ..cause })
}

pub fn written_partitions(messages: &[CommitMessage]) -> BTreeSet<PartitionValues> {
    let of_task = |message: &CommitMessage| {
        Vec::from_iter(
            String::from_utf8_lossy(&message.payload)
                .lines()
                .filter(|name| !name.is_empty())
                .map(partition_values),
        )
    };
    messages.iter().flat_map(of_task).collect()
}

fn refusal(table: &Table, partition: &CatalogPartition, why: &str) -> Condition {
    let name = partition_name(table.partition_by(), &partition.values);
    let message = format!("nothing was written: the partition {name} of `{}` {why}", table.name);
    Condition { message, ..Condition::unsupported("this partition") }
}

pub fn check_format(table: &Table, partition: &CatalogPartition) -> Result<(), Condition> {
    match partition.own_format {
        Some(_) => Err(refusal(table, partition, "has another format than the table; drop it first")),
        None => Ok(()),
    }
}

fn comparable(location: &str) -> String {
    normalized(location).replacen("s3a://", "s3://", 1)
}

pub fn has_own_location(table: &Table, partition: &CatalogPartition) -> bool {
    comparable(&table.default_partition(partition.values.clone()).location) != comparable(&partition.location)
}

/// An overwrite empties a location with all below it, as in Spark, where a partition that lies there loses its rows. Only a location
/// with directories costs a look at the other partitions. Those that are `replaced` lose their rows anyway.
pub async fn check_holds_no_other(
    table: &Table,
    runtime: &RuntimeEnv,
    partition: &CatalogPartition,
    replaced: &[PartitionValues],
) -> Result<()> {
    let Some((metastore, entry)) = table.registered_partitions() else { return Ok(()) };
    let address = Address::parse(&partition.location).map_err(carried)?;
    let path = address.path().map_err(carried)?;
    if !directory::has_directories(runtime, &address.store, &path).await? {
        return Ok(());
    }

    let replaced = BTreeSet::from_iter(replaced);
    let mut others = metastore.list_partitions(entry, &PartitionFilter::ALL).await.map_err(failed)?;
    others.retain(|values| !replaced.contains(values));
    let others = metastore.load_partitions(entry, &others).await.map_err(failed)?;

    let above = format!("{}/", comparable(&partition.location).trim_end_matches('/'));
    let Some(below) = others.iter().find(|other| comparable(&other.location).starts_with(&above)) else {
        return Ok(());
    };
    let why = format!(
        "has the partition {} below its location, whose rows an overwrite would delete; move one of them with SET LOCATION",
        partition_name(table.partition_by(), &below.values)
    );
    Err(carried(refusal(table, partition, &why)))
}

#[async_trait]
impl CatalogChange for Registration {
    async fn prepare(&self, messages: &[CommitMessage]) -> Result<Vec<OwnLocation>> {
        let table = &self.table;
        let Some((metastore, entry)) = table.registered_partitions() else { return Ok(Vec::new()) };
        let mut written = written_partitions(messages);
        written.extend(self.named.clone());

        let mut changes = Changes::default();
        let mut locations = Vec::new();
        let mut new = written.clone();
        let concerned = Vec::from_iter(BTreeSet::from_iter(written.iter().chain(&self.replaced).cloned()));
        for partition in metastore.load_partitions(entry, &concerned).await.map_err(failed)? {
            let is_apart = has_own_location(table, &partition);
            if !new.remove(&partition.values) {
                match is_apart {
                    true => changes.dropped.push(partition),
                    false => changes.emptied.push(partition.values),
                }
                continue;
            }

            check_format(table, &partition).map_err(carried)?;
            if is_apart && self.overwrites {
                check_holds_no_other(table, &self.runtime, &partition, &self.replaced).await?;
            }
            if is_apart {
                let address = Address::parse(&partition.location).map_err(carried)?;
                let usual = partition_name(&table.directory_columns(), &partition.values);
                locations.push(OwnLocation {
                    partition: usual,
                    path: address.path().map_err(carried)?,
                    store: address.store,
                });
            }
            changes.changed.push(partition.values);
        }

        for values in new.into_iter().filter(|_| self.refuses_old_files) {
            let partition = table.default_partition(values);
            let address = Address::parse(&partition.location).map_err(carried)?;
            if directory::exists(&self.runtime, &address.store, &address.path().map_err(carried)?).await? {
                let why = "is not registered, and has files; INSERT OVERWRITE replaces them, ADD PARTITION keeps them";
                return Err(carried(refusal(table, &partition, why)));
            }
        }

        *self.state.lock().await = Changes { written, ..changes };
        Ok(locations)
    }

    async fn apply(&self) -> Result<()> {
        let Some((metastore, entry)) = self.table.registered_partitions() else { return Ok(()) };
        let mut state = self.state.lock().await;

        // Anew: while this write has waited for the lock, another may have added or dropped some.
        let found =
            metastore.load_partitions(entry, &Vec::from_iter(state.written.clone())).await.map_err(failed)?;
        let registered = BTreeSet::from_iter(found.into_iter().map(|partition| partition.values));
        state.added = state
            .written
            .difference(&registered)
            .map(|values| self.table.default_partition(values.clone()))
            .collect();
        metastore.add_partitions(entry, &state.added).await.map_err(failed)?;

        let dropped = Vec::from_iter(state.dropped.iter().map(|partition| partition.values.clone()));
        metastore.drop_partitions(entry, &dropped, false).await.map_err(failed)
    }

    async fn undo(&self) -> Result<()> {
        let Some((metastore, entry)) = self.table.registered_partitions() else { return Ok(()) };
        let state = self.state.lock().await;
        let storage = Storage::Durable(Arc::clone(&self.runtime));

        let undone = async {
            let wanted = Vec::from_iter(
                state.added.iter().chain(&state.dropped).map(|partition| partition.values.clone()),
            );
            let found = metastore.load_partitions(entry, &wanted).await?;
            let registered = BTreeSet::from_iter(found.into_iter().map(|partition| partition.values));
            let mut gone = state.dropped.clone();
            gone.retain(|partition| !registered.contains(&partition.values));
            metastore.add_partitions(entry, &gone).await?;

            let mut empty = Vec::new();
            for partition in state.added.iter().filter(|partition| registered.contains(&partition.values)) {
                // The lock is released, and another write may have filled it since.
                if storage.committed_files(&normalized(&partition.location)).await?.is_empty() {
                    empty.push(partition.values.clone());
                }
            }
            metastore.drop_partitions(entry, &empty, false).await
        };
        match undone.await {
            Err(error) if !state.dropped.is_empty() => {
                let cause = of_catalog(error);
                let message = format!(
                    "the overwrite of `{}` has failed, and partitions with a location of their own may have been dropped; their files \
                     are still there: {}",
                    self.table.name, cause.message
                );
                Err(carried(Condition { message, ..cause }))
            }
            // A partition without files changes no row.
            _ => Ok(()),
        }
    }
}
