//! From a name to its catalog, database and table.

use super::errors::{Failure, no_table, of_catalog, quoted};
use super::variables::is_session;
use super::{GLOBAL, Table};
use crate::context::StatementContext;
use crate::errors::invalid_plan;
use crate::extensions::lock;
use crate::session::CURRENT_CATALOG;
use firesteel_common::hadoop;
use firesteel_sources::catalog::{Catalog, CatalogError, Catalogs, DEFAULT_CATALOG, TableMetadata};
use firesteel_spark_tree::Condition;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

/// The directories of the tables that a session has met on the local disk, beside an `fs.defaultFS`.
#[derive(Default)]
struct LocalTables(Mutex<BTreeSet<PathBuf>>);

/// A name with all its parts.
#[derive(Debug, Clone)]
pub struct TableName {
    pub catalog: Arc<dyn Catalog>,
    /// In lower case, unless its catalog tells cases apart. The levels of a namespace have dots between them.
    pub database: String,
    pub name: String,
}

impl StatementContext<'_> {
    /// The warehouse, and those that the settings configure.
    pub fn catalogs(&self) -> Catalogs {
        // If the engine cannot begin, the session's next query says why.
        let engine = self.begun_engine().unwrap_or_else(|_| Arc::clone(&self.engine));
        self.session
            .catalogs(&engine)
            .clone()
            .with(self.connectors().catalogs(self.functions.conf.all(), &engine.context().runtime_env()))
    }

    /// The catalog of this name, or that of names without one.
    pub fn catalog(&self, name: Option<&str>) -> Result<Arc<dyn Catalog>, Condition> {
        let name = name.or(self.setting(CURRENT_CATALOG)).unwrap_or(DEFAULT_CATALOG);
        let catalog = self.catalogs().get(name).cloned().map_err(of_catalog)?;
        if catalog.name() == DEFAULT_CATALOG {
            self.check_hive_settings(catalog.metastore().is_some())?;
        }
        Ok(catalog)
    }

    /// Warns or fails if Spark would have the tables of `spark_catalog` elsewhere.
    fn check_hive_settings(&self, has_metastore: bool) -> Result<(), Condition> {
        let given = self.functions.conf.all();
        let uses_hive = given.get("spark.sql.catalogImplementation").is_none_or(|kind| kind == "hive");
        let warehouse = given.get(firesteel_sources::warehouse::WAREHOUSE_DIR);
        let names_warehouse = warehouse.is_some();
        if let Some(directory) = warehouse.filter(|_| !has_metastore) {
            self.data_path(directory)?;
        }

        let scopes = [
            ("metastore", uses_hive),
            ("embedded", uses_hive && !has_metastore),
            ("warehouse", !has_metastore && !names_warehouse),
        ];
        for (scope, _) in scopes.into_iter().filter(|(_, counts)| *counts) {
            if let Some(message) = hadoop::refusal(scope, given) {
                return Err(Condition { message, ..Condition::unsupported("a setting of Hadoop") });
            }
            hadoop::warnings(scope, given).for_each(|warning| self.engine.notify(warning));
        }
        Ok(())
    }

    /// The warehouse stores local paths without a scheme, and `fs.defaultFS` must not lead them to other files.
    pub(crate) fn note_stored_location(&self, location: &str) {
        if location.starts_with('/') && hadoop::default_file_system(self.functions.conf.all()).is_some() {
            lock(&self.session.extensions.get::<LocalTables>().0).insert(location.into());
            self.engine.notify(format!(
                "the table in {location} is on the local disk, and not on fs.defaultFS; \
                 spark.sql.warehouse.dir or a metastore puts new tables there"
            ));
        }
    }

    pub(crate) fn is_in_local_table(&self, path: &str) -> bool {
        let tables = self.session.extensions.get::<LocalTables>();
        let tables = lock(&tables.0);
        Path::new(path).ancestors().any(|directory| tables.contains(directory))
    }

    /// Waits for a call of a catalog.
    pub fn in_catalog<T>(&self, call: impl Future<Output = Result<T, CatalogError>>) -> Result<T, Condition> {
        self.wait(call)?.map_err(of_catalog)
    }

    /// For a name such as ``parquet.`/data` ``. In other catalogs a table's own name may have a slash.
    fn format_of_path<'a>(&self, name: &'a [String]) -> Option<&'a str> {
        let current = self.setting(CURRENT_CATALOG).unwrap_or(DEFAULT_CATALOG);
        let (catalog, format, path) = match name {
            [format, path] if self.default_namespace(format).is_none() => (current, format, path),
            [catalog, format, path] => (catalog.as_str(), format, path),
            _ => return None,
        };
        (catalog.eq_ignore_ascii_case(DEFAULT_CATALOG) && path.contains('/')).then_some(format)
    }

    pub fn qualify(&self, name: &[String]) -> Result<TableName, Condition> {
        let (last, namespace) = name.split_last().ok_or_else(|| invalid_plan("a table needs a name"))?;
        if let Some(format) = self.format_of_path(name) {
            // A path needs no metastore.
            let catalog = self.catalogs().get(DEFAULT_CATALOG).cloned().map_err(of_catalog)?;
            return Ok(TableName { catalog, database: format.to_lowercase(), name: last.clone() });
        }

        let (catalog, database) = self.qualify_database(namespace).map_err(|error| {
            if namespace.len() > 1 { too_many_parts(name, &error.message) } else { error }
        })?;
        if namespace.len() > 2 && !catalog.is_case_sensitive() {
            return Err(too_many_parts(name, "it has too many parts"));
        }
        Ok(TableName { catalog, database, name: last.clone() })
    }

    /// The table as its catalog and its own metadata have it now.
    pub fn load(&self, name: &TableName) -> Result<Option<Table>, Condition> {
        if let Some(connector) = self.connector_of_catalog(name.catalog.name()) {
            return connector.load_table(self, name);
        }
        // If its metadata cannot be read, a scan says so, and the table can be dropped.
        Ok(self.load_entry(name)?.map(|entry| self.open(&entry).metadata(self).unwrap_or(entry)))
    }

    pub fn load_entry(&self, name: &TableName) -> Result<Option<Table>, Condition> {
        let entry = self.in_catalog(name.catalog.load_table(&name.database, &name.name))?;
        if let Some(files) = entry.as_ref().and_then(TableMetadata::files) {
            self.note_stored_location(&files.location);
        }
        entry.map(|entry| Table::stored(&name.catalog, entry)).transpose()
    }

    /// The catalog's own entry of a loaded table, without what a versioned table's metadata has added.
    pub(crate) fn as_stored(&self, table: &Table) -> Result<TableMetadata, Condition> {
        let gone = || no_table(std::slice::from_ref(&table.name));
        let loaded = table.metadata().ok_or_else(gone)?;
        if !self.is_versioned(table) {
            return Ok(loaded.clone());
        }

        let name = table.stored_name()?;
        let entry = self.in_catalog(name.catalog.load_table(&name.database, &name.name))?;
        entry.filter(|entry| entry.created == loaded.created).ok_or_else(gone)
    }

    pub fn temporary_view(&self, name: &[String]) -> Option<Arc<Table>> {
        match name {
            [name] => self.session.view(name),
            [database, name] if database.eq_ignore_ascii_case(GLOBAL) => {
                self.session.shared.global_views().get(&name.to_lowercase()).cloned()
            }
            [qualifiers @ .., name] if is_session(qualifiers) => self.session.view(name),
            _ => None,
        }
    }

    /// Temporary views come before tables.
    pub fn find(&self, name: &[String]) -> Result<Option<Arc<Table>>, Condition> {
        match self.temporary_view(name) {
            Some(view) => Ok(Some(view)),
            None => Ok(self.find_stored(name)?.map(Arc::new)),
        }
    }

    /// By its path, or in a catalog.
    pub fn find_stored(&self, name: &[String]) -> Result<Option<Table>, Condition> {
        match self.connectors().of_path(name) {
            Some((connector, path)) => connector.table_at(self, path),
            None => self.load(&self.qualify(name)?),
        }
    }

    pub fn table(&self, name: &[String]) -> Result<Arc<Table>, Condition> {
        self.find(name)?.ok_or_else(|| no_table(name))
    }

    /// Changes a stored table. `change` runs again if another application has changed it meanwhile, and must not wait.
    pub fn update(
        &self,
        name: &TableName,
        change: impl Fn(&TableMetadata) -> Result<TableMetadata, Condition>,
    ) -> Result<(), Condition> {
        let update =
            name.catalog.update_table(&name.database, &name.name, |old| change(old).map_err(Failure));
        self.wait(update)?.map_err(|Failure(condition)| condition)
    }

    /// Stores a table or view, in the place of another if `replaces`.
    pub fn store(&self, name: &TableName, table: &TableMetadata, replaces: bool) -> Result<(), Condition> {
        match replaces.then(|| self.update(name, |old| same_kind(old, table).map(|()| table.clone()))) {
            Some(Err(gone)) if gone.name == "TABLE_OR_VIEW_NOT_FOUND" => self.store(name, table, false)?,
            Some(replaced) => replaced?,
            None => self.in_catalog(name.catalog.create_table(table))?,
        }
        self.note_stored(name, table)
    }

    /// For a table that has just been entered.
    pub fn note_stored(&self, name: &TableName, table: &TableMetadata) -> Result<(), Condition> {
        self.session.shared.declare(&table.full_name());
        self.session.cache().unpersist(&Table::stored(&name.catalog, table.clone())?.subject());
        Ok(())
    }

    /// Accepts a declaration that repeats the stored one, once: see [`super::ApplicationCatalog::declare`].
    pub fn redeclare(&self, name: &TableName, new: &TableMetadata) -> Result<(), Condition> {
        if name.catalog.metastore().is_some() || !self.session.shared.declare(&new.full_name()) {
            return Err(super::exists(&name.name, false));
        }
        // The columns may follow from files or tables that have changed since.
        self.update(name, |old| {
            same_kind(old, new)?;
            let mut table =
                TableMetadata { schema: new.schema.clone(), kind: new.kind.clone(), ..old.clone() };
            table.properties.extend(new.properties.clone());
            table.comment = new.comment.clone().or(table.comment);
            Ok(table)
        })
    }
}

fn too_many_parts(name: &[String], why: &str) -> Condition {
    Condition::new(
        "REQUIRES_SINGLE_PART_NAMESPACE",
        "42K05",
        format!("{} names no table: {why}", quoted(name)),
    )
    .with("sessionCatalog", DEFAULT_CATALOG)
    .with("identifier", quoted(name))
}

/// A view never replaces a table, whose files would go, nor a table a view.
pub fn same_kind(old: &TableMetadata, new: &TableMetadata) -> Result<(), Condition> {
    match (old.view().is_some(), new.view().is_some()) {
        (false, true) => Err(super::not_a_view(&old.name, "CREATE OR REPLACE VIEW", "DROP TABLE first")),
        (true, false) => Err(super::not_a_table(&old.name, "replacing a table", "DROP VIEW first")),
        _ => Ok(()),
    }
}
