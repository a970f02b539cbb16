//! Owners and grants by name: the checks that statements ask for, `GRANT`, `REVOKE` and `OWNER TO`.

use super::root::Root;
use super::{Guard, Warehouse};
use crate::catalog::{ATTEMPTS_MAX, CatalogError, DEFAULT_DATABASE, Result, TableMetadata};
use firesteel_common::grants::{Acl, Privilege};

/// A database, or a table or view in it.
#[derive(Debug, Clone)]
pub struct Securable {
    /// In lower case.
    pub database: String,
    pub table: Option<String>,
}

impl std::fmt::Display for Securable {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.database)?;
        self.table.iter().try_for_each(|table| write!(f, ".{table}"))
    }
}

#[derive(Debug, Clone)]
pub enum AclChange {
    Grant(Vec<(String, Privilege)>),
    Revoke(Vec<(String, Privilege)>),
    SetOwner(String),
}

impl AclChange {
    fn applied(&self, guard: &Guard, object: &Securable, mut acl: Acl, database: &Acl) -> Result<Acl> {
        if acl.owner.is_none() && database.owner.is_none() {
            if !matches!(self, Self::SetOwner(_)) {
                return Err(CatalogError::Denied(format!(
                    "{object} has no owner, so it is open to all\nhint: an admin gives it one with ALTER … OWNER TO"
                )));
            }
            guard.check_admin(&format!("give {object} its first owner"))?;
        }

        match self {
            Self::Grant(grants) => acl.grants.extend(grants.iter().cloned()),
            Self::Revoke(grants) => acl.grants.retain(|grant| !grants.contains(grant)),
            Self::SetOwner(owner) => acl.owner = Some(owner.clone()),
        }
        Ok(acl)
    }
}

impl Warehouse {
    pub(super) fn guard_of(&self, root: &Root) -> Option<&Guard> {
        self.guard.as_ref().filter(|guard| guard.guards(root))
    }

    /// Passes if there is no such table.
    pub async fn authorize_table(&self, database: &str, name: &str, privilege: Privilege) -> Result<()> {
        match self.find_guarded(database, name).await? {
            Some((guard, table)) => guard.check_table(&table, privilege).await,
            None => Ok(()),
        }
    }

    /// For dropping, renaming, moving or replacing a table.
    pub async fn authorize_removal(&self, database: &str, name: &str) -> Result<()> {
        let Some((guard, table)) = self.find_guarded(database, name).await? else { return Ok(()) };
        guard.check_table(&table, Privilege::Manage).await?;
        // Its database's LOCATION may lead to another user's files.
        guard
            .check_paths(table.managed_location().map(str::to_owned).as_slice(), Privilege::Manage.into())
            .await?;
        guard.check_not_synced(&table).await
    }

    pub async fn authorize_database(&self, name: &str, privilege: Privilege) -> Result<()> {
        let name = name.to_lowercase();
        match &self.guard {
            Some(guard) if guard.guards(self.home(&name).await?) => {
                guard.check_database(&name, privilege).await
            }
            _ => Ok(()),
        }
    }

    async fn find_guarded(&self, database: &str, name: &str) -> Result<Option<(&Guard, TableMetadata)>> {
        let Some(guard) = &self.guard else { return Ok(None) };
        let found = self.find_table(database, name).await?;
        Ok(found.filter(|(root, ..)| guard.guards(root)).map(|(_, table, _)| (guard, table)))
    }

    /// The object's own list, and for a table that of its database.
    pub async fn acls(&self, object: &Securable) -> Result<Vec<(Securable, Acl)>> {
        let guard = self.guard_for(object).await?;
        let mut lists = Vec::new();
        if let Some(name) = &object.table {
            let table = self.find_guarded(&object.database, name).await?;
            lists.extend(table.map(|(_, table)| (object.clone(), table.acl())));
        }
        lists
            .push((Securable { table: None, ..object.clone() }, guard.database_acl(&object.database).await?));
        Ok(lists)
    }

    async fn guard_for(&self, object: &Securable) -> Result<&Guard> {
        let root = match &object.table {
            Some(name) => self.find_table(&object.database, name).await?.ok_or_else(|| missing(object))?.0,
            None => self.find_database(&object.database).await?.ok_or_else(|| missing(object))?.0,
        };
        self.guard_of(root).ok_or(CatalogError::Unguarded)
    }

    pub async fn change_acl(&self, object: &Securable, change: &AclChange) -> Result<()> {
        let guard = self.guard_for(object).await?;
        for _ in 0..ATTEMPTS_MAX {
            if try_change(guard, object, change).await? {
                return Ok(());
            }
        }
        Err(CatalogError::Conflict(object.to_string()))
    }
}

fn missing(object: &Securable) -> CatalogError {
    match object.table {
        Some(_) => CatalogError::NoTable(object.to_string()),
        None => CatalogError::NoDatabase(object.to_string()),
    }
}

/// False if the description has changed meanwhile.
async fn try_change(guard: &Guard, object: &Securable, change: &AclChange) -> Result<bool> {
    let root = &guard.root;
    let inherited = guard.database_acl(&object.database).await?;

    if let Some(name) = &object.table {
        let found = root.table(&object.database, &name.to_lowercase()).await?;
        let (table, version) = found.ok_or_else(|| missing(object))?;
        guard.check_table(&table, Privilege::Manage).await?;

        if matches!(change, AclChange::SetOwner(_)) {
            guard.check_not_synced(&table).await?;
        }

        let acl = change.applied(guard, object, table.acl(), &inherited)?;
        return root.write_table(&table.with_acl(acl), Some(version)).await;
    }

    if object.database == DEFAULT_DATABASE {
        let message = "the database default is everybody's; name a table, or create a database";
        return Err(CatalogError::Denied(message.to_owned()));
    }
    let (database, version) = root.database(&object.database).await?.ok_or_else(|| missing(object))?;
    guard.check_database(&object.database, Privilege::Manage).await?;

    let acl = change.applied(guard, object, database.acl(), &inherited)?;
    root.write_database(&database.with_acl(acl), version).await
}
