//! Stored SQL functions: `_tables/NAME.function.json`, format 1. Older releases do not list such a file.

use super::description::{VERSION, has_secret, json, parse};
use super::root::Root;
use super::storage::Version;
use super::{TABLES, Warehouse, is_name};
use crate::catalog::{CatalogError, FunctionMetadata, Result};
use firesteel_common::gives_access;
use firesteel_common::grants::{Acl, Privilege};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

const ENDING: &str = ".function.json";

#[derive(Serialize, Deserialize)]
struct FunctionDescription {
    version: u32,
    function: FunctionMetadata,
}

fn file(root: &Root, database: &str, name: &str) -> String {
    format!("{}/{TABLES}/{}{ENDING}", root.directory(database), name.to_lowercase())
}

/// These take the names of databases in lower case.
impl Warehouse {
    pub(super) async fn functions(&self, database: &str) -> Result<Vec<String>> {
        let mut names = BTreeSet::new();
        for root in self.roots_of(database).await? {
            let files = root.storage.children(&format!("{}/{TABLES}", root.directory(database))).await?;
            names.extend(files.iter().filter_map(|file| file.strip_suffix(ENDING)).map(str::to_owned));
        }
        Ok(names.into_iter().collect())
    }

    async fn find_function(&self, database: &str, name: &str) -> Result<Option<(&Root, Version)>> {
        if !is_name(name) {
            return Ok(None);
        }

        let file = |root: &Root| file(root, database, name);
        let mut found = None;
        for root in self.roots_of(database).await? {
            if let Some(version) = root.storage.read(&file(root)).await? {
                found = Some((root, version));
                break;
            }
        }
        self.check_not_hidden(found.as_ref().map(|(root, _)| *root), file, database, name).await?;
        Ok(found)
    }

    pub(super) async fn function(&self, database: &str, name: &str) -> Result<Option<FunctionMetadata>> {
        let Some((root, version)) = self.find_function(database, name).await? else { return Ok(None) };
        let description: FunctionDescription = parse(&version.bytes)
            .map_err(|why| CatalogError::Corrupt { file: file(root, database, name), why })?;
        Ok(Some(description.function))
    }

    pub(super) async fn write_function(
        &self,
        database: &str,
        function: &FunctionMetadata,
        replace: bool,
    ) -> Result<bool> {
        if !is_name(&function.name) {
            return Err(CatalogError::InvalidName(function.name.clone()));
        }
        let texts = [&function.parameters, &function.returns].into_iter().chain(&function.comment);
        if has_secret(&function.body) || texts.into_iter().any(|text| gives_access(text)) {
            return Err(CatalogError::Secret("a text in the function".to_owned()));
        }
        self.require_database(database).await?;
        let (root, old) = match self.find_function(database, &function.name).await? {
            Some(_) if !replace => return Ok(false),
            Some((root, version)) => (root, Some(version)),
            None => (self.home(database).await?, None),
        };
        let mut function = function.clone();
        match old {
            Some(_) => {
                function.owner =
                    self.authorize_function(root, database, &function.name).await?.or(function.owner)
            }
            None => self.authorize_database(database, Privilege::Create).await?,
        }

        let bytes = json(&FunctionDescription { version: VERSION, function: function.clone() });
        match root.storage.write(&file(root, database, &function.name), bytes, old).await? {
            false if replace => Err(CatalogError::Conflict(function.name.clone())),
            is_written => Ok(is_written),
        }
    }

    /// For replacing or dropping it. Returns the owner that it keeps.
    async fn authorize_function(&self, root: &Root, database: &str, name: &str) -> Result<Option<String>> {
        let Some(guard) = self.guard_of(root) else { return Ok(None) };
        let owner = self.function(database, name).await?.and_then(|function| function.owner);
        let lists = [&Acl { owner: owner.clone(), ..Acl::default() }, &guard.database_acl(database).await?];
        if guard.user().may(Privilege::Manage, &lists) {
            return Ok(owner);
        }
        Err(CatalogError::Denied(format!(
            "the function {database}.{name} belongs to another user; choose another name"
        )))
    }

    pub(super) async fn delete_function(&self, database: &str, name: &str) -> Result<bool> {
        match self.find_function(database, name).await? {
            Some((root, version)) => {
                self.authorize_function(root, database, name).await?;
                root.storage.delete(&file(root, database, name), version).await
            }
            None => Ok(false),
        }
    }
}
