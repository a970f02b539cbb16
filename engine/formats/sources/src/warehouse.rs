//! The warehouse: a catalog whose descriptions lie beside the tables' files.
//!
//! ```text
//! _tables/sales.json      a table or view of the database `default`
//! _tables/f.function.json a SQL function
//! sales/                  a managed table's files
//! shop.db/_database.json  another database, with its own _tables/ and directories
//! ```
//!
//! A description is written after a table's files and deleted before them, so a crash leaves files without a table, never a table
//! without its rows.

mod claims;
mod description;
mod dropped;
pub mod file_access;
mod functions;
mod grants;
mod guard;
mod guarded_store;
mod location;
mod partitions;
mod root;
mod storage;

pub use description::{refuse_secrets_of_database, refuse_secrets_of_table};
pub use dropped::{ReplacedTable, says_external};
pub use grants::{AclChange, Securable};
pub(crate) use guard::Guard;
pub use guarded_store::GuardedStore;
pub use location::{WAREHOUSE_DIR, WarehouseSettings, below, normalized, overlap};
pub use partitions::OwnPartitions;
pub use storage::{Storage, require_writable};

use crate::authorization::{Caller, Privilege};
use crate::catalog::{
    Catalog, CatalogError, DEFAULT_CATALOG, DEFAULT_DATABASE, DatabaseMetadata, FunctionMetadata, Notify,
    Result, TableKind, TableMetadata,
};
use crate::replacement;
use async_trait::async_trait;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::warehouse::{DATABASE, TABLES};
use object_store::memory::InMemory;
use root::Root;
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::Arc;
use storage::Version;

/// Leaves room for an ending in a file's name.
const NAME_BYTES_MAX: usize = 200;

/// Names become files and directories.
fn is_name(name: &str) -> bool {
    !name.is_empty() && name.len() <= NAME_BYTES_MAX && name.chars().all(|c| c.is_alphanumeric() || c == '_')
}

fn is_table_name(name: &str) -> bool {
    is_name(name) && !name.eq_ignore_ascii_case(TABLES)
}

/// Readers of a table skip such files.
fn is_hidden(path: &str) -> bool {
    path.split('/').any(|name| name.starts_with('.') || (name.starts_with('_') && !name.contains('=')))
}

pub struct Warehouse {
    /// Where new databases, and new tables of the default database, go.
    first: Root,
    /// The cluster's warehouse, behind one in the working directory.
    second: Option<Root>,
    /// False if nobody has named `first` and this process cannot open it: then it counts as empty.
    is_first_open: bool,
    /// Views, external tables and databases that a read-only warehouse could not take.
    unsaved: Root,
    notify: Notify,
    /// Of the cluster's warehouse, which may be `first`, `second` or neither.
    guard: Option<Guard>,
    own_partitions: OwnPartitions,
}

impl std::fmt::Debug for Warehouse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Warehouse").field(&firesteel_common::redacted(&self.first.location)).finish()
    }
}

impl Warehouse {
    pub fn open(
        settings: &WarehouseSettings,
        runtime: Arc<RuntimeEnv>,
        notify: Notify,
        own_partitions: OwnPartitions,
    ) -> Self {
        let root = |location| Root::durable(location, Arc::clone(&runtime));
        let mut roots = settings.roots().into_iter();
        let first = root(roots.next().unwrap_or_default());
        let is_closed = settings.explicit.is_none()
            && settings.cluster.is_none()
            && std::fs::read_dir(&first.location)
                .is_err_and(|error| error.kind() == ErrorKind::PermissionDenied);
        let unsaved =
            Root { location: first.location.clone(), storage: Storage::Memory(Arc::new(InMemory::new())) };
        let guard = Caller::current().and_then(|caller| Guard::new(&caller.user, &runtime));
        Self {
            first,
            second: roots.next().map(root),
            is_first_open: !is_closed,
            unsaved,
            notify,
            guard,
            own_partitions,
        }
    }

    fn roots(&self) -> Vec<&Root> {
        [&self.unsaved]
            .into_iter()
            .chain(self.is_first_open.then_some(&self.first))
            .chain(&self.second)
            .collect()
    }

