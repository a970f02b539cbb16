//! The descriptions in one warehouse directory.

use super::description::{DatabaseDescription, TableDescription, parse};
use super::file_access::is_guarded_root;
use super::storage::{Storage, Version};
use super::{DATABASE, TABLES, is_name};
use crate::catalog::{CatalogError, DEFAULT_DATABASE, DatabaseMetadata, Result, TableMetadata};
use crate::replacement;
use datafusion::execution::runtime_env::RuntimeEnv;
use firesteel_common::warehouse::DATABASE_END;
use std::sync::Arc;

/// Its methods take names in lower case.
#[derive(Debug)]
pub struct Root {
    pub location: String,
    pub storage: Storage,
}

impl Root {
    pub fn durable(location: String, runtime: Arc<RuntimeEnv>) -> Self {
        let storage =
            if is_guarded_root(&location) { Storage::Guarded(runtime) } else { Storage::Durable(runtime) };
        Self { location, storage }
    }

    pub fn directory(&self, database: &str) -> String {
        match database {
            DEFAULT_DATABASE => self.location.clone(),
            database => format!("{}/{database}{DATABASE_END}", self.location),
        }
    }

    pub fn database_file(&self, database: &str) -> String {
        format!("{}/{DATABASE}", self.directory(database))
    }

    pub fn table_file(&self, database: &str, name: &str) -> String {
        format!("{}/{TABLES}/{}.json", self.directory(database), name.to_lowercase())
    }

    /// Fails if the description of a new table could not be stored.
    pub fn require_writable(&self, database: &str) -> Result<()> {
        match self.storage {
            Storage::Durable(_) | Storage::Guarded(_) => {
                super::require_writable(&format!("{}/{TABLES}", self.directory(database)))
            }
            Storage::Memory(_) => Ok(()),
        }
    }

    pub async fn databases(&self) -> Result<Vec<String>> {
        let mut found = Vec::new();
        for child in self.storage.children(&self.location).await? {
            if let Some(name) = child.strip_suffix(DATABASE_END).filter(|name| is_name(name))
                && (self.storage.read(&self.database_file(name)).await?.is_some()
                    || !self.tables(name).await?.is_empty())
            {
                found.push(name.to_lowercase());
            }
        }
        Ok(found)
    }

    /// Older releases described no databases: one with tables exists without a file.
    pub async fn database(&self, name: &str) -> Result<Option<(DatabaseMetadata, Option<Version>)>> {
        let file = self.database_file(name);
        let version = self.storage.read(&file).await?;
        let description = match &version {
            Some(version) => parse(&version.bytes).map_err(|why| CatalogError::Corrupt { file, why })?,
            None if name == DEFAULT_DATABASE || !self.tables(name).await?.is_empty() => {
                DatabaseDescription::default()
            }
            None => return Ok(None),
        };
        Ok(Some((description.decode(&self.location, name, self.directory(name)), version)))
    }

    pub async fn tables(&self, database: &str) -> Result<Vec<String>> {
        let files = self.storage.children(&format!("{}/{TABLES}", self.directory(database))).await?;
        let names = files.iter().filter_map(|file| file.strip_suffix(".json"));
        Ok(names.filter(|name| is_name(name)).map(str::to_owned).collect())
    }

    /// Looks at none of the table's files.
    pub async fn table_as_described(
        &self,
        database: &str,
        name: &str,
    ) -> Result<Option<(TableMetadata, Version)>> {
        let file = self.table_file(database, name);
        let Some(version) = self.storage.read(&file).await? else { return Ok(None) };
        let mut description: TableDescription =
            parse(&version.bytes).map_err(|why| CatalogError::Corrupt { file, why })?;
        let own = format!("{}/{name}", self.directory(database));
        if let Some(path) = description.unanchored_path()
            && (path == own || database == DEFAULT_DATABASE || self.has_moved(database, name, &path).await?)
        {
            description.anchor(&self.location, own);
        }
        Ok(Some((description.decode(&self.location, database, name), version)))
    }

    pub async fn table(&self, database: &str, name: &str) -> Result<Option<(TableMetadata, Version)>> {
        let Some((mut table, version)) = self.table_as_described(database, name).await? else {
            return Ok(None);
        };
        if let Some(files) = table.files().filter(|_| replacement::is_announced(&table)) {
            let files = match self.storage.committed_files(&super::normalized(&files.location)).await {
                // Whoever may not read the table still sees it listed.
                Err(CatalogError::Storage { is_denied: true, .. }) => Vec::new(),
                files => files?,
            };
            table = replacement::committed(&table, &files).unwrap_or(table);
        }
        Ok(Some((table, version)))
    }

    /// Older releases stored only a managed table's absolute `path`. That is either in the warehouse as it was before it was copied or
    /// moved, or below the `LOCATION` of the table's database.
    async fn has_moved(&self, database: &str, name: &str, path: &str) -> Result<bool> {
        let Some(then) = path.strip_suffix(&format!("/{database}{DATABASE_END}/{name}")) else {
            return Ok(false);
        };
        if !self.storage.children(&format!("{}/{name}", self.directory(database))).await?.is_empty() {
            return Ok(true);
        }
        let original = Self { location: then.to_owned(), storage: self.storage.clone() };
        Ok(self.storage.read(&original.table_file(database, name)).await?.is_some()
            || self.storage.children(path).await?.is_empty())
    }

    /// False unless its file is still `expected`.
    pub async fn write_table(&self, table: &TableMetadata, expected: Option<Version>) -> Result<bool> {
        let file = self.table_file(&table.database, &table.name);
        self.storage.write(&file, TableDescription::encode(table, &self.location), expected).await
    }

    /// False unless its file is still `expected`.
    pub async fn write_database(
        &self,
        database: &DatabaseMetadata,
        expected: Option<Version>,
    ) -> Result<bool> {
        let bytes = DatabaseDescription::encode(database, &self.location);
        self.storage.write(&self.database_file(&database.name), bytes, expected).await
    }
}
