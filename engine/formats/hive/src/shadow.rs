//! A metastore in a shadow run. It only reads the real one, and keeps changed entries in the shadow's directory.

use crate::client::{MetastoreClient, MetastoreError, Result, if_found};
use crate::model::{Database, Partition, Table};
use async_trait::async_trait;
use firesteel_shadow::{Shadow, ShadowError, now_ms};
use firesteel_sources::partitions::{PartitionFilter, PartitionValues};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug)]
pub struct ShadowMetastore {
    shadow: &'static Shadow,
    file_name: String,
    real: Arc<dyn MetastoreClient>,
}

/// `None` is an entry that the shadow has dropped.
#[derive(Default, Serialize, Deserialize)]
struct Changes {
    databases: BTreeMap<String, Option<Database>>,
    /// By database and name.
    tables: BTreeMap<String, BTreeMap<String, Option<ChangedTable>>>,
}

#[derive(Clone, Serialize, Deserialize)]
struct ChangedTable {
    entry: Table,
    /// The real table whose partitions it has, where `partitions` says nothing else.
    origin: Option<Table>,
    /// By their values, as JSON.
    partitions: BTreeMap<String, (PartitionValues, Option<Partition>)>,
}

impl ChangedTable {
    fn untouched(real: &Table) -> Self {
        Self { entry: real.clone(), origin: Some(real.clone()), partitions: BTreeMap::new() }
    }

    fn set_partition(&mut self, values: &PartitionValues, partition: Option<&Partition>) {
        self.partitions.insert(key_of(values), (values.clone(), partition.cloned()));
    }
}

fn key_of(values: &PartitionValues) -> String {
    serde_json::Value::from(values.clone()).to_string()
}

impl Changes {
    fn table(&self, database: &str, name: &str) -> Option<&Option<ChangedTable>> {
        self.tables.get(&database.to_lowercase())?.get(&name.to_lowercase())
    }

    fn set_table(&mut self, named: &Table, table: Option<ChangedTable>) {
        self.tables
            .entry(named.database_name.to_lowercase())
            .or_default()
            .insert(named.name.to_lowercase(), table);
    }

    /// `table` has been read before, from here or from the real metastore.
    fn current(&self, table: &Table) -> Result<ChangedTable> {
        match self.table(&table.database_name, &table.name) {
            Some(changed) => changed
                .clone()
                .ok_or_else(|| MetastoreError::NotFound(format!("there is no table {}", table.name))),
            None => Ok(ChangedTable::untouched(table)),
        }
    }
}

/// The real names, with the shadow's changes.
fn merged<T>(real: Vec<String>, changed: Option<&BTreeMap<String, Option<T>>>) -> Vec<String> {
    let mut names = BTreeSet::from_iter(real);
    for (name, entry) in changed.into_iter().flatten() {
        match entry {
            Some(_) => names.insert(name.clone()),
            None => names.remove(name),
        };
    }
    names.into_iter().collect()
}

impl From<ShadowError> for MetastoreError {
    fn from(error: ShadowError) -> Self {
        Self::Refused(error.to_string())
    }
}

impl ShadowMetastore {
    pub fn new(shadow: &'static Shadow, server: &str, real: Arc<dyn MetastoreClient>) -> Self {
        let name: String = server
            .chars()
            .map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '-' })
            .take(200)
            .collect();
        Self { shadow, file_name: format!("{name}.json"), real }
    }

    fn changes(&self) -> Result<Changes> {
        Ok(self.shadow.catalog(&self.file_name)?)
    }

    fn change(&self, change: impl FnOnce(&mut Changes) -> Result<()>) -> Result<()> {
        self.shadow.change_catalog(&self.file_name, change)?
    }

    fn change_table(
        &self,
        table: &Table,
        change: impl FnOnce(&mut ChangedTable) -> Result<()>,
    ) -> Result<()> {
        self.change(|changes| {
            let mut changed = changes.current(table)?;
            change(&mut changed)?;
            let entry = changed.entry.clone();
            changes.set_table(table, None);
            changes.set_table(&entry, Some(changed));
            Ok(())
        })
    }

    fn set_database(&self, name: &str, database: Option<&Database>) -> Result<()> {
        self.change(|changes| {
            changes.databases.insert(name.to_lowercase(), database.cloned());
            Ok(())
        })
    }

    async fn check_free(&self, new: &Table) -> Result<()> {
        if self.database(&new.database_name).await?.is_none() {
            return Err(MetastoreError::NotFound(format!("there is no database {}", new.database_name)));
        }
        match self.table(&new.database_name, &new.name).await? {
            Some(_) => Err(MetastoreError::Exists(format!("the table {} exists", new.name))),
            None => Ok(()),
        }
    }
}

#[async_trait]
impl MetastoreClient for ShadowMetastore {
    /// So the catalog deletes a dropped table's files itself, which is diverted.
    fn manages_files(&self) -> bool {
        false
    }

    async fn databases(&self) -> Result<Vec<String>> {
        Ok(merged(self.real.databases().await?, Some(&self.changes()?.databases)))
    }

    async fn database(&self, name: &str) -> Result<Option<Database>> {
        match self.changes()?.databases.remove(&name.to_lowercase()) {
            Some(changed) => Ok(changed),
            None => self.real.database(name).await,
        }
    }