    /// What opens a table's files.
    fn storage_at(&self, location: &str) -> &Storage {
        let cluster =
            self.second.as_ref().filter(|root| below(&normalized(location), &root.location).is_some());
        &cluster.unwrap_or(&self.first).storage
    }

    /// Where a database's new tables go. Only the default database spans both directories.
    async fn home(&self, database: &str) -> Result<&Root> {
        if let Some(second) = &self.second
            && self.first.database(database).await?.is_none()
            && second.database(database).await?.is_some()
        {
            return Ok(second);
        }
        Ok(&self.first)
    }

    /// Where a database's tables are looked up.
    async fn roots_of(&self, database: &str) -> Result<Vec<&Root>> {
        match database {
            _ if !is_name(database) => Ok(Vec::new()),
            database if database == DEFAULT_DATABASE || self.second.is_none() => Ok(self.roots()),
            database => Ok(vec![&self.unsaved, self.home(database).await?]),
        }
    }

    async fn find_database(&self, name: &str) -> Result<Option<(&Root, DatabaseMetadata, Option<Version>)>> {
        let name = name.to_lowercase();
        let mut roots = self.roots_of(&name).await?;
        // What is in memory comes last: a table there does not describe its database.
        roots.sort_by_key(|root| matches!(root.storage, Storage::Memory(_)));
        for root in roots {
            if let Some((database, version)) = root.database(&name).await? {
                return Ok(Some((root, database, version)));
            }
        }
        Ok(None)
    }

    async fn find_table(
        &self,
        database: &str,
        name: &str,
    ) -> Result<Option<(&Root, TableMetadata, Version)>> {
        let (database, name) = (database.to_lowercase(), name.to_lowercase());
        if !is_name(&name) {
            return Ok(None);
        }

        let mut found = None;
        for root in self.roots_of(&database).await? {
            if let Some((table, version)) = root.table(&database, &name).await? {
                found = Some((root, table, version));
                break;
            }
        }
        let file = |root: &Root| root.table_file(&database, &name);
        self.check_not_hidden(found.as_ref().map(|(root, ..)| *root), file, &database, &name).await?;
        Ok(found)
    }

    /// What a trial in local mode has left in the working directory must not stand in for the cluster's own.
    async fn check_not_hidden(
        &self,
        found_in: Option<&Root>,
        file: impl Fn(&Root) -> String,
        database: &str,
        name: &str,
    ) -> Result<()> {
        let Some(cluster) = &self.second else { return Ok(()) };
        let is_hidden = match found_in {
            Some(root) => !std::ptr::eq(root, cluster),
            None => is_name(database) && database != DEFAULT_DATABASE,
        };
        if !is_hidden || cluster.storage.read(&file(cluster)).await?.is_none() {
            return Ok(());
        }
        Err(CatalogError::Hidden {
            name: format!("{database}.{name}"),
            local: self.first.location.clone(),
            cluster: firesteel_common::redacted(&cluster.location).into_owned(),
        })
    }

    /// The description of a table that has not changed since it was loaded.
    async fn unchanged(&self, table: &TableMetadata) -> Result<(&Root, Version)> {
        match self.find_table(&table.database, &table.name).await? {
            Some((root, now, version)) if now == *table => Ok((root, version)),
            Some(_) => Err(CatalogError::Conflict(table.full_name())),
            None => Err(CatalogError::NoTable(table.full_name())),
        }
    }

    async fn require_database(&self, name: &str) -> Result<DatabaseMetadata> {
        self.load_database(name).await?.ok_or_else(|| CatalogError::NoDatabase(name.to_owned()))
    }

