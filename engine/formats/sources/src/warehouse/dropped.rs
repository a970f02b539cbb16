//! Dropped and replaced tables, which `UNDROP TABLE` brings back.
//!
//! ```text
//! shop.db/.dropped/1767225600000-sales.json   its description
//! shop.db/.dropped/1767225600000-sales/       a managed table's files, beside where they were
//! ```
//!
//! Files are copied, on a disk as hard links, before the originals go. So after a crash a table is whole in at least one place.

use super::description::{TableDescription, parse};
use super::root::Root;
use super::storage::Version;
use super::{Guard, Warehouse, is_name, normalized};
use crate::catalog::{Catalog, CatalogError, DEFAULT_DATABASE, Properties, Result, TableMetadata};
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::grants::Privilege;
use firesteel_common::warehouse::{DATABASE_END, DROPPED, UNDROP_DAYS, dropped_ms, is_past_undrop};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

/// The user who has `MANAGE` on a dropped table only for having dropped it.
const DROPPED_BY: &str = "firesteel.table.droppedBy";
const KEPT_FILES: &str = "firesteel.table.keptFiles";

pub struct DroppedTable {
    pub table: TableMetadata,
    pub dropped_ms: u64,
    entry: String,
    version: Version,
}

fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |time| time.as_millis() as u64)
}

fn folder(root: &Root, database: &str) -> String {
    format!("{}/{DROPPED}", root.directory(database))
}

/// A managed table's directory, and where its files are kept.
fn directories(table: &TableMetadata, entry: &str) -> Option<(String, String)> {
    let live = normalized(table.managed_location()?);
    let kept = normalized(&format!("{live}/../{DROPPED}/{entry}"));
    Some((live, kept))
}

async fn load(root: &Root, database: &str, file: &str) -> Result<Option<DroppedTable>> {
    let Some((entry, dropped_ms)) = file.strip_suffix(".json").zip(dropped_ms(file)) else { return Ok(None) };
    let file = format!("{}/{file}", folder(root, database));
    let version = match root.storage.read(&file).await {
        // The sandbox hides those of other users.
        Ok(None) | Err(CatalogError::Storage { is_denied: true, .. }) => return Ok(None),
        Ok(Some(version)) => version,
        Err(error) => return Err(error),
    };

    let description: TableDescription =
        parse(&version.bytes).map_err(|why| CatalogError::Corrupt { file, why })?;
    let table = description.decode(&root.location, database, entry.split_once('-').unwrap_or_default().1);
    Ok(Some(DroppedTable { table, dropped_ms, entry: entry.to_owned(), version }))
}

async fn purge(root: &Root, dropped: DroppedTable) -> Result<()> {
    let file = format!("{}/{}.json", folder(root, &dropped.table.database), dropped.entry);
    root.storage.delete(&file, dropped.version).await?;
    match directories(&dropped.table, &dropped.entry) {
        Some((_, kept)) => root.storage.delete_directory(&kept).await,
        None => Ok(()),
    }
}

async fn expire(root: &Root, database: &str) -> Result<()> {
    let folder = folder(root, database);
    for child in root.storage.children(&folder).await? {
        if !is_past_undrop(&child, now_ms()) {
            continue;
        }
        match load(root, database, &child).await? {
            Some(dropped) => purge(root, dropped).await?,
            None if child.contains('.') => {}
            None => root.storage.delete_directory(&format!("{folder}/{child}")).await?,
        }
    }
    Ok(())
}

/// Also in the directories of databases that are gone.
async fn expire_all(root: &Root) -> Result<()> {
    let children = root.storage.children(&root.location).await.unwrap_or_default();
    let mut expiries = vec![expire(root, DEFAULT_DATABASE)];
    for child in &children {
        expiries.extend(child.strip_suffix(DATABASE_END).map(|database| expire(root, database)));
    }
    futures::future::join_all(expiries).await.into_iter().collect()
}

