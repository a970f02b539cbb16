//! A REST or SQL catalog in a shadow run. It only reads the real one, and keeps changed entries in the shadow's directory.

use super::{Identifier, StoreProperties};
use crate::Iceberg;
use crate::commit::TableCommit;
use crate::table::{IcebergTable, TableOperations};
use async_trait::async_trait;
use firesteel_lake::catalog::{children_of, full_name, no_namespace};
use firesteel_lake::error::{storage, table_exists};
use firesteel_lake::{Attempt, Definition, FileIO, LakeCatalog, LakeFormat, LakeTable, Properties, Result};
use firesteel_shadow::Shadow;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Debug, Clone)]
pub struct ShadowCatalog {
    shadow: &'static Shadow,
    real: Arc<dyn LakeCatalog>,
    io: FileIO,
    pub store: Option<StoreProperties>,
}

/// `None` is an entry that the shadow has dropped.
#[derive(Default, Serialize, Deserialize)]
struct Changes {
    namespaces: BTreeMap<String, Option<Properties>>,
    /// Metadata files, by namespace and name.
    tables: BTreeMap<String, BTreeMap<String, Option<String>>>,
}

impl Changes {
    fn table(&self, namespace: &str, name: &str) -> Option<&Option<String>> {
        self.tables.get(namespace)?.get(name)
    }

    fn set_table(&mut self, namespace: &str, name: &str, file: Option<String>) {
        self.tables.entry(namespace.to_owned()).or_default().insert(name.to_owned(), file);
    }

    /// The real namespaces of one level, with the changes. `level` chooses among names.
    fn namespaces(&self, real: Vec<String>, level: impl Fn(Vec<String>) -> Vec<String>) -> Vec<String> {
        let own = self
            .namespaces
            .iter()
            .filter(|(_, properties)| properties.is_some())
            .map(|(name, _)| name.clone());
        let kept = real.into_iter().filter(|name| !self.namespaces.contains_key(name));
        BTreeSet::from_iter(kept.chain(level(own.collect()))).into_iter().collect()
    }
}

impl ShadowCatalog {
    /// Outside of one, `real` itself.
    pub fn in_shadow_run(
        real: Arc<dyn LakeCatalog>,
        store: Option<StoreProperties>,
        io: FileIO,
    ) -> Arc<dyn LakeCatalog> {
        match Shadow::current() {
            Some(shadow) => Arc::new(Self { shadow, real, io, store }),
            None => real,
        }
    }

    fn file_name(&self) -> String {
        format!("iceberg-{}.json", super::rest_client::encoded(self.name()))
    }

    fn changes(&self) -> Result<Changes> {
        self.shadow.catalog(&self.file_name()).map_err(storage)
    }

    fn change<T>(&self, change: impl FnOnce(&mut Changes) -> T) -> Result<T> {
        self.shadow.change_catalog(&self.file_name(), change).map_err(storage)
    }

    fn set_namespace(&self, namespace: &str, properties: Option<Properties>) -> Result<()> {
        self.change(|changes| drop(changes.namespaces.insert(namespace.to_owned(), properties)))
    }

    async fn load(&self, namespace: &str, name: &str) -> Result<Option<IcebergTable>> {
        // Also for a table that has changed: a REST catalog sends the keys to its store with it.
        let real = self.real.load_table(namespace, name).await?;
        let full_name = full_name(self.name(), namespace, name);
        let operations = TableOperations::Shadow(self.clone(), Identifier::new(namespace, name));

        match self.changes()?.table(namespace, name).cloned() {
            Some(Some(file)) => IcebergTable::load(&full_name, &self.io, operations, file).await.map(Some),
            Some(None) => Ok(None),
            None => Ok(real.as_deref().and_then(IcebergTable::of).map(|real| {
                IcebergTable::new(
                    &full_name,
                    &self.io,
                    operations,
                    Arc::clone(&real.metadata),
                    real.metadata_location.clone(),
                )
            })),
        }
    }