    /// Gives the table a second name and then removes the first, so that a crash leaves it whole under at least one.
    async fn rename_files(
        &self,
        old: &TableMetadata,
        new: &TableMetadata,
        from: &str,
        to: &str,
    ) -> Result<()> {
        let storage = self.storage_at(from);
        storage.require_empty(to).await?;
        let home = self.unchanged(old).await?.0;
        for table in [old, new] {
            self.claim(home, &table.database, &table.name).await?;
        }
        let files = storage.files(from).await?;
        let copy = async {
            storage.copy(from, to, &files).await?;
            let (root, version) = self.unchanged(old).await?;
            if storage.files(from).await? != files {
                return Err(CatalogError::Conflict(old.full_name()));
            }
            match root.write_table(new, None).await? {
                true => Ok((root, version)),
                false => Err(CatalogError::TableExists(new.full_name())),
            }
        };
        let (root, version) = match copy.await {
            Ok(found) => found,
            Err(error) => {
                // The copies stay if they may be a table's by now, as when the same rename runs twice at once.
                let is_in_use = |found: Option<TableMetadata>| found.is_some_and(|table| table == *new);
                if self.load_table(&new.database, &new.name).await.is_ok_and(|found| !is_in_use(found)) {
                    let _ = storage.delete_files(to, &files).await;
                }
                return Err(error);
            }
        };
        if !root.storage.delete(&root.table_file(&old.database, &old.name), version).await? {
            return Err(CatalogError::Conflict(old.full_name()));
        }
        storage.delete_files(from, &files).await?;
        storage.delete_if_empty(from).await;
        for table in [old, new] {
            self.release(home, &table.database, &table.name).await;
        }
        Ok(())
    }
}

fn unsaved(name: &str, error: &CatalogError) -> String {
    format!("{name} lasts only as long as this session: {}", error.to_string().replace("\nhint:", ";"))
}

#[async_trait]
impl Catalog for Warehouse {
    fn name(&self) -> &str {
        DEFAULT_CATALOG
    }

    fn warehouse(&self) -> Option<&Warehouse> {
        Some(self)
    }

    fn notify(&self, notice: String) {
        (self.notify)(notice);
    }

    async fn list_databases(&self) -> Result<Vec<String>> {
        let mut names = BTreeSet::from([DEFAULT_DATABASE.to_owned()]);
        for root in self.roots() {
            names.extend(root.databases().await?);
        }
        Ok(names.into_iter().collect())
    }

    async fn load_database(&self, name: &str) -> Result<Option<DatabaseMetadata>> {
        Ok(self.find_database(name).await?.map(|(_, database, _)| database))
    }

    async fn create_database(&self, database: &DatabaseMetadata) -> Result<()> {
        let acl = self.guard_of(&self.first).map_or_else(|| database.acl(), Guard::new_acl);
        let database =
            &DatabaseMetadata { name: database.name.to_lowercase(), ..database.clone() }.with_acl(acl);
        if !is_name(&database.name) {
            return Err(CatalogError::InvalidName(database.name.clone()));
        }
        description::refuse_secrets_of_database(database)?;
        if let Some(guard) = self.guard_of(&self.first) {
            guard.check_database_location(&database.name, database.location.as_deref())?;
        }

        let is_created = self.find_database(&database.name).await?.is_none()
            && match self.first.write_database(database, None).await {
                Err(error @ CatalogError::Storage { is_denied: true, .. }) => {
                    self.notify(unsaved(&database.name, &error));
                    self.unsaved.write_database(database, None).await?
                }
                written => written?,
            };
        if is_created { Ok(()) } else { Err(CatalogError::DatabaseExists(database.name.clone())) }
    }

    async fn alter_database(&self, old: &DatabaseMetadata, new: &DatabaseMetadata) -> Result<()> {
        description::refuse_secrets_of_database(new)?;
        let found = self.find_database(&old.name).await?;
        let (root, now, version) = found.ok_or_else(|| CatalogError::NoDatabase(old.name.clone()))?;
        if let Some(guard) = self.guard_of(root) {
            let acl = guard.database_acl(&now.name).await?;
            if acl.owner.is_none() {
                guard.check_admin(&format!("alter the database {}, which has no owner", now.name))?;
            }
            guard.check(Privilege::Manage, &format!("DATABASE {}", now.name), &[&acl])?;
            guard.check_database_location(
                &now.name,
                new.location.as_deref().filter(|_| new.location != now.location),
            )?;
        }
        match now == *old && (old == new || root.write_database(new, version).await?) {
            true => Ok(()),
            false => Err(CatalogError::Conflict(old.name.clone())),
        }
    }