/// Returns the name of its entry, and the files that are kept.
async fn keep(
    root: &Root,
    guard: Option<&Guard>,
    table: &TableMetadata,
) -> Result<(String, BTreeSet<String>)> {
    let entry = format!("{}-{}", now_ms(), table.name.to_lowercase());
    let mut table = table.clone();
    let mut files = BTreeSet::new();
    if let Some((live, kept)) = directories(&table, &entry) {
        root.storage.share_directory(&normalized(&format!("{kept}/.."))).await?;
        files = root.storage.files(&live).await?;
        root.storage.copy(&live, &kept, &files).await?;
        table.properties.insert(KEPT_FILES.to_owned(), files.len().to_string());
        if root.storage.files(&live).await? != files {
            return Err(CatalogError::Conflict(table.full_name()));
        }
    }

    if let Some(guard) = guard {
        // Its database's grants do not count here: a later one of that name may be somebody else's.
        let user = guard.user();
        let mut acl = table.acl();
        acl.owner = acl.owner.or(guard.database_acl(&table.database).await?.owner);
        if !user.may(Privilege::Manage, &[&acl]) {
            acl.grants.insert((user.name.clone(), Privilege::Manage));
            table.properties.insert(DROPPED_BY.to_owned(), user.name.clone());
        }
        table = table.with_acl(acl);
    }

    let file = format!("{}/{entry}.json", folder(root, &table.database));
    root.storage.write(&file, TableDescription::encode(&table, &root.location), None).await?;
    Ok((entry, files))
}

/// In Hive this property keeps the files of a dropped table.
pub fn says_external(properties: &Properties) -> bool {
    properties.get("EXTERNAL").is_some_and(|value| value.eq_ignore_ascii_case("true"))
}

/// A managed table as it was before a replacement that may have cost more than its author expects.
pub struct ReplacedTable {
    root: Root,
    table: TableMetadata,
    entry: String,
    /// By their paths in its directory.
    pub files: BTreeSet<String>,
    /// False for a table of a metastore, of which only the files come back.
    has_undrop: bool,
}

impl ReplacedTable {
    pub async fn keep(
        catalog: &dyn Catalog,
        runtime: Arc<RuntimeEnv>,
        table: &TableMetadata,
    ) -> Result<Self> {
        let mut table = table.clone();
        let (location, guard) = match catalog.warehouse() {
            Some(warehouse) => {
                let found = warehouse.find_table(&table.database, &table.name).await?;
                let (root, stored, _) = found.ok_or_else(|| CatalogError::NoTable(table.full_name()))?;
                warehouse.authorize_removal(&table.database, &table.name).await?;
                table = stored;
                (root.location.clone(), warehouse.guard_of(root))
            }
            None => {
                DEFAULT_DATABASE.clone_into(&mut table.database);
                (normalized(&format!("{}/..", table.managed_location().unwrap_or_default())), None)
            }
        };

        let root = Root::durable(location, runtime);
        let (entry, files) = keep(&root, guard, &table).await?;
        if let Err(error) = expire(&root, &table.database).await {
            catalog.notify(format!("the files of tables that were replaced earlier stay: {error}"));
        }
        Ok(Self { root, table, entry, files, has_undrop: catalog.warehouse().is_some() })
    }

    /// Those that are in the table's directory now.
    pub async fn new_files(&self) -> Result<BTreeSet<String>> {
        self.root.storage.files(self.table.managed_location().unwrap_or_default()).await
    }

    pub async fn is_unchanged(&self) -> Result<bool> {
        Ok(self.new_files().await?.is_superset(&self.files))
    }

    pub async fn forget(self) -> Result<()> {
        match load(&self.root, &self.table.database, &format!("{}.json", self.entry)).await? {
            Some(dropped) => purge(&self.root, dropped).await,
            None => Ok(()),
        }
    }

    pub fn how_to_undo(&self) -> String {
        let name = self.table.full_name();
        match directories(&self.table, &self.entry).filter(|_| !self.has_undrop) {
            Some((_, kept)) => format!("For {UNDROP_DAYS} days, its old files are in {kept}"),
            None => format!(
                "For {UNDROP_DAYS} days, this brings the old table back, after one repetition for each later replacement: \
                 ALTER TABLE {name} RENAME TO {name}_new; UNDROP TABLE {name}"
            ),
        }
    }
}

