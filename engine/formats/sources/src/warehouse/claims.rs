//! Whose files lie in a table's directory while that has no description: before a `CREATE` or `RENAME` writes it, and after a `DROP` or
//! `RENAME` has deleted it. A claim is a file `_tables/NAME.claim` with a user's name. One that a crash leaves goes on guarding them.

use super::root::Root;
use super::{Guard, TABLES, Warehouse, is_name};
use crate::catalog::{CatalogError, Result};
use firesteel_common::grants::Acl;

impl Root {
    fn claim_file(&self, database: &str, name: &str) -> String {
        format!("{}/{TABLES}/{}.claim", self.directory(&database.to_lowercase()), name.to_lowercase())
    }
}

impl Guard {
    pub(super) async fn claim_of(&self, database: &str, name: &str) -> Result<Option<Acl>> {
        if !(is_name(database) && is_name(name)) {
            return Ok(None);
        }
        let claim = self.root.storage.read(&self.root.claim_file(database, name)).await?;
        Ok(claim.map(|claim| Acl {
            owner: Some(String::from_utf8_lossy(&claim.bytes).into_owned()),
            ..Acl::default()
        }))
    }
}

impl Warehouse {
    /// For a directory that is empty, or whose table the user may remove.
    pub(super) async fn claim(&self, root: &Root, database: &str, name: &str) -> Result<()> {
        let Some(guard) = self.guard_of(root) else { return Ok(()) };
        let file = root.claim_file(database, name);
        let earlier = root.storage.read(&file).await?;
        match root.storage.write(&file, guard.user().name.clone().into(), earlier).await? {
            true => Ok(()),
            false => Err(CatalogError::Conflict(format!("{database}.{name}"))),
        }
    }

    /// A claim that stays does no harm: a description counts before it, and the next table of that name replaces it.
    pub(super) async fn release(&self, root: &Root, database: &str, name: &str) {
        let file = root.claim_file(database, name);
        if self.guard_of(root).is_some()
            && let Ok(Some(claim)) = root.storage.read(&file).await
        {
            let _ = root.storage.delete(&file, claim).await;
        }
    }
}
