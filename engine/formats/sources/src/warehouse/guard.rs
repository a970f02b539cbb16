//! Checks a user's privileges in the cluster's warehouse, by names and by paths.

use super::file_access::FileAccess;
use super::root::Root;
use super::{Storage, below, is_name, normalized};
use crate::authorization::{Caller, PathAccess};
use crate::catalog::{CatalogError, DEFAULT_DATABASE, Result, TableMetadata, is_lake_format};
use crate::directory::CONTROL_DIRECTORY;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::grants::{Acl, ApplicationUser, Privilege};
use firesteel_common::warehouse::{DATABASE, DATABASE_END, TABLES};
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

pub(crate) struct Guard {
    user: ApplicationUser,
    pub(super) root: Root,
}

/// What a path is to a warehouse.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Place {
    /// The warehouse, a directory above it, that of a database, descriptions, or the records of writes that a listing looks for.
    Shared,
    /// Files of dropped tables, also while they are being deleted.
    Dropped,
    /// The directory that a managed table of this name has or would have.
    Table { database: String, name: String },
}

impl Place {
    pub(super) fn of(path: &str, root: &str) -> Option<Self> {
        if path == root || below(root, path).is_some() {
            return Some(Self::Shared);
        }

        let mut names = below(path, root)?.split('/').peekable();
        let database = names.next_if(|name| name.ends_with(DATABASE_END));
        let database = database.and_then(|name| name.strip_suffix(DATABASE_END)).unwrap_or(DEFAULT_DATABASE);
        Some(match names.next() {
            None | Some(TABLES | DATABASE | CONTROL_DIRECTORY) => Self::Shared,
            Some(name) if name.starts_with('.') => Self::Dropped,
            Some(name) => Self::Table { database: database.to_lowercase(), name: name.to_lowercase() },
        })
    }
}

/// One spelling for a location: without its scheme, and without symbolic links as far as it exists.
fn resolved(location: &str) -> String {
    let location = normalized(&location.replacen("file://localhost/", "/", 1));
    if let Some((_, rest)) = location.split_once("://") {
        return format!("store:/{rest}");
    }

    let path = Path::new(&location);
    let real = path
        .ancestors()
        .find_map(|above| Some(above.canonicalize().ok()?.join(path.strip_prefix(above).ok()?)));
    real.map_or_else(|| location.clone(), |real| normalized(&real.to_string_lossy()))
}

impl Guard {
    pub fn new(user: &ApplicationUser, runtime: &Arc<RuntimeEnv>) -> Option<Self> {
        let location = normalized(user.guarded_warehouse.as_ref()?);
        Some(Self {
            user: user.clone(),
            root: Root { location, storage: Storage::Guarded(Arc::clone(runtime)) },
        })
    }

    pub fn user(&self) -> &ApplicationUser {
        &self.user
    }

    /// That of what the user creates.
    pub fn new_acl(&self) -> Acl {
        Acl { owner: Some(self.user().name.clone()), ..Acl::default() }
    }

    pub(super) fn guards(&self, root: &Root) -> bool {
        !matches!(root.storage, Storage::Memory(_))
            && resolved(&root.location) == resolved(&self.root.location)
    }

    /// The default database is everybody's.
    pub async fn database_acl(&self, name: &str) -> Result<Acl> {
        if name == DEFAULT_DATABASE || !is_name(name) {
            return Ok(Acl::default());
        }
        Ok(self.root.database(name).await?.map(|(database, _)| database.acl()).unwrap_or_default())
    }

    /// `object` is written as in a `GRANT`.
    pub fn check(&self, privilege: Privilege, object: &str, lists: &[&Acl]) -> Result<()> {
        if self.user().may(privilege, lists) {
            return Ok(());
        }

        let user = &self.user().name;
        let owner = lists.iter().find_map(|list| list.owner.as_deref()).unwrap_or_default();
        let privilege = privilege.as_str();
        Err(CatalogError::Denied(format!(
            "{user} has no {privilege} on {object}, which belongs to {owner}\n\
             hint: its owner or an admin can run GRANT {privilege} ON {object} TO `{user}`"
        )))
    }

    /// `action` completes "may …".
    pub fn check_admin(&self, action: &str) -> Result<()> {
        match self.user().is_admin {
            true => Ok(()),
            false => Err(CatalogError::Denied(format!("only an admin may {action}"))),
        }
    }

    pub async fn check_database(&self, name: &str, privilege: Privilege) -> Result<()> {
        self.check(privilege, &format!("DATABASE {name}"), &[&self.database_acl(name).await?])
    }

    pub async fn check_table(&self, table: &TableMetadata, privilege: Privilege) -> Result<()> {
        let own = table.acl();
        if own.allows(&self.user().name, privilege) {
            return Ok(());
        }
        let database = self.database_acl(&table.database).await?;
        self.check(privilege, &format!("TABLE {}", table.full_name()), &[&own, &database])
    }

