//! Databases, which Spark also calls schemas and namespaces.

use super::alter::{change_properties, reserved};
use super::errors::of_catalog;
use super::{GLOBAL, Table};
use crate::context::StatementContext;
use crate::session::CURRENT_CATALOG;
use firesteel_sources::authorization::Privilege;
use firesteel_sources::catalog::{
    Catalog, CatalogError, DEFAULT_CATALOG, DEFAULT_DATABASE, DatabaseMetadata,
};
use firesteel_sources::warehouse::normalized;
use firesteel_spark_tree::{Condition, MetadataChange};
use std::sync::Arc;

impl StatementContext<'_> {
    /// The catalog, and the name as that has it. Without a name it is the current database.
    pub fn qualify_database(&self, name: &[String]) -> Result<(Arc<dyn Catalog>, String), Condition> {
        let of_catalog = |catalog: &str| self.default_namespace(catalog);
        let (catalog, levels) = match name {
            [] => return Ok((self.catalog(None)?, self.session.database())),
            [catalog] if let Some(namespace) = of_catalog(catalog) => {
                return Ok((self.catalog(Some(catalog))?, namespace));
            }
            [_] => (self.catalog(None)?, name),
            [first, rest @ ..] => match self.catalog(Some(first)) {
                Ok(catalog) => (catalog, rest),
                // Namespaces of a lake catalog nest.
                Err(error) => (
                    self.catalog(None)
                        .ok()
                        .filter(|current| of_catalog(current.name()).is_some())
                        .ok_or(error)?,
                    name,
                ),
            },
        };
        let name =
            if catalog.is_case_sensitive() { levels.join(".") } else { levels.join(".").to_lowercase() };
        Ok((catalog, name))
    }

    /// Of a configured catalog. For a database's it is empty, which means the connection's schema.
    pub(super) fn default_namespace(&self, catalog: &str) -> Option<String> {
        self.connectors().default_namespace(self.functions.conf.all(), catalog)
    }

    pub fn database(&self, name: &[String]) -> Result<(Arc<dyn Catalog>, DatabaseMetadata), Condition> {
        let (catalog, name) = self.qualify_database(name)?;
        let database = self.in_catalog(catalog.load_database(&name))?;
        Ok((catalog, database.ok_or_else(|| of_catalog(CatalogError::NoDatabase(name)))?))
    }

    /// For `SHOW NAMESPACES`: those of a catalog, or those below one of its namespaces.
    pub fn databases_in(&self, name: &[String]) -> Result<(Arc<dyn Catalog>, Vec<String>), Condition> {
        let whole = self.catalog((!name.is_empty()).then(|| name.join(".")).as_deref());
        let (catalog, parent) = match whole {
            Ok(catalog) => (catalog, None),
            Err(error) if name.len() == 1 && self.database(name).is_err() => return Err(error),
            Err(_) => self.database(name).map(|(catalog, parent)| (catalog, Some(parent.name)))?,
        };
        let names = match parent {
            Some(parent) => self.in_catalog(catalog.list_nested_databases(&parent))?,
            None => self.in_catalog(catalog.list_databases())?,
        };
        Ok((catalog, names))
    }

    /// `USE`, of a database or of a catalog.
    pub fn use_database(&self, name: &[String]) -> Result<(), Condition> {
        let (catalog, database) = match (self.database(name), name) {
            (Ok((catalog, database)), _) => (catalog, database.name),
            (Err(_), [catalog]) if self.catalogs().get(catalog).is_ok() => return self.use_catalog(catalog),
            (Err(error), _) => return Err(error),
        };
        self.use_catalog(catalog.name())?;
        self.session.use_database(&database);
        Ok(())
    }

    /// The current database stays if it is of this catalog.
    pub fn use_catalog(&self, name: &str) -> Result<(), Condition> {
        let catalog = self.catalog(Some(name))?;
        if self.catalog(None).is_ok_and(|current| current.name() == catalog.name()) {
            return Ok(());
        }
        self.session.set(CURRENT_CATALOG, catalog.name())?;
        self.session.use_database(self.default_namespace(name).as_deref().unwrap_or(DEFAULT_DATABASE));
        Ok(())
    }

    /// The tables and views of a database.
    pub fn tables(&self, database: &[String]) -> Result<Vec<Arc<Table>>, Condition> {
        if matches!(database, [name] if name.eq_ignore_ascii_case(GLOBAL)) {
            return Ok(self.session.shared.global_views().values().cloned().collect());
        }
        let (catalog, database) = self.database(database)?;
        let tables = self.in_catalog(catalog.load_tables(&database.name))?;
        tables.into_iter().map(|table| Table::stored(&catalog, table).map(Arc::new)).collect()
    }

    pub fn create_database(
        &self,
        name: &[String],
        new: DatabaseMetadata,
        if_not_exists: bool,
    ) -> Result<(), Condition> {
        self.check_no_transaction("CREATE DATABASE")?;
        let (catalog, name) = self.qualify_database(name)?;
        if name == GLOBAL {
            return Err(of_catalog(CatalogError::InvalidName(name)));
        }
        reserved(&new.properties)?;
        let location = new.location.as_deref().map(|path| self.location(path)).transpose()?;
        let new = DatabaseMetadata { name, location, owner: self.owner(), ..new };
        let is_first = !catalog.is_case_sensitive()
            && catalog.metastore().is_none()
            && self.session.shared.declare(&new.name);
        match self.wait(catalog.create_database(&new))? {
            Err(CatalogError::DatabaseExists(_)) if if_not_exists => Ok(()),
            Err(CatalogError::DatabaseExists(_)) if is_first && self.repeats(catalog.as_ref(), &new)? => {
                Ok(())
            }
            created => created.map_err(of_catalog),
        }
    }

    /// Whether the stored database is this one, and without managed tables: see [`super::ApplicationCatalog::declare`].
    fn repeats(&self, catalog: &(dyn Catalog + 'static), new: &DatabaseMetadata) -> Result<bool, Condition> {
        let Some(old) = self.in_catalog(catalog.load_database(&new.name))? else { return Ok(false) };
        Ok(new.name != DEFAULT_DATABASE
            && new.location.as_deref().is_none_or(|path| Some(normalized(path)) == old.location)
            && (new.comment.is_none() || new.comment == old.comment)
            && new.properties.iter().all(|(key, value)| old.properties.get(key) == Some(value))
            && self
                .in_catalog(catalog.load_tables(&new.name))?
                .iter()
                .all(|table| table.managed_location().is_none()))
    }

    pub fn alter_database(&self, name: &[String], change: &MetadataChange) -> Result<(), Condition> {
        let (catalog, old) = self.database(name)?;
        let mut new = old.clone();
        if let MetadataChange::SetLocation(path) = change {
            new.location = Some(self.location(path)?);
        }
        change_properties(change, &mut new.properties, &mut new.comment)?;
        self.in_catalog(catalog.alter_database(&old, &new))
    }

    pub fn drop_database(&self, name: &[String], if_exists: bool, cascade: bool) -> Result<(), Condition> {
        let (catalog, database) = match self.database(name) {
            Err(error) if if_exists && error.name == "SCHEMA_NOT_FOUND" => return Ok(()),
            found => found?,
        };
        self.check_no_transaction("DROP DATABASE")?;
        if database.name.is_empty() {
            return Err(Condition::unsupported("dropping a whole catalog")
                .instead("DROP NAMESPACE catalog.namespace"));
        }
        if database.name == DEFAULT_DATABASE {
            return Err(Condition::unsupported("dropping the schema `default`"));
        }
        if cascade {
            if let Some(warehouse) = catalog.warehouse() {
                self.in_catalog(warehouse.authorize_database(&database.name, Privilege::Manage))?;
            }
            let tables = self.tables(name)?;
            tables.iter().try_for_each(|table| self.authorize_removal(table))?;
            check_cascade(catalog.name(), &database.name, &tables)?;
            tables.iter().try_for_each(|table| self.drop_stored(table, false))?;
            for function in self.in_catalog(catalog.list_functions(&database.name))? {
                self.in_catalog(catalog.drop_function(&database.name, &function))?;
            }
        }
        self.in_catalog(catalog.drop_database(&database.name))
    }
}

/// Iceberg's catalogs drop only an empty namespace, whatever `CASCADE` says. A script may count on that.
fn check_cascade(catalog: &str, namespace: &str, tables: &[Arc<Table>]) -> Result<(), Condition> {
    let is_iceberg = |table: &Arc<Table>| table.files().is_some_and(|files| files.format == "iceberg");
    if catalog == DEFAULT_CATALOG || !tables.iter().any(is_iceberg) {
        return Ok(());
    }

    let message = format!(
        "{catalog}.{namespace} has tables, and an Iceberg catalog drops none by CASCADE; drop each of them \
         first"
    );
    Err(Condition::new("SCHEMA_NOT_EMPTY", "2BP01", message).with("schemaName", format!("`{namespace}`")))
}