    async fn drop_database(&self, name: &str) -> Result<()> {
        let name = name.to_lowercase();
        self.authorize_database(&name, Privilege::Manage).await?;
        // One without a description has ended with its last table.
        let Some((root, _, version)) = self.find_database(&name).await? else { return Ok(()) };
        if !(self.list_tables(&name).await?.is_empty() && self.functions(&name).await?.is_empty()) {
            return Err(CatalogError::DatabaseNotEmpty(name));
        }
        if let Some(version) = version
            && !root.storage.delete(&root.database_file(&name), version).await?
        {
            return Err(CatalogError::Conflict(name));
        }
        let directory = root.directory(&name);
        root.storage.delete_if_empty(&format!("{directory}/{TABLES}")).await;
        root.storage.delete_if_empty(&directory).await;
        Ok(())
    }

    async fn list_tables(&self, database: &str) -> Result<Vec<String>> {
        let (database, mut names) = (database.to_lowercase(), BTreeSet::new());
        for root in self.roots_of(&database).await? {
            names.extend(root.tables(&database).await?);
        }
        Ok(names.into_iter().collect())
    }

    async fn load_table(&self, database: &str, name: &str) -> Result<Option<TableMetadata>> {
        Ok(self.find_table(database, name).await?.map(|(_, table, _)| table))
    }

    async fn new_location(&self, database: &str, name: &str) -> Result<String> {
        if !is_table_name(name) {
            return Err(CatalogError::InvalidName(name.to_owned()));
        }
        // A table that replaces another stays in that one's warehouse.
        let directory = match self.find_table(database, name).await? {
            Some((root, old, _)) => root.database(&old.database).await?.map(|(database, _)| database),
            None => None,
        };
        let directory = match directory {
            Some(database) => database.location,
            None => {
                self.authorize_database(database, Privilege::Create).await?;
                let found = self.require_database(database).await?;
                if let Some(guard) = self.guard_of(self.home(&found.name).await?) {
                    guard.check_database_location(&found.name, found.location.as_deref())?;
                }
                found.location
            }
        };
        let location = format!("{}/{}", directory.unwrap_or_default(), name.to_lowercase());
        self.storage_at(&location).require_empty(&location).await?;
        let home = self.home(database).await?;
        home.require_writable(database)?;
        self.claim(home, database, name).await?;
        self.storage_at(&location).delete_if_unused(&location).await;
        Ok(location)
    }

    fn validate(&self, table: &TableMetadata) -> Result<()> {
        if !is_table_name(&table.name) {
            return Err(CatalogError::InvalidName(table.name.clone()));
        }
        description::refuse_secrets_of_table(table)
    }

    async fn create_table(&self, table: &TableMetadata) -> Result<()> {
        self.validate(table)?;
        let database = self.require_database(&table.database).await?.name;
        self.authorize_database(&database, Privilege::Create).await?;

        let home = self.home(&database).await?;
        let acl = self.guard_of(home).map_or_else(|| table.acl(), Guard::new_acl);
        let table = &TableMetadata { database, ..table.clone() }.with_acl(acl);
        let is_created = self.find_table(&table.database, &table.name).await?.is_none()
            && match home.write_table(table, None).await {
                Err(error @ CatalogError::Storage { is_denied: true, .. })
                    if table.managed_location().is_none() =>
                {
                    self.notify(unsaved(&table.full_name(), &error));
                    self.unsaved.write_table(table, None).await?
                }
                written => written?,
            };
        if !is_created {
            return Err(CatalogError::TableExists(table.full_name()));
        }
        self.release(home, &table.database, &table.name).await;

        if self.second.as_ref().is_some_and(|cluster| cluster.location != home.location) {
            let unguarded = if self.guard.is_some() { ", where no grant guards it" } else { "" };
            self.notify(format!(
                "{} is created in {}{unguarded}, and not in the cluster's warehouse: the directory from which the application was \
                 submitted has a warehouse of its own. Remove that, or submit from elsewhere",
                table.full_name(),
                home.location
            ));
        }
        Ok(())
    }