    pub async fn check_not_synced(&self, table: &TableMetadata) -> Result<()> {
        let Some(caller) = Caller::current() else { return Ok(()) };
        let synced = (caller.synced_tables)().await.map_err(|why| CatalogError::External {
            condition: "FAILED_CATALOG_ACCESS".to_owned(),
            sqlstate: "58030",
            message: format!("cannot ask whether a sync writes {}: {why}", table.full_name()),
        })?;
        match synced.get(&table.full_name().to_lowercase()) {
            Some(sync) => Err(CatalogError::Synced { table: table.full_name(), sync: sync.clone() }),
            None => Ok(()),
        }
    }

    pub async fn check_paths(&self, paths: &[String], access: PathAccess) -> Result<()> {
        let root = resolved(&self.root.location);
        let paths = paths.iter().filter(|path| path.contains('/'));
        let places: BTreeSet<Place> = paths.filter_map(|path| Place::of(&resolved(path), &root)).collect();
        for place in &places {
            self.check_place(place, access).await?;
        }
        Ok(())
    }

    /// For one file or directory that is about to be opened.
    pub(super) async fn check_file(&self, place: &Place, access: FileAccess) -> Result<()> {
        match (place, access) {
            (Place::Shared, FileAccess::Read) => {
                self.check_admin("read the descriptions' files; use DESCRIBE")
            }
            (_, FileAccess::List | FileAccess::Read) => {
                self.check_place(place, Privilege::Select.into()).await
            }
            (_, FileAccess::Write) => self.check_place(place, Privilege::Modify.into()).await,
        }
    }

    async fn check_place(&self, place: &Place, access: PathAccess) -> Result<()> {
        match place {
            Place::Shared if access == Privilege::Select.into() => Ok(()),
            Place::Shared => self.check_admin("write to a directory that holds the warehouse's tables or their descriptions; choose one of your own"),
            Place::Dropped => self.check_admin("open the files of dropped tables; use UNDROP TABLE"),
            Place::Table { database, name } => self.check_directory(database, name, access).await,
        }
    }

    /// A managed table's files elsewhere would be open to every job, whatever its grants say.
    pub fn check_database_location(&self, name: &str, location: Option<&str>) -> Result<()> {
        let own = self.root.directory(name);
        if location.is_none_or(|location| normalized(location) == own) {
            return Ok(());
        }
        Err(CatalogError::Denied(format!(
            "grants cannot guard the tables of {name} at its LOCATION\n\
             hint: leave LOCATION out, or run ALTER DATABASE {name} SET LOCATION '{own}'; a table with a LOCATION of its own may lie anywhere"
        )))
    }

    async fn check_directory(&self, database: &str, name: &str, access: PathAccess) -> Result<()> {
        let directory = resolved(&format!("{}/{name}", self.root.directory(database)));
        if let Some(table) = self.table_at(database, name, &directory).await? {
            return self.check_files(&table, access).await;
        }

        let acl = self.database_acl(database).await?;
        if let Some(claim) = self.claim_of(database, name).await? {
            let privilege =
                if let PathAccess::Needs(privilege) = access { privilege } else { Privilege::Manage };
            return self.check(privilege, &format!("TABLE {database}.{name}"), &[&claim, &acl]);
        }

        // Files that were written by their path are no table's.
        let may_read = access == Privilege::Select.into() && self.user().may(Privilege::Select, &[&acl]);
        if may_read || self.user().may(Privilege::Create, &[&acl]) {
            return Ok(());
        }

        // It may be the LOCATION of a table with another name. Looking costs a request for each table.
        for name in self.root.tables(database).await? {
            if let Some(table) = self.table_at(database, &name, &directory).await? {
                return self.check_files(&table, access).await;
            }
        }
        self.check(Privilege::Create, &format!("DATABASE {database}"), &[&acl])
    }

    async fn table_at(&self, database: &str, name: &str, directory: &str) -> Result<Option<TableMetadata>> {
        if !(is_name(database) && is_name(name)) {
            return Ok(None);
        }
        let table = self.root.table_as_described(database, name).await?.map(|(table, _)| table);
        Ok(table.filter(|table| table.files().is_some_and(|files| resolved(&files.location) == directory)))
    }

    async fn check_files(&self, table: &TableMetadata, access: PathAccess) -> Result<()> {
        let is_lake = table.files().is_some_and(|files| is_lake_format(&files.format));
        let privilege = match access {
            PathAccess::Needs(privilege) => Some(privilege),
            PathAccess::PlainWrite if !is_lake => Some(Privilege::Modify),
            PathAccess::PlainWrite | PathAccess::Removal => None,
        };
        self.check_table(table, privilege.unwrap_or(Privilege::Manage)).await?;
        if privilege.is_none() {
            self.check_not_synced(table).await?;
        }
        Ok(())
    }
}
