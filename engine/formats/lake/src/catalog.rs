//! Catalogs of lake tables, as `spark.sql.catalog.NAME` configures them.

use crate::definition::{COMMENT, without_ids};
use crate::{Definition, LakeFormat, LakeTable, Properties, Result};
use async_trait::async_trait;
use firesteel_sources::catalog::{
    self as stored, Catalog, CatalogError, DatabaseMetadata, FunctionMetadata, TableFiles, TableKind,
    TableMetadata,
};
use firesteel_types::{Condition, DataType};
use std::fmt::Debug;
use std::sync::Arc;

/// The property with the owner of a table or a namespace.
pub const OWNER: &str = "owner";
const LOCATION: &str = "location";

/// The levels of a namespace have dots between them. The root is the empty text.
#[async_trait]
pub trait LakeCatalog: Debug + Send + Sync {
    fn name(&self) -> &str;

    fn format(&self) -> &'static dyn LakeFormat;

    async fn list_namespaces(&self) -> Result<Vec<String>>;

    /// Those one level below another, with their whole names.
    async fn list_nested_namespaces(&self, _parent: &str) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn load_namespace(&self, namespace: &str) -> Result<Option<Properties>>;

    /// False if it exists.
    async fn create_namespace(&self, namespace: &str, properties: Properties) -> Result<bool>;

    async fn update_namespace(&self, namespace: &str, set: Properties, removed: Vec<String>) -> Result<()>;

    /// It has no tables.
    async fn drop_namespace(&self, namespace: &str) -> Result<()>;

    async fn list_tables(&self, namespace: &str) -> Result<Vec<String>>;

    async fn load_table(&self, namespace: &str, name: &str) -> Result<Option<Arc<dyn LakeTable>>>;

    /// A table that its first commit creates. The catalog may give its fields other ids.
    async fn stage_table(
        &self,
        namespace: &str,
        name: &str,
        definition: Definition,
        location: Option<&str>,
    ) -> Result<Arc<dyn LakeTable>>;

    async fn rename_table(&self, from: (&str, &str), to: (&str, &str)) -> Result<()>;

    async fn drop_table(&self, namespace: &str, name: &str, purge: bool) -> Result<()>;
}

pub fn full_name(catalog: &str, namespace: &str, name: &str) -> String {
    [catalog, namespace, name].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(".")
}

/// The namespaces one level below `parent` that are among these, or lead to one of them.
pub fn children_of(parent: &str, all: impl IntoIterator<Item = String>) -> Vec<String> {
    let child = |name: String| {
        let level = name.strip_prefix(parent)?.strip_prefix('.')?.split('.').next()?;
        Some(format!("{parent}.{level}"))
    };
    std::collections::BTreeSet::from_iter(all.into_iter().filter_map(child)).into_iter().collect()
}

pub fn no_namespace(catalog: &str, namespace: &str) -> Condition {
    let message = format!("the catalog {catalog} has no namespace `{namespace}`; CREATE NAMESPACE makes one");
    Condition::new("SCHEMA_NOT_FOUND", "42704", message)
        .with("schemaName", format!("`{catalog}`.`{namespace}`"))
}

/// Puts into a catalog's entry what the table says of itself.
pub fn describe(table: &dyn LakeTable, entry: &mut TableMetadata) {
    let definition = table.definition();
    entry.schema = DataType::Struct(without_ids(&definition.columns)).json();
    entry.properties.extend(definition.properties.clone());
    entry.comment = entry.properties.remove(COMMENT);
    entry.owner = entry.properties.remove(OWNER).or(entry.owner.take());
    if let TableKind::Table(files) = &mut entry.kind {
        files.partition_by = definition.partitioning_sql();
    }
}

/// The entry that a lake catalog would have for it.
pub fn entry(table: &dyn LakeTable, namespace: &str, name: &str) -> TableMetadata {
    let (format, location) = (table.format().name().to_owned(), table.location().to_owned());
    let kind = TableKind::Table(TableFiles {
        format,
        options: Properties::new(),
        location,
        partition_by: Vec::new(),
        is_managed: true,
    });
    let (schema, comment, properties, owner, created) = Default::default();
    let mut entry = TableMetadata {
        database: namespace.to_owned(),
        name: name.to_owned(),
        schema,
        comment,
        properties,
        owner,
        created,
        kind,
    };
    describe(table, &mut entry);
    entry
}

/// A lake catalog for the statements that all catalogs have. Its tables are created and changed by their own commits.
#[derive(Debug)]
pub struct CatalogAdapter {
    pub name: String,
    /// Wrong settings fail only who uses this catalog.
    pub catalog: Result<Arc<dyn LakeCatalog>>,
}

fn external(error: Condition) -> CatalogError {
    CatalogError::External { condition: error.name, sqlstate: error.state, message: error.message }
}

impl CatalogAdapter {
    fn inner(&self) -> stored::Result<&Arc<dyn LakeCatalog>> {
        self.catalog.as_ref().map_err(|error| external(error.clone()))
    }

    fn refused<T>(&self, what: &str, instead: &str) -> stored::Result<T> {
        Err(external(Condition::unsupported(format!("{what} in the catalog {}", self.name)).instead(instead)))
    }