impl Warehouse {
    /// `DROP TABLE` without `PURGE`.
    pub(crate) async fn drop_recoverably(&self, table: &TableMetadata) -> Result<()> {
        let (root, _) = self.unchanged(table).await?;
        let guard = self.guard_of(root);
        if guard.is_some() || table.managed_location().is_some() && says_external(&table.properties) {
            self.authorize_removal(&table.database, &table.name).await?;
            keep(root, guard, table).await?;
        }
        self.drop_table(table).await?;

        let expired =
            if guard.is_some() { expire_all(root).await } else { expire(root, &table.database).await };
        if let Err(error) = expired {
            self.notify(format!("the files of tables that were dropped earlier stay: {error}"));
        }
        Ok(())
    }

    /// Those that the user may bring back, the oldest first.
    pub async fn dropped_tables(&self, database: &str) -> Result<Vec<DroppedTable>> {
        Ok(self.find_dropped(database).await?.into_iter().map(|(_, dropped)| dropped).collect())
    }

    async fn find_dropped(&self, database: &str) -> Result<Vec<(&Root, DroppedTable)>> {
        if !is_name(database) {
            return Err(CatalogError::InvalidName(database.to_owned()));
        }

        let mut tables = Vec::new();
        for root in self.roots() {
            let may_manage = |dropped: &DroppedTable| {
                self.guard_of(root)
                    .is_none_or(|guard| guard.user().may(Privilege::Manage, &[&dropped.table.acl()]))
            };
            for child in root.storage.children(&folder(root, database)).await? {
                if !is_past_undrop(&child, now_ms()) {
                    let dropped = load(root, database, &child).await?.filter(may_manage);
                    tables.extend(dropped.map(|dropped| (root, dropped)));
                }
            }
        }
        tables.sort_by_key(|(_, dropped)| dropped.dropped_ms);
        Ok(tables)
    }

    /// The one of this name that was dropped last, with its owner and grants.
    pub async fn undrop_table(&self, database: &str, name: &str) -> Result<()> {
        let mut dropped = self.find_dropped(database).await?;
        dropped.retain(|(_, dropped)| dropped.table.name.to_lowercase() == name.to_lowercase());
        let (root, dropped) =
            dropped.pop().ok_or_else(|| CatalogError::NotDropped(format!("{database}.{name}")))?;

        root.database(database).await?.ok_or_else(|| CatalogError::NoDatabase(database.to_owned()))?;

        let taken = || CatalogError::NameTaken(dropped.table.full_name());
        if self.find_table(database, name).await?.is_some() {
            return Err(taken());
        }

        if let Some((live, kept)) = directories(&dropped.table, &dropped.entry) {
            let files = root.storage.files(&kept).await?;
            if dropped.table.properties.get(KEPT_FILES) != Some(&files.len().to_string()) {
                return Err(CatalogError::KeptFilesChanged(kept));
            }
            if live.contains("://") && files.iter().any(|file| file.starts_with("_delta_log/")) {
                self.notify(format!(
                    "the commits of {name} get new timestamps, so read its past and its changes by version"
                ));
            }

            // An interrupted DROP or UNDROP leaves some of the same files.
            for file in root.storage.files(&live).await? {
                let [left, own] = [&live, &kept].map(|directory| format!("{directory}/{file}"));
                if !files.contains(&file) || !root.storage.are_alike(&left, &own).await? {
                    return Err(CatalogError::LocationNotEmpty(live));
                }
            }
            self.claim(root, database, name).await?;
            root.storage.copy(&kept, &live, &files).await?;
        }

        let mut table = dropped.table.clone();
        table.properties.remove(KEPT_FILES);
        let mut acl = table.acl();
        if let Some(user) = table.properties.remove(DROPPED_BY) {
            acl.grants.remove(&(user, Privilege::Manage));
        }
        if !root.write_table(&table.with_acl(acl), None).await? {
            return Err(taken());
        }
        self.release(root, database, name).await;
        purge(root, dropped).await
    }
}