    async fn alter_table(&self, old: &TableMetadata, new: &TableMetadata) -> Result<()> {
        self.validate(new)?;
        let (root, version) = self.unchanged(old).await?;

        let guard = self.guard_of(root);
        let new = &new.clone().with_acl(if guard.is_some() { old.acl() } else { new.acl() });
        if let Some(guard) = guard.filter(|_| old != new) {
            // A write may record partitions and new columns.
            let is_same_table = old.created == new.created && old.kind == new.kind;
            guard.check_table(old, if is_same_table { Privilege::Modify } else { Privilege::Manage }).await?;
        }

        // The stored description may only announce what `old` is.
        let is_announced = replacement::is_announced_in(&version.bytes);
        if (old != new || is_announced) && !root.write_table(new, Some(version)).await? {
            return Err(CatalogError::Conflict(old.full_name()));
        }
        match old.managed_location() {
            Some(left) if new.files().is_none_or(|files| !location::overlap(left, &files.location)) => {
                self.storage_at(left).delete_directory(left).await
            }
            _ => Ok(()),
        }
    }

    async fn rename_table(&self, table: &TableMetadata, name: &str) -> Result<()> {
        self.authorize_removal(&table.database, &table.name).await?;
        let mut new = TableMetadata { name: name.to_owned(), ..table.clone() };
        self.validate(&new)?;
        if self.find_table(&new.database, name).await?.is_some() {
            return Err(CatalogError::TableExists(new.full_name()));
        }
        if let (Some(from), TableKind::Table(files)) = (table.managed_location(), &mut new.kind) {
            let from = normalized(from);
            let directory = from.rsplit_once('/').map_or("", |(directory, _)| directory);
            let to = format!("{directory}/{}", name.to_lowercase());
            files.location.clone_from(&to);
            return self.rename_files(table, &new, &from, &to).await;
        }
        let (root, version) = self.unchanged(table).await?;
        if !root.write_table(&new, None).await? {
            return Err(CatalogError::TableExists(new.full_name()));
        }
        match root.storage.delete(&root.table_file(&table.database, &table.name), version).await? {
            true => Ok(()),
            false => Err(CatalogError::Conflict(table.full_name())),
        }
    }

    async fn drop_table(&self, table: &TableMetadata) -> Result<()> {
        self.authorize_removal(&table.database, &table.name).await?;
        let (root, version) = self.unchanged(table).await?;
        // A database of an older release has no description, and must outlive its last table.
        if table.database != DEFAULT_DATABASE
            && let (Storage::Durable(_) | Storage::Guarded(_), Some((database, None))) =
                (&root.storage, root.database(&table.database).await?)
        {
            root.write_database(&database, None).await?;
        }
        self.claim(root, &table.database, &table.name).await?;
        if !root.storage.delete(&root.table_file(&table.database, &table.name), version).await? {
            return Err(CatalogError::Conflict(table.full_name()));
        }
        self.truncate_table(table, None).await?;
        self.release(root, &table.database, &table.name).await;
        Ok(())
    }

    async fn list_functions(&self, database: &str) -> Result<Vec<String>> {
        self.functions(&database.to_lowercase()).await
    }

    async fn load_function(&self, database: &str, name: &str) -> Result<Option<FunctionMetadata>> {
        self.function(&database.to_lowercase(), name).await
    }

    async fn store_function(
        &self,
        database: &str,
        function: &FunctionMetadata,
        replace: bool,
    ) -> Result<bool> {
        self.write_function(&database.to_lowercase(), function, replace).await
    }

    async fn drop_function(&self, database: &str, name: &str) -> Result<bool> {
        self.delete_function(&database.to_lowercase(), name).await
    }

    async fn truncate_table(&self, table: &TableMetadata, partition: Option<&str>) -> Result<()> {
        self.authorize_table(&table.database, &table.name, Privilege::Modify).await?;
        let Some(directory) = table.managed_location().map(normalized) else { return Ok(()) };
        let location =
            partition.map_or_else(|| directory.clone(), |part| normalized(&format!("{directory}/{part}")));
        if partition.is_some() && location::below(&location, &directory).is_none() {
            return Err(CatalogError::InvalidName(partition.unwrap_or_default().to_owned()));
        }
        self.storage_at(&location).delete_directory(&location).await
    }
}