    async fn create_database(&self, new: &Database) -> Result<()> {
        if self.database(&new.name).await?.is_some() {
            return Err(MetastoreError::Exists(format!("the database {} exists", new.name)));
        }

        let mut new = new.clone();
        if new.location_uri.is_none() && self.real.manages_files() {
            // As the server would choose it.
            let warehouse = self.real.database("default").await?.and_then(|default| default.location_uri);
            new.location_uri =
                warehouse.map(|warehouse| format!("{}/{}.db", warehouse.trim_end_matches('/'), new.name));
        }
        self.set_database(&new.name, Some(&new))
    }

    async fn alter_database(&self, new: &Database) -> Result<()> {
        self.set_database(&new.name, Some(new))
    }

    async fn drop_database(&self, name: &str) -> Result<()> {
        self.set_database(name, None)
    }

    async fn tables(&self, database: &str) -> Result<Vec<String>> {
        let real = match self.changes()?.databases.contains_key(&database.to_lowercase()) {
            true => if_found(self.real.tables(database).await)?.unwrap_or_default(),
            false => self.real.tables(database).await?,
        };
        Ok(merged(real, self.changes()?.tables.get(&database.to_lowercase())))
    }

    async fn table(&self, database: &str, name: &str) -> Result<Option<Table>> {
        match self.changes()?.table(database, name).cloned() {
            Some(changed) => Ok(changed.map(|changed| changed.entry)),
            None => self.real.table(database, name).await,
        }
    }

    async fn create_table(&self, new: &Table) -> Result<()> {
        self.check_free(new).await?;
        let entry = Table { create_time: (now_ms() / 1000) as f64, ..new.clone() };
        self.change(|changes| {
            if changes.table(&new.database_name, &new.name).is_some_and(Option::is_some) {
                return Err(MetastoreError::Exists(format!("the table {} exists", new.name)));
            }
            changes.set_table(new, Some(ChangedTable { entry, origin: None, partitions: BTreeMap::new() }));
            Ok(())
        })
    }

    async fn alter_table(&self, old: &Table, new: &Table) -> Result<()> {
        if !(old.name.eq_ignore_ascii_case(&new.name)
            && old.database_name.eq_ignore_ascii_case(&new.database_name))
        {
            self.check_free(new).await?;
        }
        self.change_table(old, |changed| {
            changed.entry = new.clone();
            Ok(())
        })
    }

    async fn swap_table(&self, old: &Table, new: &Table, parameter: &str) -> Result<()> {
        self.change_table(old, |changed| {
            if changed.entry.parameter(parameter) != old.parameter(parameter) {
                return Err(MetastoreError::Conflict);
            }
            changed.entry = new.clone();
            Ok(())
        })
    }

    async fn drop_table(&self, table: &Table, _: bool) -> Result<()> {
        self.change(|changes| {
            changes.set_table(table, None);
            Ok(())
        })
    }

    async fn partition_values(
        &self,
        table: &Table,
        filter: &PartitionFilter,
    ) -> Result<Vec<PartitionValues>> {
        let ChangedTable { origin, partitions, .. } = self.changes()?.current(table)?;
        let mut all = match origin {
            Some(origin) => self.real.partition_values(&origin, filter).await?,
            None => Vec::new(),
        };
        all.retain(|values| !partitions.contains_key(&key_of(values)));
        all.extend(partitions.into_values().filter_map(|(values, partition)| partition.map(|_| values)));
        Ok(all)
    }

    async fn partitions(&self, table: &Table, wanted: &[PartitionValues]) -> Result<Vec<Partition>> {
        let ChangedTable { origin, partitions, .. } = self.changes()?.current(table)?;
        let untouched =
            Vec::from_iter(wanted.iter().filter(|values| !partitions.contains_key(&key_of(values))).cloned());
        let mut found = match origin.filter(|_| !untouched.is_empty()) {
            Some(origin) => self.real.partitions(&origin, &untouched).await?,
            None => Vec::new(),
        };
        found.extend(wanted.iter().filter_map(|values| partitions.get(&key_of(values))?.1.clone()));
        Ok(found)
    }

    async fn add_partitions(&self, table: &Table, new: &[Partition]) -> Result<()> {
        let wanted = Vec::from_iter(new.iter().map(|partition| partition.values.clone()));
        let existing = BTreeSet::from_iter(
            self.partitions(table, &wanted).await?.into_iter().map(|partition| partition.values),
        );
        let added =
            Vec::from_iter(new.iter().filter(|partition| !existing.contains(&partition.values)).cloned());
        self.alter_partitions(table, &added).await
    }

    async fn alter_partitions(&self, table: &Table, new: &[Partition]) -> Result<()> {
        self.change_table(table, |changed| {
            new.iter().for_each(|partition| changed.set_partition(&partition.values, Some(partition)));
            Ok(())
        })
    }

    async fn drop_partitions(&self, table: &Table, dropped: &[PartitionValues], _: bool) -> Result<()> {
        self.change_table(table, |changed| {
            dropped.iter().for_each(|values| changed.set_partition(values, None));
            Ok(())
        })
    }
}
