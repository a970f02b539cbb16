//! What has a name: tables and databases of the application, temporary views of a session.

mod alter;
mod answers;
mod describe;
mod names;
mod rows;

pub use answers::{answer, drop_table};
pub use names::{CachedRelation, Names, View, find};
pub use rows::Answer;

use crate::session_cache::Subject;
use firesteel_spark_tree::{Condition, Field, Options};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub const CATALOG: &str = "spark_catalog";
pub const DEFAULT: &str = "default";
pub const GLOBAL: &str = "global_temp";

/// Something that can be read by name.
#[derive(Debug, Clone)]
pub struct Table {
    pub name: String,
    /// None for a session's own view.
    pub database: Option<String>,
    pub schema: Vec<Field>,
    pub comment: Option<String>,
    pub rows: Rows,
}

impl Table {
    /// What its cached rows are known by.
    pub fn subject(&self) -> Subject {
        let name = self.database.iter().chain([&self.name]).map(|part| part.to_lowercase());
        Subject::Table(name.collect::<Vec<_>>().join("."))
    }
}

#[derive(Debug, Clone)]
pub enum Rows {
    View(Arc<View>),
    Files { format: String, options: Options, path: String, partition_by: Vec<String>, is_managed: bool },
}

/// What the sessions of an application have in common.
#[derive(Debug, Default)]
pub struct ApplicationCatalog {
    named: Mutex<Named>,
    /// Whether the tables of earlier applications have been looked for.
    pub has_warehouse: Mutex<bool>,
}

#[derive(Debug)]
struct Named {
    databases: BTreeMap<String, Database>,
    global_views: BTreeMap<String, Arc<Table>>,
}

#[derive(Debug, Clone, Default)]
pub struct Database {
    pub location: Option<String>,
    tables: BTreeMap<String, Arc<Table>>,
}

impl Default for Named {
    fn default() -> Self {
        let databases = BTreeMap::from([(DEFAULT.to_owned(), Database::default())]);
        Self { databases, global_views: BTreeMap::new() }
    }
}

impl ApplicationCatalog {
    fn named(&self) -> MutexGuard<'_, Named> {
        self.named.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn databases(&self) -> Vec<(String, Database)> {
        self.named().databases.iter().map(|(name, database)| (name.clone(), database.clone())).collect()
    }

    pub fn has_database(&self, name: &str) -> bool {
        self.named().databases.contains_key(&name.to_lowercase())
    }

    pub fn create_database(
        &self,
        name: &str,
        location: Option<String>,
        if_not_exists: bool,
    ) -> Result<(), Condition> {
        let key = name.to_lowercase();
        let mut named = self.named();
        match named.databases.contains_key(&key) {
            true if if_not_exists => Ok(()),
            true => {
                Err(schema_fault("SCHEMA_ALREADY_EXISTS", "42P06", name, "there is such a schema already"))
            }
            false => {
                named.databases.insert(key, Database { location, tables: BTreeMap::new() });
                Ok(())
            }
        }
    }

    pub fn drop_database(
        &self,
        name: &str,
        if_exists: bool,
        cascade: bool,
    ) -> Result<Vec<Arc<Table>>, Condition> {
        let key = name.to_lowercase();
        let mut named = self.named();
        if key == DEFAULT {
            return Err(Condition::unsupported("dropping the schema `default`"));
        }
        match named.databases.get(&key) {
            None if if_exists => Ok(Vec::new()),
            None => Err(no_schema(name)),
            Some(database) if !cascade && !database.tables.is_empty() => Err(schema_fault(
                "SCHEMA_NOT_EMPTY",
                "2BP01",
                name,
                "the schema has tables: drop them first, or use CASCADE",
            )),
            Some(_) => {
                let database = named.databases.remove(&key).unwrap_or_default();
                Ok(database.tables.into_values().collect())
            }
        }
    }

    pub fn table(&self, database: &str, name: &str) -> Option<Arc<Table>> {
        let (database, name) = (database.to_lowercase(), name.to_lowercase());
        let named = self.named();
        match database.as_str() {
            GLOBAL => named.global_views.get(&name).cloned(),
            _ => named.databases.get(&database)?.tables.get(&name).cloned(),
        }
    }

    pub fn tables(&self, database: &str) -> Vec<Arc<Table>> {
        let named = self.named();
        match named.databases.get(&database.to_lowercase()) {
            Some(database) => database.tables.values().cloned().collect(),
            None if database == GLOBAL => named.global_views.values().cloned().collect(),
            None => Vec::new(),
        }
    }

    /// False if there is one, and it is not to be replaced.
    pub fn add(&self, table: Table, replace: bool) -> Result<bool, Condition> {
        let mut named = self.named();
        let database = table.database.clone().unwrap_or_else(|| GLOBAL.to_owned()).to_lowercase();
        let tables = match database.as_str() {
            GLOBAL => &mut named.global_views,
            database => &mut named.databases.get_mut(database).ok_or_else(|| no_schema(database))?.tables,
        };
        let key = table.name.to_lowercase();
        if !replace && tables.contains_key(&key) {
            return Ok(false);
        }
        tables.insert(key, Arc::new(table));
        Ok(true)
    }

    pub fn remove(&self, database: &str, name: &str) -> Option<Arc<Table>> {
        let (database, name) = (database.to_lowercase(), name.to_lowercase());
        let mut named = self.named();
        match database.as_str() {
            GLOBAL => named.global_views.remove(&name),
            database => named.databases.get_mut(database)?.tables.remove(&name),
        }
    }
}

pub fn no_schema(name: &str) -> Condition {
    schema_fault("SCHEMA_NOT_FOUND", "42704", name, "there is no such schema")
}

fn schema_fault(condition: &str, state: &'static str, name: &str, message: &str) -> Condition {
    let name = format!("`{CATALOG}`.`{name}`");
    Condition::new(condition, state, format!("{name}: {message}")).with("schemaName", name)
}

pub fn no_table(name: &[String]) -> Condition {
    let name = quoted(name);
    let message = format!("there is no table or view {name}: check its name, or the schema before it");
    Condition::new("TABLE_OR_VIEW_NOT_FOUND", "42P01", message)
        .with("relationName", name)
        .with("searchPath", format!("[`system`.`session`, `{CATALOG}`.`{DEFAULT}`]"))
}

pub fn exists(name: &str, is_view: bool) -> Condition {
    let (condition, state) = match is_view {
        true => ("TEMP_TABLE_OR_VIEW_ALREADY_EXISTS", "42P07"),
        false => ("TABLE_OR_VIEW_ALREADY_EXISTS", "42P07"),
    };
    Condition::new(condition, state, format!("`{name}` exists already: drop it first, or replace it"))
        .with("relationName", format!("`{name}`"))
}

fn quoted(name: &[String]) -> String {
    let parts: Vec<_> = name.iter().map(|part| format!("`{}`", part.replace('`', "``"))).collect();
    parts.join(".")
}