    pub async fn commit(&self, commits: &[TableCommit<'_>], written: &mut Vec<String>) -> Result<Attempt> {
        let mut swaps = Vec::new();
        for commit in commits {
            let TableOperations::Shadow(_, table) = &commit.table.operations else {
                return Err(commit.table.read_only());
            };
            let file = commit.write_metadata(&commit.metadata().0, written).await?;
            swaps.push((table, &commit.table.metadata_location, file));
        }

        self.change(|changes| {
            let has_moved = |(table, old, _): &(&Identifier, &Option<String>, String)| {
                changes.table(&table.namespace, &table.name).is_some_and(|current| current != *old)
            };
            if swaps.iter().any(has_moved) {
                return Attempt::Lost;
            }
            for (table, _, file) in swaps {
                changes.set_table(&table.namespace, &table.name, Some(file));
            }
            Attempt::Committed
        })
    }
}

#[async_trait]
impl LakeCatalog for ShadowCatalog {
    fn name(&self) -> &str {
        self.real.name()
    }

    fn format(&self) -> &'static dyn LakeFormat {
        &Iceberg
    }

    async fn list_namespaces(&self) -> Result<Vec<String>> {
        let top = |names: Vec<String>| names.into_iter().filter(|name| !name.contains('.')).collect();
        let real = self.real.list_namespaces().await?;
        Ok(self.changes()?.namespaces(real, top))
    }

    async fn list_nested_namespaces(&self, parent: &str) -> Result<Vec<String>> {
        let real = self.real.list_nested_namespaces(parent).await?;
        Ok(self.changes()?.namespaces(real, |names| children_of(parent, names)))
    }

    async fn load_namespace(&self, namespace: &str) -> Result<Option<Properties>> {
        match self.changes()?.namespaces.remove(namespace) {
            Some(changed) => Ok(changed),
            None => self.real.load_namespace(namespace).await,
        }
    }

    async fn create_namespace(&self, namespace: &str, properties: Properties) -> Result<bool> {
        if self.load_namespace(namespace).await?.is_some() {
            return Ok(false);
        }
        self.set_namespace(namespace, Some(properties)).map(|()| true)
    }

    async fn update_namespace(&self, namespace: &str, set: Properties, removed: Vec<String>) -> Result<()> {
        let mut properties =
            self.load_namespace(namespace).await?.ok_or_else(|| no_namespace(self.name(), namespace))?;
        properties.retain(|key, _| !removed.contains(key));
        properties.extend(set);
        self.set_namespace(namespace, Some(properties))
    }

    async fn drop_namespace(&self, namespace: &str) -> Result<()> {
        self.set_namespace(namespace, None)
    }

    async fn list_tables(&self, namespace: &str) -> Result<Vec<String>> {
        let mut names = BTreeSet::from_iter(self.real.list_tables(namespace).await?);
        for (name, file) in self.changes()?.tables.remove(namespace).unwrap_or_default() {
            match file {
                Some(_) => names.insert(name),
                None => names.remove(&name),
            };
        }
        Ok(names.into_iter().collect())
    }

    async fn load_table(&self, namespace: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>> {
        Ok(self.load(namespace, name).await?.map(|table| Arc::new(table) as _))
    }

    /// A REST catalog would choose the location only when it is asked to create the table. So a new table lies in the shadow itself.
    async fn stage_table(
        &self,
        namespace: &str,
        name: &str,
        definition: Definition,
        location: Option<&str>,
    ) -> Result<Arc<dyn LakeTable>> {
        let own = self.shadow.directory.catalogs().join(uuid::Uuid::new_v4().to_string());
        let location = location.map_or_else(|| own.display().to_string(), str::to_owned);
        let operations = TableOperations::Shadow(self.clone(), Identifier::new(namespace, name));
        let name = full_name(self.name(), namespace, name);
        Ok(Arc::new(IcebergTable::staged(&name, &self.io, operations, &location, &definition)?))
    }

    async fn rename_table(&self, from: (&str, &str), to: (&str, &str)) -> Result<()> {
        if self.load(to.0, to.1).await?.is_some() {
            return Err(table_exists(&full_name(self.name(), to.0, to.1)));
        }
        let file = self.load(from.0, from.1).await?.and_then(|table| table.metadata_location);
        self.change(|changes| {
            changes.set_table(from.0, from.1, None);
            changes.set_table(to.0, to.1, file);
        })
    }

    async fn drop_table(&self, namespace: &str, name: &str, _: bool) -> Result<()> {
        self.change(|changes| changes.set_table(namespace, name, None))
    }
}