    fn no_entries<T>(&self, table: Option<&TableMetadata>) -> stored::Result<T> {
        match table.and_then(TableMetadata::view) {
            Some(_) => self.refused("a view", "a temporary view, or one in spark_catalog"),
            None => self.refused("this statement", "CREATE TABLE with the catalog's own format"),
        }
    }
}

fn all_properties(database: &DatabaseMetadata) -> Properties {
    let own = [(COMMENT, &database.comment), (LOCATION, &database.location), (OWNER, &database.owner)];
    let own = own
        .into_iter()
        .filter_map(|(key, value)| Some((key.to_owned(), value.clone().filter(|value| !value.is_empty())?)));
    database.properties.clone().into_iter().chain(own).collect()
}

/// Whoever reads a table or a namespace reads its properties.
pub fn check_no_secrets(properties: &Properties) -> stored::Result<()> {
    match properties
        .iter()
        .find(|(key, value)| firesteel_common::redacted_value(key, value) != value.as_str())
    {
        Some((key, _)) => Err(CatalogError::Secret(format!("the property {key}"))),
        None => Ok(()),
    }
}

#[async_trait]
impl Catalog for CatalogAdapter {
    fn name(&self) -> &str {
        &self.name
    }

    fn is_case_sensitive(&self) -> bool {
        true
    }

    fn notify(&self, notice: String) {
        tracing::warn!("{notice}");
    }

    async fn list_databases(&self) -> stored::Result<Vec<String>> {
        self.inner()?.list_namespaces().await.map_err(external)
    }

    async fn list_nested_databases(&self, parent: &str) -> stored::Result<Vec<String>> {
        self.inner()?.list_nested_namespaces(parent).await.map_err(external)
    }

    async fn load_database(&self, name: &str) -> stored::Result<Option<DatabaseMetadata>> {
        let catalog = self.inner()?;
        let found = if name.is_empty() {
            Some(Properties::new())
        } else {
            catalog.load_namespace(name).await.map_err(external)?
        };
        Ok(found.map(|mut properties| DatabaseMetadata {
            name: name.to_owned(),
            comment: properties.remove(COMMENT),
            location: Some(properties.remove(LOCATION).unwrap_or_default()),
            owner: properties.remove(OWNER),
            properties,
        }))
    }

    async fn create_database(&self, database: &DatabaseMetadata) -> stored::Result<()> {
        check_no_secrets(&database.properties)?;
        let is_new = !database.name.is_empty()
            && self
                .inner()?
                .create_namespace(&database.name, all_properties(database))
                .await
                .map_err(external)?;
        is_new.then_some(()).ok_or_else(|| CatalogError::DatabaseExists(database.name.clone()))
    }

    async fn alter_database(&self, old: &DatabaseMetadata, new: &DatabaseMetadata) -> stored::Result<()> {
        let (before, mut set) = (all_properties(old), all_properties(new));
        let removed = before.keys().filter(|key| !set.contains_key(*key)).cloned().collect();
        set.retain(|key, value| before.get(key) != Some(value));
        check_no_secrets(&set)?;
        self.inner()?.update_namespace(&new.name, set, removed).await.map_err(external)
    }

    async fn drop_database(&self, name: &str) -> stored::Result<()> {
        if !self.list_tables(name).await?.is_empty() {
            return Err(CatalogError::DatabaseNotEmpty(name.to_owned()));
        }
        self.inner()?.drop_namespace(name).await.map_err(external)
    }

    async fn list_tables(&self, database: &str) -> stored::Result<Vec<String>> {
        self.inner()?.list_tables(database).await.map_err(external)
    }

    async fn load_table(&self, database: &str, name: &str) -> stored::Result<Option<TableMetadata>> {
        let table = self.inner()?.load_table(database, name).await.map_err(external)?;
        Ok(table.map(|table| entry(table.as_ref(), database, name)))
    }

    async fn new_location(&self, _: &str, _: &str) -> stored::Result<String> {
        self.no_entries(None)
    }

    fn validate(&self, table: &TableMetadata) -> stored::Result<()> {
        self.no_entries(Some(table))
    }

    async fn create_table(&self, table: &TableMetadata) -> stored::Result<()> {
        self.no_entries(Some(table))
    }

    async fn alter_table(&self, _: &TableMetadata, new: &TableMetadata) -> stored::Result<()> {
        self.no_entries(Some(new))
    }

    async fn rename_table(&self, table: &TableMetadata, name: &str) -> stored::Result<()> {
        self.inner()?
            .rename_table((&table.database, &table.name), (&table.database, name))
            .await
            .map_err(external)
    }

    async fn drop_table(&self, table: &TableMetadata) -> stored::Result<()> {
        self.inner()?.drop_table(&table.database, &table.name, false).await.map_err(external)
    }

    async fn truncate_table(&self, _: &TableMetadata, _: Option<&str>) -> stored::Result<()> {
        self.refused("deleting a table's files", "DELETE")
    }

    async fn list_functions(&self, _: &str) -> stored::Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn load_function(&self, _: &str, _: &str) -> stored::Result<Option<FunctionMetadata>> {
        Ok(None)
    }

    async fn store_function(&self, _: &str, _: &FunctionMetadata, _: bool) -> stored::Result<bool> {
        self.refused("a function", "a temporary function, or one in spark_catalog")
    }

    async fn drop_function(&self, _: &str, _: &str) -> stored::Result<bool> {
        Ok(false)
    }
}
